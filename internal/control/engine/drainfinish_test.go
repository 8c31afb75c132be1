package engine_test

import (
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

func TestDrainIsNotEmptyBeforeItsLastOutcome(t *testing.T) {
	r := newRig(t, script{})
	r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: a})
	r.land()
	r.land()
	last := r.begun[0].Decision
	r.shop.owner[last.Bundle] = last.Destination // it has changed owner, and is not served yet
	r.now = r.now.Add(2 * r.options.Interval)
	if r.observe(); r.cycle.At != r.now.UnixMilli() || r.cycle.Drains[0].Wait != 1 {
		t.Errorf("with a move in flight: %+v", r.cycle.Drains)
	}
	r.land()
	if r.observe(); !r.cycle.Drains[0].Empty() {
		t.Errorf("after its outcome: %+v", r.cycle.Drains)
	}
}

func TestOnlyASafeShutdownIsLeftBundles(t *testing.T) {
	rollout := engine.DrainArgs{Broker: a, Owner: engine.RolloutOwner}
	consenting := engine.DrainArgs{Broker: a, Owner: rollout.Owner, Accept: []plan.Waiver{plan.CommitLoss}}
	pod := engine.DrainArgs{Broker: a, Owner: engine.PodOwner + "p"}
	for name, tc := range map[string]struct {
		args            engine.DrainArgs
		leader, drained string
		simple, want    bool
		hints           bool
	}{
		"a rollout":             {args: rollout, leader: b, want: true},
		"a terminating pod":     {args: pod, leader: b, want: true},
		"stray hints":           {args: rollout, leader: b, hints: true},
		"those, with consent":   {args: consenting, leader: b, hints: true, want: true},
		"those, and a pod":      {args: pod, leader: b, hints: true, want: true},
		"an operator's drain":   {args: engine.DrainArgs{Broker: a}, leader: b},
		"Pulsar's leader":       {args: rollout, leader: a},
		"without such a leader": {args: rollout},
		"Simple":                {args: rollout, leader: b, simple: true},
		"beside another drain":  {args: rollout, leader: b, drained: c},
		"a batch":               {args: engine.DrainArgs{Broker: a, Owner: rollout.Owner, Also: []string{c}}, leader: b},
	} {
		r := newRig(t, script{})
		r.options.Protection.Detected, r.options.Protection.Simple = true, tc.simple
		r.options.Protection.StrayHints = tc.hints
		r.change = func(l *cluster.Look) { l.Snapshot.Leader = tc.leader }
		r.failover()
		if tc.drained != "" {
			r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: tc.drained})
			r.run(time.Minute)
		}
		if r.ask(true, engine.CommandDrain, tc.args); r.begun[0].Decision.Waives(plan.AtShutdown) != tc.want {
			t.Errorf("%s: %+v", name, r.begun[0].Decision.Intent)
		}
	}
}

func TestDrainMovesSystemBundlesAfterClients(t *testing.T) {
	const system = "pulsar/system/0x00000000_0xffffffff"
	r := newRig(t, script{})
	r.shop.owner[system], r.shop.load[system] = a, 0
	r.change = func(l *cluster.Look) {
		for i := range l.Snapshot.Brokers {
			l.Snapshot.Brokers[i].LoadManager = "ModularLoadManagerImpl"
		}
	}
	r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: a})
	for range names {
		r.now = r.now.Add(2 * r.options.Interval)
		if r.observe(); len(r.begun) != 1 || r.begun[0].Decision.Bundle == system || r.cycle.Drains[0].Empty() {
			t.Fatalf("in flight: %+v, progress: %+v", r.begun, r.cycle.Drains)
		}
		r.land()
	}
	if r.run(r.options.Interval); r.shop.owner[system] == a {
		t.Error("the system bundle never left")
	}
}
