package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// treat runs cycles for a time, and returns the remedies with their seconds. Each ends at once.
func (r *rig) treat(d time.Duration) (remedies []string) {
	for began := r.now; r.now.Sub(began) < d; r.now = r.now.Add(r.options.Interval) {
		for r.observe(); len(r.begun) > 0; {
			m, second := r.begun[0], int(r.now.Sub(began).Seconds())
			if m.Decision.Topic == "" {
				remedies = append(remedies, fmt.Sprint("move at ", second))
				r.land()
				continue
			}
			remedies, r.begun = append(remedies, fmt.Sprintf("unload %s at %d", m.Decision.Topic, second)), r.begun[1:]
			r.step(engine.Ended{Key: m.Key, Outcome: engine.Outcome{Decision: m.Decision, Result: engine.Done, Owner: a}})
		}
	}
	return remedies
}

func (r *rig) expectRemedies(d time.Duration, want ...string) {
	r.t.Helper()
	if got := r.treat(d); !slices.Equal(got, want) {
		r.t.Fatalf("the remedies are %q, want %q; the log has %+v", got, want, r.stuckInLog())
	}
}

func TestRemediesEscalateOnceAcrossAFailover(t *testing.T) {
	r := newRig(t, script{})
	r.stick(loadstate.StuckSubscription, "t")
	r.expectRemedies(time.Minute, "unload t at 0")
	if len(r.replay.State.Guard.Moved)+len(r.replay.State.Moved) > 0 {
		t.Errorf("the unload of a topic counts as a move: %+v", r.replay.State)
	}
	r.failover()
	r.expectRemedies(time.Hour, "move at 30")
	if got := r.stuckInLog(); len(got) != 1 || !strings.HasSuffix(got[0].Next, "restart "+r.shop.owner[names[0]]) {
		t.Errorf("the log has %+v, want it to ask for a restart", got)
	}
}

func TestAnUnloadThatFailedIsNotAdvisedAgain(t *testing.T) {
	r := newRig(t, script{})
	r.stick(loadstate.StuckSubscription, "t")
	r.expectRemedies(time.Minute, "unload t at 0")
	with(r, func(s *balance.Snapshot) {
		s.Pinned = map[string]plan.Reason{s.Bundles[0].Namespace: {Code: "PINNED_TRANSACTIONS"}}
	})
	r.expectRemedies(time.Minute)
	want := "run ballast move " + names[0] + " --to " + b + " --accept commit-loss --execute"
	if got := r.stuckInLog(); len(got) != 1 || !strings.HasSuffix(got[0].Next, want) {
		t.Errorf("the log has %+v, want it to end with %q", got, want)
	}
}

func TestARefusedRemedyNamesTheHarmAndTheCommand(t *testing.T) {
	const topic = "persistent://t/n/it's"
	r := newRig(t, script{})
	r.stick(loadstate.StuckSubscription, topic)
	with(r, func(s *balance.Snapshot) {
		*s = *s.WithCosts(balance.MoveCost{Kind: balance.CostLaggingReader, Scope: names[0], Topic: topic, Client: "audit"},
			balance.MoveCost{Kind: balance.CostClientLimit, Scope: names[0], Topic: "a neighbor, which is spared"})
	})
	r.expectRemedies(time.Minute)
	const want = `run ballast unload 'persistent://t/n/it'\''s' --topic-only --accept reader-skip --execute`
	if got := r.stuckInLog(); len(got) != 1 || !strings.HasSuffix(got[0].Next, want) ||
		!strings.Contains(got[0].Next, "subscription audit") {
		t.Errorf("the log has %+v, want the reader and %q", got, want)
	}
}

func TestBundleMovesOnceForAllItsTopics(t *testing.T) {
	r := newRig(t, script{})
	r.stick(loadstate.StuckWrites, "t", "u")
	r.expectRemedies(time.Hour, "unload t at 0", "unload u at 5", "move at 90")
}

func TestTopicThatDoesNotLoadIsMovedWithoutAnUnload(t *testing.T) {
	r := newRig(t, script{})
	r.stick(loadstate.StuckLoading, "t")
	r.expectRemedies(time.Hour, "move at 0")
}

func TestTopicIsUnloadedBesideASlowMove(t *testing.T) {
	r := newRig(t, script{})
	r.stick(loadstate.StuckLoading, "slow")
	r.observe()
	r.now = r.now.Add(r.options.Interval)
	r.stick(loadstate.StuckLoading, "slow", "t")
	with(r, func(s *balance.Snapshot) {
		x := &s.Brokers[s.BrokerIndex(a)].Sweep.Stuck[1]
		x.Bundle, x.Kind = names[1], loadstate.StuckFenced
	})
	if r.observe(); len(r.begun) != 2 || r.begun[1].Decision.Topic != "t" {
		t.Fatalf("%+v have begun, want a move and the unload of t", r.begun)
	}
}

func TestTopicThatSticksAgainWaitsLonger(t *testing.T) {
	r := newRig(t, script{})
	for _, wait := range []int{0, 300, 900} { // after the five minutes since the last remedy
		r.stick(loadstate.StuckFenced, "t")
		r.expectRemedies(time.Duration(wait+5)*time.Second, fmt.Sprint("unload t at ", wait))
		r.stick(loadstate.StuckFenced)
		r.expectRemedies(295 * time.Second)
	}
}

// with changes the rig's observations after its topics have been made stuck.
func with(r *rig, change func(*balance.Snapshot)) {
	sticks := r.change
	r.change = func(l *cluster.Look) {
		sticks(l)
		change(l.Snapshot)
	}
}

func TestRemediesHoldStill(t *testing.T) {
	for name, prepare := range map[string]func(*rig){
		"no take-over": func(r *rig) { r.options.TakeOver = false },
		"switched off": func(r *rig) { r.options.Limits.NoRemedies = true },
		"dry run":      func(r *rig) { r.options.Mode = engine.Advise },
		"review":       func(r *rig) { r.options.Review = true },
		"pause":        func(r *rig) { r.send(engine.CommandPause, nil) },
		"clients":      func(r *rig) { r.stick(loadstate.StuckClients, "t") },
		"connection":   func(r *rig) { r.stick(loadstate.StuckConnection, "t") },
		"many":         func(r *rig) { r.stick(loadstate.StuckWrites, strings.Fields("a b c d e f g h i j k")...) },
		"old reading": func(r *rig) {
			with(r, func(s *balance.Snapshot) { s.Brokers[0].Sweep.Stuck[0].Seen -= 60_000 })
		},
		"transactions": func(r *rig) {
			with(r, func(s *balance.Snapshot) {
				s.Pinned = map[string]plan.Reason{s.Bundles[0].Namespace: {Code: "PINNED_TRANSACTIONS"}}
			})
		},
		"outage": func(r *rig) {
			with(r, func(s *balance.Snapshot) {
				for i := range s.Brokers {
					s.Brokers[i].SetHealth(balance.Health{CheckError: "no bookies"})
				}
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, script{})
			r.stick(loadstate.StuckWrites, "t")
			prepare(r)
			r.failover()
			if r.expectRemedies(5 * time.Minute); len(r.cycle.Plan.Advice) == 0 {
				t.Error("the topic is not reported")
			}
		})
	}
}
