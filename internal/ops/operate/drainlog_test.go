package operate

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/topics"
)

// Who follows a drain is told that the leader cannot decide, is done when the broker is empty or gone, and not before:
// records of other brokers, and those from before the order, do not count.
func TestFollowDrain(t *testing.T) {
	const id, other = "a:8080", "b:8080"
	cycle := func(d engine.Drained) engine.Record {
		return engine.Record{Kind: engine.KindPlan, Plan: &plan.Plan{}, Drains: []engine.Drained{d}}
	}
	order := engine.Record{Kind: engine.KindCommand, Command: &engine.Command{ID: "1", What: engine.CommandDrain},
		Answer: &engine.Answer{Done: true}}
	frozen := engine.Record{Kind: engine.KindPlan, Plan: &plan.Plan{},
		Frozen: []plan.Reason{{Code: "X", Text: "no load data"}}}
	moved := engine.Record{Kind: engine.KindOutcome, Outcome: &engine.Outcome{Result: engine.Done,
		Decision: plan.Decision{Source: id, Why: plan.Reason{Code: drain.Leaves.ID}}}}
	for name, tc := range map[string]struct {
		log  []engine.Record
		done bool
	}{
		"empty": {[]engine.Record{order, frozen, frozen, moved, cycle(engine.Drained{Broker: id, Stay: 2})},
			true},
		"gone":             {[]engine.Record{order, frozen, moved, cycle(engine.Drained{Broker: id, Gone: true})}, true},
		"goes on":          {[]engine.Record{order, frozen, moved, cycle(engine.Drained{Broker: id, Leave: 1})}, false},
		"another broker":   {[]engine.Record{order, frozen, moved, cycle(engine.Drained{Broker: other})}, false},
		"before the order": {[]engine.Record{cycle(engine.Drained{Broker: id, Stay: 2}), order, frozen, moved}, false},
		"an earlier outcome": {[]engine.Record{moved, order, frozen, moved, cycle(engine.Drained{Broker: id, Stay: 2})},
			true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
				defer cancel()
				log := topics.NewMemory(topics.MemoryOptions{})
				sub, err := log.Subscribe(ctx, topics.Decisions, topics.SubscribeOptions{From: topics.Latest})
				if err != nil {
					t.Fatal(err)
				}
				pub, err := log.Publisher(ctx, topics.Decisions, topics.PublishOptions{})
				if err != nil {
					t.Fatal(err)
				}
				for i, r := range tc.log {
					r.Version, r.Epoch, r.Seq = engine.RecordVersion, 1, int64(i+1)
					payload, err := json.Marshal(r)
					if err != nil {
						t.Fatal(err)
					}
					if _, err := pub.Publish(ctx, r.Key(), payload); err != nil {
						t.Fatal(err)
					}
				}
				var said bytes.Buffer
				logger, out := slog.New(slog.NewTextHandler(&said, nil)), &Result{}
				err = (&drainLog{Logger: logger, next: recordsOf(sub), broker: id, command: "1", out: out}).follow(ctx)
				if tc.done && err != nil || !tc.done && !errors.Is(err, context.DeadlineExceeded) {
					t.Error(err)
				}
				if n := strings.Count(said.String(), "no load data"); n != 1 || len(out.Outcomes) != 1 {
					t.Errorf("it was told %d times that the leader cannot decide, and of %d moves:\n%s", n, len(out.Outcomes),
						said.String())
				}
			})
		})
	}
}

func TestADrainThatLeavesABundleUnservedFails(t *testing.T) {
	d := plan.Decision{Bundle: "t/ns/0x00000000_0xffffffff"}
	unserved := engine.Outcome{Decision: d, Result: engine.Failed, Unserved: true}
	for later, fails := range map[engine.Result]bool{engine.Skipped: true, engine.Done: false} {
		log := &drainLog{out: &Result{Outcomes: []engine.Outcome{unserved, {Decision: d, Result: later}}}}
		if err := log.unserved(); errors.Is(err, ErrUnserved) != fails {
			t.Errorf("then %s: %v", later, err)
		}
	}
}

func TestADrainListsWhatStaysOnceAndCountsOtherMoves(t *testing.T) {
	const id = "a:8080"
	log := topics.NewMemory(topics.MemoryOptions{})
	sub, err := log.Subscribe(t.Context(), topics.Decisions, topics.SubscribeOptions{From: topics.Latest})
	if err != nil {
		t.Fatal(err)
	}
	pub, err := log.Publisher(t.Context(), topics.Decisions, topics.PublishOptions{})
	if err != nil {
		t.Fatal(err)
	}
	stays := plan.LeftOut{Bundle: "pulsar/system/0x00000000_0xffffffff", Broker: id, Why: plan.Reason{Code: "X"}}
	other := func(result engine.Result, action plan.Action) engine.Record {
		return engine.Record{Kind: engine.KindOutcome,
			Outcome: &engine.Outcome{Result: result, Decision: plan.Decision{Action: action, Source: "b:8080"}}}
	}
	for i, r := range []engine.Record{
		{Kind: engine.KindCommand, Command: &engine.Command{ID: "1"}, Answer: &engine.Answer{Done: true}},
		other(engine.Done, plan.Transfer), other(engine.Skipped, plan.Transfer), other(engine.Done, plan.Split),
		{Kind: engine.KindPlan, Plan: &plan.Plan{}, Drains: []engine.Drained{{Broker: id}},
			LeftOut: []plan.LeftOut{stays, stays}},
	} {
		r.Version, r.Epoch, r.Seq = engine.RecordVersion, 1, int64(i+1)
		payload, err := json.Marshal(r)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := pub.Publish(t.Context(), r.Key(), payload); err != nil {
			t.Fatal(err)
		}
	}
	d := &drainLog{next: recordsOf(sub), broker: id, command: "1", out: new(Result)}
	if err := d.follow(t.Context()); err != nil || len(d.out.LeftOut) != 1 || len(d.out.Meanwhile) != 1 {
		t.Errorf("the result is %+v: %v", d.out, err)
	}
}

func recordsOf(sub topics.Subscription) func(context.Context) (engine.Record, error) {
	return func(ctx context.Context) (engine.Record, error) { return leader.Next(ctx, nil, sub) }
}
