package engine_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/topics/event"
)

// brokerLimit is what brokers take as one message.
const brokerLimit = 5 << 20

// crowd is a cluster of many bundles with long names, whose first broker has them all; it is a cluster.Viewer.
type crowd struct {
	cluster.Viewer // what is not asked for panics
	brokers        []string
	bundles        []string
}

func newCrowd(bundles int) *crowd {
	w := &crowd{}
	for i := range 3 {
		w.brokers = append(w.brokers,
			fmt.Sprintf("pulsar-production-broker-%d.pulsar-production-broker.messaging.svc.cluster.local:8080", i))
	}
	for i := range bundles {
		w.bundles = append(w.bundles, fmt.Sprintf("department-of-payments-and-settlement/%s-%04d/0x%08x_0x%08x",
			strings.Repeat("orders-", 9), i/16, i<<10, (i+1)<<10))
	}
	return w
}

func (w *crowd) Look(_ context.Context, now time.Time) (*cluster.Look, error) {
	set := settings.Defaults()
	set.LoadManagerClassName = extensible.Class
	in := &balance.Snapshot{Now: now.UnixMilli(), Cluster: "crowd", Version: "4.2.4", Leader: w.brokers[0], Settings: set}
	for _, id := range w.brokers {
		in.Brokers = append(in.Brokers, balance.Broker{ID: id, Version: "4.2.4", LoadManager: extensible.Class,
			PersistentTopics: true, NonPersistentTopics: true})
		in.Load = append(in.Load, balance.BrokerLoad{Broker: id, Data: event.NewBrokerLoadData()})
	}
	for _, bundle := range w.bundles {
		in.Bundles = append(in.Bundles, balance.Bundle{Name: bundle, Owner: w.brokers[0], State: event.Owned})
	}
	return &cluster.Look{Snapshot: loadtest.Assemble(in)}, nil
}

// everything moves each bundle and passes each over, with all that a reason may say, and remembers as much as may be.
type everything struct {
	script
	of    *crowd
	state int // bytes
}

type muchState struct{ Text string }

func (m everything) NewState() balance.State { return &muchState{strings.Repeat("s", m.state)} }

func (m everything) Shed(snap *balance.Snapshot, state balance.State, _ balance.Rand, tr *plan.Trace) (plan.Plan,
	balance.State) {
	why := plan.Code{ID: "FROM_HIGHEST",
		Template: "{bundle} carries {throughput} bytes/s of {source}, which is {ratio} above the average of {brokers}; " +
			"{destination} has least"}
	p := plan.Plan{Strategy: "everything", At: snap.Now}
	for i, bundle := range m.of.bundles {
		d := plan.Decision{Action: plan.Transfer, Bundle: bundle, Source: m.of.brokers[0], Destination: m.of.brokers[1+i%2],
			Label: "Success", PulsarReason: "Overloaded",
			Throughput: 1234567.8 + float64(i), MsgRate: 98765.4321, Topics: 12}
		d.Why = why.Because(plan.S("bundle", bundle), plan.N("throughput", d.Throughput), plan.S("source", d.Source),
			plan.N("ratio", 1.23456), plan.N("brokers", 3), plan.S("destination", d.Destination))
		p.Decisions = append(p.Decisions, d)
		tr.Skip(bundle, d.Source, d.Destination, d.Why)
	}
	return p, state
}

// The largest record that a cycle can have, with a plan without budgets over thousands of bundles that waits for
// review, is one that brokers take. What the record has no room for is refused by name, and
// what is left is carried out and no more.
func TestTheLargestRecordIsTaken(t *testing.T) {
	for _, review := range []bool{true, false} {
		w, now := newCrowd(6000), time.Unix(1_700_000_000, 0)
		o := engine.Options{Mode: engine.Govern, Manager: everything{of: w, state: 100}, Strategy: "everything",
			Review: review}
		if review {
			o.Manager = everything{of: w, state: 500 << 10}
		}
		look, err := w.Look(t.Context(), now)
		if err != nil {
			t.Fatal(err)
		}
		out := engine.New(o).Step(now, engine.Looked{Began: now, Look: look})
		cy := out.Planned[0]
		run, late := len(cy.Verdict.Run), 0
		for _, r := range cy.Verdict.Refused {
			if r.Why.Code == engine.CycleFull.ID {
				late++
			}
		}
		if run < 300 || run > 1000 || run+late != len(w.bundles) {
			t.Errorf("of %d decisions %d run, and %d wait for the next cycle", len(w.bundles), run, late)
		}
		largest := 0
		for _, r := range out.Store {
			b, err := json.Marshal(r)
			if err != nil {
				t.Fatal(err)
			}
			largest = max(largest, len(b))
		}
		t.Logf("review %t: %d decisions run, the largest of %d records has %d bytes", review, run, len(out.Store), largest)
		if largest >= brokerLimit {
			t.Errorf("review %t: a record has %d bytes, brokers take %d", review, largest, brokerLimit)
		}
		st := out.Store[0].State
		if review && (len(st.Review.Decisions) != run || len(st.Queue)+len(out.Begin) > 0) ||
			!review && len(st.Queue) != run {
			t.Errorf("review %t: the record has not the %d decisions that run", review, run)
		}
	}
}

// A command that would make its answer too large is not read.
func TestLargeCommandsAreNotRead(t *testing.T) {
	k := engine.NewCommand(engine.CommandPause, "anna@desk", time.UnixMilli(1), time.Second)
	for reason, ok := range map[int]bool{100: true, 10_000: true, 600_000: false, 5 << 20: false} {
		k.Reason = strings.Repeat("x", reason)
		b, err := json.Marshal(k)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := engine.DecodeCommand(b); (err == nil) != ok {
			t.Errorf("a reason of %d bytes: %v", reason, err)
		}
	}
}

// TestOrdersAloneDoNotFillTheLog has operators move bundles where no strategy plans: what the next strategy would be
// told of them stands in every record, which must not grow until brokers refuse it.
func TestOrdersAloneDoNotFillTheLog(t *testing.T) {
	look := shopOf(names)
	e := engine.New(engine.Options{Instance: "p", Mode: engine.Govern, Lease: time.Minute})
	e.Step(t0, engine.Elected{Epoch: 1, Seq: 1, Replay: engine.NewReplay(guard.Limits{})})
	order := engine.NewCommand(engine.CommandMove, "anna", t0, time.Minute)
	var err error
	if order.Args, err = json.Marshal(engine.MoveArgs{Decisions: []plan.Decision{transfer(names[0], a, b)}}); err != nil {
		t.Fatal(err)
	}
	told := 0
	for i := range 1100 {
		now := t0.Add(time.Duration(i) * time.Second)
		e.Step(now, engine.Asked{Command: order, Received: now})
		out := e.Step(now, engine.Looked{Began: now, Look: look})
		if len(out.Begin) != 1 {
			t.Fatalf("order %d began %d moves, want 1", i, len(out.Begin))
		}
		for _, r := range out.Store {
			if r.State != nil {
				told = len(r.State.Moved)
			}
		}
		done := engine.Outcome{Decision: out.Begin[0].Decision, Result: engine.Done, Owner: b}
		e.Step(now, engine.Ended{Key: out.Begin[0].Key, Outcome: done})
	}
	if told == 0 || told > 1000 {
		t.Errorf("after 1100 orders a record holds %d moves for the next strategy, want the newest 1000", told)
	}
}
