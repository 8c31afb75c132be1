package engine

import (
	"encoding/json"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/topics/event"
)

// A command sees the load of the leader's last record, be that a checkpoint or a heartbeat, and not for long after it.
func TestTheLogRelaysLoadReports(t *testing.T) {
	c := loadtest.New(8, 8).Add("t/n", 0, 50, 3)
	e, log := New(Options{Mode: Advise, Interval: 5 * time.Second, Heartbeat: Heartbeat}), NewReplay(guard.Limits{})
	e.epoch = 1
	for n := range 2 {
		c.Add("t/n", 0, 7, 1).Now += Heartbeat.Milliseconds()
		snap := c.Snapshot()
		e.now = time.UnixMilli(c.Now)
		e.record(&Cycle{Snapshot: snap, At: c.Now})
		r := e.out.Store[len(e.out.Store)-1]
		payload, err := json.Marshal(r)
		if heartbeat := n > 0; err != nil || (r.State == nil) != heartbeat || (r.Reports != nil) != heartbeat {
			t.Fatalf("record %d is %s: %v", n, payload, err)
		}
		log.Apply(r.Key(), payload)
		reports := log.State.Orders(c.Now + Heartbeat.Milliseconds()).Reports
		if len(reports) != 2 || reports[0].Heard != c.Now {
			t.Fatalf("record %d relays %+v", n, reports)
		}
		if diff := cmp.Diff(*snap.Brokers[0].Load, reports[0].Load(), cmpopts.EquateApprox(1e-6, 0),
			cmpopts.IgnoreFields(event.BrokerLoadData{}, "UpdatedAt", "ReportedAt")); diff != "" {
			t.Errorf("record %d:\n%s", n, diff)
		}
	}
	if reports := log.State.Orders(c.Now + 2*Heartbeat.Milliseconds()).Reports; reports != nil {
		t.Errorf("the reports of a leader that is gone are used: %+v", reports)
	}
}

func TestRelayedReportsAreBoundedAndUsable(t *testing.T) {
	snap := loadtest.New(slices.Repeat([]float64{8}, 1000)...).Snapshot()
	snap.Brokers[0].Load.CPU.Usage = math.NaN()
	snap.Brokers[1].Load.MsgRateIn = math.MaxFloat64
	snap.Brokers[2].Stale = plan.Reason{Code: "X"}
	snap.Brokers[3].Local = new(event.LocalBrokerData)
	snap.Brokers[4].Load = nil
	reports := reportsOf(snap)
	if _, err := json.Marshal(reports); err != nil || len(reports) != maxReports || reports[0].Broker != loadtest.ID(5) {
		t.Errorf("%d reports from %s on: %v", len(reports), reports[0].Broker, err)
	}
}

// Without a leader, ballast move records only its own plan. That must not make the last leader's reports look recent.
func TestAManualMoveDoesNotReviveOldReports(t *testing.T) {
	c := loadtest.New(8, 8).Add("t/n", 0, 50, 3)
	e, log := New(Options{Mode: Advise, Interval: 5 * time.Second, Heartbeat: Heartbeat}), NewReplay(guard.Limits{})
	e.epoch = 1
	for _, strategy := range []string{"any", OperatorStrategy} {
		c.Now += (20 * time.Minute).Milliseconds()
		e.now = time.UnixMilli(c.Now)
		e.record(&Cycle{Snapshot: c.Snapshot(), At: c.Now, Plan: plan.Plan{Strategy: strategy}})
		r := e.out.Store[len(e.out.Store)-1]
		payload, err := json.Marshal(r)
		if err != nil {
			t.Fatal(err)
		}
		log.Apply(r.Key(), payload)
	}
	for _, r := range log.State.Orders(c.Now).Reports {
		if age := time.Duration(c.Now-r.Heard) * time.Millisecond; age > reportsLife {
			t.Errorf("commands use a report of %s that is %v old", r.Broker, age)
		}
	}
}
