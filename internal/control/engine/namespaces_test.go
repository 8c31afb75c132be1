package engine_test

import (
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

var other = "other/ns/0x00000000_0xffffffff"

// newHarmRig plans to move every bundle from a, in every cycle: those of ns to b and c in turn, and then other.
func newHarmRig(t *testing.T) *rig {
	r := newRig(t, script{[][]plan.Decision{{transfer(names[0], a, b), transfer(names[1], a, c), transfer(names[2], a, b),
		transfer(other, a, b)}}})
	r.shop.owner[other], r.shop.load[other] = a, 1
	return r
}

// runWith runs cycles for a time. harm changes the outcome of each move in ns, and their number is returned.
func (r *rig) runWith(d time.Duration, harm func(*engine.Outcome)) (moves int) {
	for range d / r.options.Interval {
		r.now = r.now.Add(r.options.Interval)
		for r.observe(); len(r.begun) > 0; {
			m := r.begun[0]
			if m.Decision.Bundle == other {
				r.land()
				continue
			}
			out := engine.Outcome{Decision: m.Decision, Result: engine.Done, Owner: m.Decision.Destination}
			harm(&out)
			r.begun, r.shop.owner[m.Decision.Bundle], moves = r.begun[1:], out.Owner, moves+1
			r.step(engine.Ended{Key: m.Key, Outcome: out})
		}
	}
	return moves
}

func loseConsumers(out *engine.Outcome) {
	out.Absent = []engine.Absent{{Topic: "persistent://" + ns + "/t", Subscription: "audit", Before: 1}}
}

func TestANamespaceIsBlamedInsteadOfBrokers(t *testing.T) {
	for name, tc := range map[string]struct {
		harm  func(*engine.Outcome)
		moves int
		code  string
	}{
		"only its source loads it": {func(o *engine.Outcome) { o.Result, o.Faulty, o.Owner = engine.Failed, o.Owner, a },
			2, "NAMESPACE_CANNOT_LOAD"},
		"no broker loads it": {func(o *engine.Outcome) {
			o.Result, o.Owner, o.Unserved, o.Unloadable = engine.Failed, a, true, true
		}, 1, "NAMESPACE_CANNOT_LOAD"},
		"its consumers never reconnect": {loseConsumers, 1, "CLIENTS_DO_NOT_RECONNECT"},
		"its topic no longer exists": {func(o *engine.Outcome) {
			o.Absent = []engine.Absent{{Topic: "non-persistent://" + ns + "/t", Subscription: "audit", Before: 1, Missing: true}}
		}, 1, "TOPIC_MISSING_AFTER_MOVE"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newHarmRig(t)
			moves := r.runWith(time.Minute, tc.harm)
			r.failover()
			moves += r.runWith(10*time.Minute, tc.harm)
			if advice := codes(r.cycle.Plan.Advice); moves != tc.moves || r.shop.owner[other] != b ||
				!slices.Equal(advice, []string{tc.code}) || len(r.engine.State().Faults) > 0 {
				t.Fatalf("%d moves, advice %v, owners %v, faults %v", moves, advice, r.shop.owner, r.engine.State().Faults)
			}
			r.ask(true, engine.CommandResume, nil)
			if r.runWith(time.Minute, func(*engine.Outcome) {}) == 0 {
				t.Error("nothing moves after a resume")
			}
		})
	}
}

func TestAnUnloadableNamespaceIsRetriedWithBackoff(t *testing.T) {
	r := newHarmRig(t)
	fail := func(o *engine.Outcome) { o.Result, o.Owner, o.Unserved, o.Unloadable = engine.Failed, a, true, true }
	if moves := r.runWith(100*time.Minute, fail); moves != 3 { // at 0m, 15m and 45m
		t.Errorf("%d attempts", moves)
	}
	r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: a})
	if moves := r.runWith(time.Minute, fail); moves != 0 || len(r.cycle.Drains[0].Stuck) != 3 {
		t.Errorf("the drain moved %d of its bundles: %+v", moves, r.cycle.Drains)
	}
}

func TestClientsThatComeBackWereOnlySlow(t *testing.T) {
	r := newHarmRig(t)
	r.runWith(20*time.Second, loseConsumers)
	r.step(engine.Recounted{Asked: r.engine.State().Absent.Clients()})
	if moves := r.runWith(10*time.Second, loseConsumers); moves != 2 || len(r.cycle.Plan.Advice) > 0 {
		t.Errorf("%d further moves, advice %v", moves, r.cycle.Plan.Advice)
	}
}

func TestOneSmallCanaryGoesFirst(t *testing.T) {
	r := newRig(t, script{})
	r.options.Limits.MovesAtOnce, r.replay.State.Guard.Pace.Width = 4, 4
	r.failover()
	r.shop.load = map[string]float64{names[0]: 0.03, names[1]: 0.01, names[2]: 0.02}
	r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: a, Also: []string{c}})
	r.now = r.now.Add(r.options.Interval)
	r.observe()
	if len(r.begun) != 1 || r.begun[0].Decision.Bundle != names[1] || !engine.ClientCheckOf(r.begun[0].Decision).Canary {
		t.Fatalf("begun %+v", r.begun)
	}
	m := r.begun[0]
	r.begun = nil
	r.step(engine.Ended{Key: m.Key,
		Outcome: engine.Outcome{Decision: m.Decision, Result: engine.Done, Owner: b, Arrived: 2}})
	if len(r.begun) == 0 || engine.ClientCheckOf(r.begun[0].Decision).Canary {
		t.Errorf("after the canary: %+v", r.begun)
	}
}

func TestADrainKeepsSystemBundlesOffAnUntriedBroker(t *testing.T) {
	const system = "pulsar/system/0x00000000_0xffffffff"
	for want, also := range map[string][]string{c: nil, b: {c}} {
		r := newRig(t, script{})
		r.shop.owner = map[string]string{system: a, names[0]: c}
		r.shop.load[system] = 0.01
		r.change = func(l *cluster.Look) { // the Extensible load manager never moves system bundles
			for i := range l.Snapshot.Brokers {
				l.Snapshot.Brokers[i].LoadManager = "ModularLoadManagerImpl"
			}
		}
		r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: a, Also: also, Prefer: []string{b}})
		r.run(2 * r.options.Interval)
		if got := r.shop.owner[system]; got != want {
			t.Errorf("without %v, it went to %s, want %s", also, got, want)
		}
	}
}

func TestAnInterruptedCheckBlamesNothing(t *testing.T) {
	r := newHarmRig(t)
	r.runWith(20*time.Second, func(o *engine.Outcome) {
		loseConsumers(o)
		o.Unverified = true
	})
	r.step(engine.Recounted{Asked: r.engine.State().Absent.Clients()})
	if s := r.engine.State(); s.Namespaces[ns] != (engine.Namespace{}) || len(s.Faults) > 0 {
		t.Errorf("namespaces %+v, faults %+v", s.Namespaces, s.Faults)
	}
}

func TestTheNextLeaderFollowsAnInterruptedCanary(t *testing.T) {
	r := newRig(t, script{})
	r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: a, Also: []string{c}})
	r.now = r.now.Add(r.options.Interval)
	r.observe()
	m := r.begun[0]
	out := engine.Outcome{Decision: m.Decision, Result: engine.Done, Owner: b, Unverified: true}
	loseConsumers(&out)
	r.step(engine.Stopping{Deposed: true})
	r.step(engine.Ended{Key: m.Key, Outcome: out})
	r.failover()
	if len(r.begun) != 1 || r.begun[0].Key != m.Key || r.begun[0].Until.IsZero() {
		t.Errorf("the next leader began %+v", r.begun)
	}
}

func TestTheNextLeaderFollowsAStalledTransfer(t *testing.T) {
	r := newRig(t, script{})
	r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: a, Also: []string{c}})
	r.now = r.now.Add(r.options.Interval)
	r.observe()
	m := r.begun[0]
	r.step(engine.Stopping{})
	r.step(engine.Ended{Key: m.Key, Outcome: engine.Outcome{Decision: m.Decision, Result: engine.TimedOut, Stalled: true}})
	r.failover()
	if len(r.begun) != 1 || r.begun[0].Key != m.Key || r.begun[0].Until.IsZero() {
		t.Errorf("the next leader began %+v", r.begun)
	}
}
