package leader_test

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics"
)

const (
	shedding        = "loadBalancerSheddingEnabled"
	interval        = "loadBalancerReportUpdateMaxIntervalMinutes"
	bundlesReported = "loadBalancerMaxNumberOfBundlesInBundleLoadReport"
)

// ownershipRecords counts what is on the ownership topic.
func ownershipRecords(t *testing.T, e *simulate.Embedded) int {
	t.Helper()
	sub, err := e.Log().Subscribe(t.Context(), topics.ServiceUnitState, topics.SubscribeOptions{From: topics.Earliest})
	if err != nil {
		t.Fatal(err)
	}
	defer sub.Close()
	n := 0
	if err := topics.Drain(t.Context(), sub, func(topics.Message) error { n++; return nil }); err != nil {
		t.Fatal(err)
	}
	return n
}

func TestAdviseAndObserveChangeNothing(t *testing.T) {
	for _, mode := range []engine.Mode{engine.Advise, engine.Observe} {
		e := simtest.Small(t, nil)
		names := process(t, e, "look", mode, script{}, false).bundles(t)
		w := process(t, e, "one", mode, script{plans: [][]plan.Decision{{transfer(names[0], a, b)}}}, false)
		before, config := ownershipRecords(t, e), dynamic(t, e)
		cycles, err := w.run(t, 3)
		if !errors.Is(err, context.Canceled) {
			t.Fatalf("%s: %v", mode, err)
		}
		if len(cycles) != 3 || len(cycles[0].Verdict.Run) != 1 {
			t.Fatalf("%s: %d cycles, verdict %+v: want 3 with one decision", mode, len(cycles), cycles[0].Verdict)
		}
		if n := ownershipRecords(t, e); n != before {
			t.Errorf("%s: %d records on the ownership topic, %d before", mode, n, before)
		}
		if diff := cmp.Diff(config, dynamic(t, e)); diff != "" {
			t.Errorf("%s changed the configuration:\n%s", mode, diff)
		}
	}
}

func TestGovernRefusesBesideTheBuiltInShedder(t *testing.T) {
	w := process(t, simtest.Small(t, nil), "one", engine.Govern, script{}, false)
	cycles, err := w.run(t, 1)
	if !errors.Is(err, engine.ErrBuiltInShedding) || len(cycles) != 0 {
		t.Fatalf("%d cycles, error %v: want ErrBuiltInShedding before the first", len(cycles), err)
	}
}

func TestGovernMovesAndVerifies(t *testing.T) {
	e := simtest.Small(t, map[string]string{shedding: "false"})
	names := process(t, e, "look", engine.Advise, script{}, false).bundles(t)
	w := process(t, e, "one", engine.Govern,
		script{plans: [][]plan.Decision{{transfer(names[0], a, b), transfer(names[1], a, c)}, {transfer(names[0], b, c)}}},
		false)
	cycles, err := w.run(t, 2)
	if !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	for i, want := range []string{b, c} {
		if out := cycles[0].Outcomes[i]; out.Result != engine.Done || out.Owner != want || out.Millis <= 0 {
			t.Errorf("outcome %d is %+v, want done at %s", i, out, want)
		}
		if got := w.owner(t, names[i]); got != want {
			t.Errorf("%s is owned by %q, want %s", names[i], got, want)
		}
	}
	if refused := cycles[1].Verdict.Refused; len(refused) != 1 || refused[0].Why.Code != "GUARD_COOL_DOWN" {
		t.Errorf("the second move of a bundle was not held back: %+v", cycles[1].Verdict)
	}
	want := []engine.Kind{engine.KindLeader, engine.KindPlan, engine.KindIntent, engine.KindOutcome, engine.KindIntent,
		engine.KindOutcome,
		engine.KindPlan, engine.KindLeader}
	if diff := cmp.Diff(want, kinds(w.records(t))); diff != "" {
		t.Errorf("records (-want +got):\n%s", diff)
	}
}

func TestTakeOverIsUndoneWhenLeaving(t *testing.T) {
	for _, found := range []map[string]string{{}, {shedding: "true"}, {interval: "7"},
		{shedding: "true", interval: "3", bundlesReported: "20"}} {
		e := simtest.Small(t, found)
		w := process(t, e, "one", engine.Govern, script{}, true)
		var during map[string]string
		ctx, stop := context.WithCancel(t.Context())
		w.service.Ended = func(*engine.Cycle) { during = dynamic(t, e); stop() }
		if err := w.service.Run(ctx); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		if during[shedding] != "false" || during[interval] != "1" || during[bundlesReported] != "5000" {
			t.Errorf("while governing the configuration is %v", during)
		}
		if diff := cmp.Diff(found, dynamic(t, e)); diff != "" {
			t.Errorf("found %v, afterwards (-want +got):\n%s", found, diff)
		}
	}
}

// A leader that comes after one that died leaves the settings as that one had made them, and puts back what that one
// had found. What somebody has changed since counts as found.
func TestATakeOverGoesOn(t *testing.T) {
	for _, since := range []string{"", "9"} {
		e := simtest.Small(t, map[string]string{interval: "7"})
		if _, err := process(t, e, "dies", engine.Govern, script{}, true).takeovers.Begin(t.Context()); err != nil {
			t.Fatal(err)
		}
		found, want := "7", []string(nil)
		if since != "" {
			if err := e.SetDynamicConfig(t.Context(), interval, since); err != nil {
				t.Fatal(err)
			}
			found, want = since, []string{"set " + interval}
		}
		w := process(t, e, "next", engine.Govern, script{}, true)
		var changes, before []string
		w.service.TakeOvers = leader.NewTakeOvers(e.Log(), hooked{e,
			func(what string) error { changes = append(changes, what); return nil }}, "next", e.Now)
		ctx, stop := context.WithCancel(t.Context())
		w.service.Ended = func(*engine.Cycle) { before = slices.Clone(changes); stop() }
		if err := w.service.Run(ctx); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, before); diff != "" {
			t.Errorf("changed since to %q: the next leader changes (-want +got):\n%s", since, diff)
		}
		if diff := cmp.Diff(map[string]string{interval: found}, dynamic(t, e)); diff != "" {
			t.Errorf("changed since to %q: afterwards (-want +got):\n%s", since, diff)
		}
	}
}

func TestTakeOverOfADeadProcessIsUndone(t *testing.T) {
	found := map[string]string{interval: "7"}
	e := simtest.Small(t, found)
	if _, err := process(t, e, "dies", engine.Govern, script{}, true).takeovers.Begin(t.Context()); err != nil {
		t.Fatal(err)
	}
	alarm, err := leader.Unwatched(t.Context(), e, map[string]string{shedding: "false"})
	if err != nil || !alarm {
		t.Errorf("nobody balances, alarm is %v, %v", alarm, err)
	}
	// The next one is not told to take over, so it refuses; but it puts back what the dead one left.
	if _, err := process(t, e, "next", engine.Govern, script{}, false).run(t, 1); !errors.Is(err,
		engine.ErrBuiltInShedding) {
		t.Fatalf("error is %v, want ErrBuiltInShedding: the built-in shedder is on again", err)
	}
	if diff := cmp.Diff(found, dynamic(t, e)); diff != "" {
		t.Errorf("afterwards (-want +got):\n%s", diff)
	}
	// One that takes over again keeps the operator's values, not those of the dead one.
	w := process(t, e, "dies too", engine.Govern, script{}, true)
	if _, err := w.takeovers.Begin(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := process(t, e, "last", engine.Govern, script{}, true).run(t, 1); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	if diff := cmp.Diff(found, dynamic(t, e)); diff != "" {
		t.Errorf("after two deaths (-want +got):\n%s", diff)
	}
}

func TestReleaseLeavesWhatSomebodyElseSet(t *testing.T) {
	e := simtest.Small(t, map[string]string{interval: "7"})
	w := process(t, e, "one", engine.Govern, script{}, true)
	if _, err := w.takeovers.Begin(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := e.SetDynamicConfig(t.Context(), interval, "2"); err != nil {
		t.Fatal(err)
	}
	restored, err := w.takeovers.Undo(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(map[string]string{interval: "2"}, dynamic(t, e)); diff != "" {
		t.Errorf("afterwards (-want +got):\n%s", diff)
	}
	if i := slices.IndexFunc(restored, func(r leader.Restored) bool { return r.Key == interval }); i < 0 ||
		!restored[i].Kept {
		t.Errorf("it was not said that %s was left alone: %+v", interval, restored)
	}
	if again, err := w.takeovers.Undo(t.Context()); err != nil || len(again) != 0 {
		t.Errorf("a second release did something: %+v, %v", again, err)
	}
}

func TestOnlyOneProcessActs(t *testing.T) {
	e := simtest.Small(t, map[string]string{shedding: "false"})
	first := process(t, e, "first", engine.Govern, script{}, false)
	second := process(t, e, "second", engine.Govern, script{}, false)
	if err := first.service.Lock.Acquire(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	if err := second.service.Lock.Acquire(t.Context(), false); !errors.Is(err, leader.ErrNotHolder) {
		t.Fatalf("the second got the lock, too: %v", err)
	}
	if err := second.service.Lock.Confirm(t.Context(), "x"); !errors.Is(err, leader.ErrNotHolder) {
		t.Errorf("the second may act: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	standing := 0
	second.service.Clock = sleeper{e, func() {
		if standing++; standing == 3 {
			if err := first.service.Lock.Release(); err != nil {
				t.Error(err)
			}
		}
	}}
	acted := 0
	second.service.Ended = func(*engine.Cycle) { acted++; cancel() }
	if err := second.service.Run(ctx); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	if standing < 3 || acted != 1 {
		t.Errorf("the second stood by %d times and made %d cycles, want 3 and 1", standing, acted)
	}
}

// sleeper does something at each sleep.
type sleeper struct {
	cluster.Clock
	f func()
}

func (s sleeper) Sleep(ctx context.Context, d time.Duration) error {
	s.f()
	return s.Clock.Sleep(ctx, d)
}

// Who has lost the lock asks for nothing more, whatever was planned.
func TestNothingIsMovedWithoutTheLock(t *testing.T) {
	e := simtest.Small(t, map[string]string{shedding: "false"})
	names := process(t, e, "look", engine.Advise, script{}, false).bundles(t)
	w := process(t, e, "one", engine.Govern,
		script{plans: [][]plan.Decision{{transfer(names[0], a, b), transfer(names[1], a, b)}}}, false)
	ctx, stop := context.WithCancel(t.Context())
	tries := 0
	w.service.Planned = func(*engine.Cycle) {
		e.Log().SetFaults(topics.Faults{Publish: func(topic, _ string, _ []byte) error {
			if topic != topics.Leader {
				return nil
			}
			if tries++; tries == 5 {
				stop() // it has lost the lock, and failed to get it again
			}
			return errors.New("connection lost")
		}})
	}
	if err := w.service.Run(ctx); !errors.Is(err, context.Canceled) && !errors.Is(err, leader.ErrNotHolder) {
		t.Fatal(err)
	}
	if w.owner(t, names[0]) != a || w.owner(t, names[1]) != a {
		t.Error("it acted without the lock")
	}
	e.Log().SetFaults(topics.Faults{})
}

func TestAnOldPlanIsNotCarriedOut(t *testing.T) {
	e := simtest.Small(t, map[string]string{shedding: "false"})
	names := process(t, e, "look", engine.Advise, script{}, false).bundles(t)
	w := process(t, e, "one", engine.Govern,
		script{plans: [][]plan.Decision{{transfer(names[0], a, b), transfer(names[1], a, b)}}}, false)
	if err := e.With(t.Context(),
		func(cl *simulate.Cluster) { cl.SetAdminFaults(simulate.AdminFaults{Hang: 1}) }); err != nil {
		t.Fatal(err)
	}
	cycles, err := w.run(t, 1)
	if !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	out := cycles[0].Outcomes
	if len(out) != 2 || out[0].Result != engine.Failed || out[1].Result != engine.Skipped ||
		!strings.Contains(out[1].Why, "the plan is") {
		t.Errorf("outcomes are %+v, want the first failed and the second not tried", out)
	}
}

// A compacted topic keeps the take-over and every record of the decision log.
func TestRecordsSurviveCompaction(t *testing.T) {
	e := simtest.Small(t, map[string]string{interval: "7"})
	w := process(t, e, "one", engine.Govern, script{}, true)
	if _, err := w.takeovers.Begin(t.Context()); err != nil {
		t.Fatal(err)
	}
	pub, err := e.Log().Publisher(t.Context(), topics.Decisions, topics.PublishOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer pub.Close()
	d := transfer("public/ns/0x00000000_0x40000000", a, b)
	records := []engine.Record{
		{Version: 1, Instance: "one", Cycle: 1, Kind: engine.KindPlan},
		{Version: 1, Instance: "one", Cycle: 1, Kind: engine.KindIntent, Decision: &d},
		{Version: 1, Instance: "one", Cycle: 1, Kind: engine.KindOutcome, Outcome: &engine.Outcome{Decision: d}},
		{Version: 1, Instance: "one", Cycle: 2, Kind: engine.KindPlan},
		{Version: 1, Instance: "two", Cycle: 1, Kind: engine.KindPlan},
	}
	for i, r := range records {
		r.Seq = int64(i + 1)
		payload, err := json.Marshal(r)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := pub.Publish(t.Context(), r.Key(), payload); err != nil {
			t.Fatal(err)
		}
	}
	e.Log().Compact(topics.Decisions)
	e.Log().Compact(topics.Takeover)
	sub, err := e.Log().Subscribe(t.Context(), topics.Decisions,
		topics.SubscribeOptions{From: topics.Earliest, Compacted: true})
	if err != nil {
		t.Fatal(err)
	}
	defer sub.Close()
	n := 0
	if err := topics.Drain(t.Context(), sub, func(topics.Message) error { n++; return nil }); err != nil {
		t.Fatal(err)
	}
	if n != len(records) {
		t.Errorf("%d of %d records are left", n, len(records))
	}
	if record, err := w.takeovers.Current(t.Context()); err != nil || record == nil {
		t.Errorf("the take-over is gone: %v, %v", record, err)
	}
}
