package engine_test

import (
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

func TestOnlyTerminatingPodsDrainDuringABackoff(t *testing.T) {
	for owner, moves := range map[string]bool{"": false, "rollout": false, engine.PodOwner + "ns/b-0/uid": true} {
		r := newRig(t, script{})
		r.replay.State.Guard.Pace = guard.Pace{At: r.now.UnixMilli(), BackOffUntil: r.now.Add(5 * time.Minute).UnixMilli()}
		r.failover()
		r.shop.owner[names[2]] = b
		r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: b})
		r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: a, Owner: owner})
		r.run(time.Minute)
		if o := r.shop.owner; (o[names[0]] == c && o[names[1]] == c) != moves || o[names[2]] != b {
			t.Errorf("owner %q: %v", owner, o)
		}
	}
}

func TestATerminatingPodEndsTheWaitOfAnOperatorsDrain(t *testing.T) {
	r := newRig(t, script{})
	r.change = func(l *cluster.Look) {
		l.Snapshot = l.Snapshot.WithCosts(balance.MoveCost{Kind: balance.CostExclusiveProducer, Scope: names[0],
			Count: 1, At: r.now.UnixMilli()})
	}
	r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: a})
	if r.run(time.Minute); r.shop.owner[names[0]] != a {
		t.Fatalf("it moved without consent: %v", r.shop.owner)
	}
	r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: a, Owner: engine.PodOwner + "ns/b-0/uid"})
	r.failover()
	if r.run(time.Minute); r.shop.owner[names[0]] == a {
		t.Fatalf("it waits although the pod terminates: %v", r.shop.owner)
	}
	r.run(5 * time.Minute)
	r.shop.owner[names[0]] = a // on the pod's successor
	if r.run(time.Minute); r.shop.owner[names[0]] != a || r.replay.State.Drains[a].Owner != "" {
		t.Errorf("the operator's order does not stand as before: %+v, %v", r.replay.State.Drains, r.shop.owner)
	}
}

func TestOnlyTerminatingPodsDrainToABrokerOnProbation(t *testing.T) {
	const pod = engine.PodOwner + "ns/b-0/uid"
	for name, tc := range map[string]struct {
		owner   string
		failing []string // their health check
		want    string
	}{
		"pod, with a choice":       {pod, nil, c},
		"pod, as a last resort":    {pod, []string{c}, b},
		"pod, failed health check": {pod, []string{b, c}, a},
		"operator":                 {"", []string{c}, a},
	} {
		r := newRig(t, script{})
		r.replay.State.Faults = map[string]engine.Fault{b: {Bundle: names[0], At: r.now.UnixMilli(), Times: 5}}
		r.failover()
		r.change = func(l *cluster.Look) {
			for _, id := range tc.failing {
				l.Snapshot.Brokers[l.Snapshot.BrokerIndex(id)].Unhealthy = "HTTP 500"
			}
		}
		r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: a, Owner: tc.owner})
		if r.run(time.Minute); r.shop.carries(tc.want) != 30 {
			t.Errorf("%s: want all on %s, got %v", name, tc.want, r.shop.owner)
		}
	}
}

func TestResumeEndsTheBackoffAfterSlowMoves(t *testing.T) {
	r := newRig(t, script{})
	r.replay.State.Guard.Pace = guard.Pace{At: r.now.UnixMilli(), SlowUntil: r.now.Add(5 * time.Minute).UnixMilli()}
	r.failover()
	r.ask(true, engine.CommandResume, nil)
	if why := guard.DefersBalancing(r.replay.State.Guard, r.now.UnixMilli()); !why.IsZero() {
		t.Errorf("balancing is still deferred: %v", why)
	}
}
