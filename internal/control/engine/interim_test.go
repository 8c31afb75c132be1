package engine_test

import (
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/outcome"
)

// surgeRig has four brokers. The first has bundles 0 to 5, and the last has bundles 6 to 9, which can surge. The others
// have none, but clients are known to reach them.
type surgeRig struct {
	*rig
	town  *loadtest.Cluster
	wants []plan.Decision // of the strategy
}

func newSurgeRig(t *testing.T) *surgeRig {
	r := &surgeRig{town: loadtest.New(8, 8, 8, 8)}
	for i := range 10 {
		r.town.Add("t/n", i/6*3, 10, 1)
	}
	r.rig = newRig(t, wishes{next: &r.wants})
	arrival := engine.Arrival{Namespace: "t/other", At: r.now.UnixMilli()}
	r.replay.State.Arrivals = map[string]engine.Arrival{loadtest.ID(1): arrival, loadtest.ID(2): arrival}
	r.failover()
	r.change = func(l *cluster.Look) {
		r.town.Now = r.now.UnixMilli()
		l.Snapshot = r.town.Snapshot()
		l.Snapshot.History = loadmodel.Reconcile(nil, l.Snapshot)
	}
	return r
}

func (r *surgeRig) move(bundle, to int) plan.Decision {
	return transfer(r.town.Bundles[bundle].Name, r.town.Bundles[bundle].Owner, loadtest.ID(to))
}

// surge brings the last broker to 100%.
func (r *surgeRig) surge() {
	for i := 6; i < 10; i++ {
		s := &r.town.Bundles[i].Stats
		s.MsgThroughputIn, s.MsgThroughputOut, s.MsgRateIn, s.MsgRateOut = 25e6, 25e6, 25e3, 25e3
	}
}

// cycleWanting runs the next cycle, without ending any move.
func (r *surgeRig) cycleWanting(ds ...plan.Decision) {
	r.t.Helper()
	r.wants, r.now = ds, r.now.Add(r.options.Interval)
	if r.observe(); r.cycle.At != r.now.UnixMilli() {
		r.t.Fatal("no cycle ran")
	}
}

// finishMove completes the oldest move in flight.
func (r *surgeRig) finishMove() {
	d := r.begun[0].Decision
	r.town.Bundles[r.bundle(d)].Owner = d.Destination
	r.land()
}

func (r *surgeRig) bundle(d plan.Decision) int {
	return slices.IndexFunc(r.town.Bundles, func(b balance.Bundle) bool { return b.Name == d.Bundle })
}

// expect compares the bundles in flight and in the queue, as the leader and a standby see them.
func (r *surgeRig) expect(flying, queued []int) {
	r.t.Helper()
	numbers := func(tasks []engine.Task) (out []int) {
		for _, t := range tasks {
			out = append(out, r.bundle(t.Decision))
		}
		return out
	}
	for _, s := range []engine.State{r.engine.State(), r.replay.State} {
		if f, q := numbers(s.Begun), numbers(s.Queue); !slices.Equal(f, flying) || !slices.Equal(q, queued) {
			r.t.Fatalf("in flight %v and queued %v, want %v and %v: %s", f, q, flying, queued, r.cycle.Plan.Outcome)
		}
	}
}

func TestCyclesContinueDuringAPlan(t *testing.T) {
	r := newSurgeRig(t)
	r.cycleWanting(r.move(0, 1), r.move(1, 1), r.move(2, 2))
	if out := r.engine.Step(r.now.Add(r.options.Interval), engine.Tick{}); out.Look == nil {
		t.Error("no observation is requested while moves are queued")
	}
	r.cycleWanting(r.move(3, 2))
	if r.expect([]int{0}, []int{1, 2}); r.cycle.Plan.Outcome.Code != engine.InProgress.ID {
		t.Errorf("outcome: %s", r.cycle.Plan.Outcome)
	}
}

// Captured from real brokers: a new leader began to rebalance a starved broker, whose evacuation then waited for 25s.
func TestBalancingWaitsForABrokerThatMayBeFailing(t *testing.T) {
	for _, d := range []balance.Delay{{Probe: 1600}, {Probe: 199, Stall: 1001}} {
		r := newSurgeRig(t)
		calm := r.change
		r.change = func(l *cluster.Look) {
			calm(l)
			d.State, d.Since = balance.DelaySuspected, r.town.Now
			l.Snapshot.Brokers[0].Delay = d
		}
		r.cycleWanting(r.move(0, 1), r.move(6, 1))
		r.expect([]int{6}, nil)
		r.finishMove()
		r.change = calm
		r.cycleWanting(r.move(0, 1))
		r.expect([]int{0}, nil)
	}
}

// Captured from real brokers: an evacuation waited for 37s until one earlier move off its source had ended.
func TestAnEvacuationJoinsTheMovesInFlight(t *testing.T) {
	r := newSurgeRig(t)
	r.options.Limits.EvacuateAtOnce = 32
	r.failover()
	r.cycleWanting(r.move(0, 1))
	d := r.move(1, 1)
	d.Why = outcome.Evacuates.Because()
	r.cycleWanting(d)
	r.expect([]int{0, 1}, nil)
}

func TestReliefReplacesQueuedBalancing(t *testing.T) {
	r := newSurgeRig(t)
	r.cycleWanting(r.move(0, 1), r.move(1, 3), r.move(2, 2))
	r.surge()
	r.cycleWanting() // no relief is possible, but nothing more goes to the overloaded broker
	r.expect([]int{0}, []int{2})
	r.cycleWanting(r.move(6, 2), r.move(7, 2))
	r.expect([]int{0, 6}, []int{7})
	r.cycleWanting(r.move(8, 1)) // the planned relief is enough
	r.expect([]int{0, 6}, []int{7})
}

func TestQueuedMovesOffAnOverloadedBrokerGoFirst(t *testing.T) {
	r := newSurgeRig(t)
	r.cycleWanting(r.move(0, 1), r.move(1, 2), r.move(6, 2))
	r.surge()
	r.cycleWanting(r.move(7, 1))
	r.expect([]int{0, 6}, []int{1})
}

func TestReliefGoesAheadOfADrain(t *testing.T) {
	r := newSurgeRig(t)
	r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: loadtest.ID(0), Also: []string{loadtest.ID(3)}})
	r.expect([]int{0}, []int{1, 2, 3, 4, 5})
	r.surge()
	relief := r.move(6, 2)
	if relief.Destination == r.begun[0].Decision.Destination {
		relief = r.move(6, 1)
	}
	r.cycleWanting(relief)
	if r.expect([]int{0, 6}, []int{1, 2, 3, 4, 5}); r.cycle.Drains[0].Empty() {
		t.Errorf("drain: %+v", r.cycle.Drains)
	}
}

func TestDrainReplacesQueuedBalancing(t *testing.T) {
	r := newSurgeRig(t)
	r.cycleWanting(r.move(0, 1), r.move(1, 1))
	r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: loadtest.ID(3)})
	r.cycleWanting()
	r.expect([]int{0}, []int{6, 7, 8, 9})
}

// A broker that has just restarted can own bundles that are in none of its reports.
func TestInterimCycleCallsNoBrokerEmptyThatWasNotAsked(t *testing.T) {
	r := newSurgeRig(t)
	r.cycleWanting(r.move(0, 1), r.move(1, 1))
	r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: loadtest.ID(2)})
	if r.cycleWanting(); !r.cycle.Interim || r.cycle.Drains[0].Empty() {
		t.Errorf("by an observation from before the order: %+v", r.cycle.Drains)
	}
	r.now = r.now.Add(r.options.Interval)
	look := &cluster.Look{}
	r.change(look)
	r.step(engine.Looked{Began: r.now, Look: look, Owned: map[string]engine.Told{loadtest.ID(2): {}}})
	if !r.cycle.Interim || !r.cycle.Drains[0].Empty() {
		t.Errorf("once it has said that it owns nothing: %+v", r.cycle.Drains)
	}
}

func TestInterimCycleAllowsForMovesThatEndedDuringItsObservation(t *testing.T) {
	r := newSurgeRig(t)
	r.surge()
	r.cycleWanting(r.move(6, 1), r.move(0, 2), r.move(1, 2))
	r.now = r.now.Add(r.options.Interval)
	r.step(engine.Tick{})
	look, began := &cluster.Look{}, r.now
	r.change(look)
	r.now, r.wants = r.now.Add(time.Second), []plan.Decision{r.move(7, 1)}
	r.finishMove()
	r.step(engine.Looked{Began: began, Look: look})
	if r.expect([]int{0}, []int{1}); r.cycle.At != began.UnixMilli() {
		t.Error("the observation was discarded")
	}
}

// Captured from real brokers: the relief of a surge was queued for 95s, because its destination awaited an evacuation.
func TestReliefDoesNotWaitForAnEvacuation(t *testing.T) {
	r := newSurgeRig(t)
	r.options.Limits.EvacuateAtOnce, r.options.Limits.ReliefAtOnce = 32, 32
	r.failover()
	because := func(code plan.Code, d plan.Decision) plan.Decision {
		d.Why = code.Because()
		return d
	}
	r.cycleWanting(because(outcome.Evacuates, r.move(0, 1)))
	r.surge()
	relief := func(bundle int) plan.Decision { return because(outcome.PreventsOverload, r.move(bundle, 1)) }
	r.cycleWanting(relief(6), relief(7), relief(8))
	r.expect([]int{0, 6}, []int{7, 8})

	// Once its clients wait, the rest start together.
	surging := r.change
	r.change = func(l *cluster.Look) {
		surging(l)
		h := l.Snapshot.History.Brokers[loadtest.ID(3)]
		h.Delay.Relief = loadstate.ReliefDue
		l.Snapshot.History.Brokers[loadtest.ID(3)] = h
	}
	r.cycleWanting()
	slices.Reverse(r.begun)
	r.finishMove()
	r.expect([]int{0, 7, 8}, nil)
}
