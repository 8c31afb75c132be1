package engine_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

func wantsOneMove() script { return script{[][]plan.Decision{{transfer(names[0], a, b)}}} }

func TestFrozenObservationStartsNothing(t *testing.T) {
	r := newRig(t, wantsOneMove())
	r.change = func(l *cluster.Look) { l.Frozen = []plan.Reason{{Code: "X"}} }
	if r.ask(false, engine.CommandMove, moveAllTo(b)); len(r.begun) > 0 {
		t.Errorf("started %+v", r.begun)
	}
}

func TestMoveWaitsForAnObservationThatBeganAfterIt(t *testing.T) {
	r := newRig(t, script{})
	r.now = t0.Add(time.Second)
	r.send(engine.CommandMove, moveAllTo(b))
	if r.step(engine.Looked{Began: t0, Look: shopOf(names)}); len(r.begun) > 0 {
		t.Errorf("started %+v", r.begun)
	}
}

func TestOneMoveOfABundleAtATime(t *testing.T) {
	r := newRig(t, script{})
	clear(r.shop.load)
	r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: a})
	for _, task := range r.engine.State().Queue {
		r.ask(true, engine.CommandMove, engine.MoveArgs{Decisions: []plan.Decision{transfer(task.Decision.Bundle, a, b)}})
	}
	r.ask(false, engine.CommandMove, engine.MoveArgs{Decisions: []plan.Decision{r.begun[0].Decision}})
	for ; len(r.begun) > 0; r.land() {
		inFlight := map[string]bool{}
		for _, m := range r.begun {
			inFlight[m.Decision.Bundle] = true
		}
		if len(inFlight) < len(r.begun) {
			t.Fatalf("in flight together: %+v", r.begun)
		}
		slices.Reverse(r.begun)
	}
}

func TestTopicRateLimitDelaysTheNextMove(t *testing.T) {
	r := newRig(t, script{})
	r.options.Limits.TopicsPerSecond = 1
	r.failover()
	r.ask(true, engine.CommandMove, moveAllTo(b))
	r.land()
	for seconds, want := range []int{0, 0, 0, 1} { // a bundle has three topics
		r.now = t0.Add(time.Duration(seconds) * time.Second)
		if r.step(engine.Tick{}); len(r.begun) != want {
			t.Errorf("%d moves in flight after %ds, want %d", len(r.begun), seconds, want)
		}
	}
}

func TestRetryOfAnInheritedMoveIsCheckedFirst(t *testing.T) {
	r := newRig(t, wantsOneMove())
	r.observe()
	r.failover()
	m := r.begun[0]
	r.begun = nil
	r.unregister(b)
	r.step(engine.Ended{Key: m.Key, Outcome: engine.Outcome{Decision: m.Decision, Result: engine.Unknown}})
	if r.observe(); len(r.begun) > 0 {
		t.Errorf("started %+v", r.begun)
	}
}

func TestFailedObservationsEndLeadership(t *testing.T) {
	for each, want := range map[time.Duration]int{time.Second: 3, time.Minute: 1} {
		r := newRig(t, script{})
		for n := 1; n <= want; n++ {
			out := r.engine.Step(t0.Add(each*time.Duration(n)), engine.Looked{Began: t0, Err: errors.New("no answer")})
			if errors.Is(out.Fail, engine.ErrStepDown) != (n == want) {
				t.Errorf("after %d failures of %v: %v", n, each, out.Fail)
			}
		}
	}
}

func TestApprovalIsRefusedAfterABrokerLeft(t *testing.T) {
	r := newRig(t, wantsOneMove())
	r.options.Review = true
	r.failover()
	r.observe()
	r.unregister(c)
	r.step(engine.Asked{Command: engine.Command{What: engine.CommandApprove, Plan: r.cycle.Review.ID}, Received: r.now})
	if r.observe(); len(r.begun) > 0 || r.replay.State.Review != nil {
		t.Errorf("started %+v; review %+v", r.begun, r.replay.State.Review)
	}
}

func TestAnotherStrategyStartsWithoutMemory(t *testing.T) {
	r := newRig(t, script{})
	r.observe()
	r.options.Strategy = "other"
	r.failover()
	if r.run(5 * time.Second); string(r.replay.State.Memory) != `{"Cycle":1,"Done":0}` {
		t.Errorf("memory is %s", r.replay.State.Memory)
	}
}

func TestCommandThatLeadsBrieflySkipsInheritedBalancing(t *testing.T) {
	r := newRig(t, script{[][]plan.Decision{moveAllTo(b).Decisions}})
	r.observe()
	r.options.Manager = nil
	r.failover()
	if r.run(time.Minute); r.shop.carries(b) != 10 {
		t.Errorf("%v MB/s moved, want only the 10 that were in flight", r.shop.carries(b))
	}
}

func TestCommandOfUnknownAgeIsRefusedEvenWithoutAnExpiry(t *testing.T) {
	r := newRig(t, script{})
	r.ask(true, engine.CommandPause, nil)
	if r.step(engine.Asked{Command: engine.Command{What: engine.CommandResume}}); r.replay.State.Pause == nil {
		t.Error("it ended the pause")
	}
}
