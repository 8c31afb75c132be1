package dashboard

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/control/guard"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/topics/event"
)

// changing is a standby's engine whose view of the cluster can be replaced. A nil view is an error.
type changing struct {
	other
	view atomic.Pointer[balance.Snapshot]
}

func (c *changing) Look(context.Context) (*balance.Snapshot, error) {
	view := c.view.Load()
	if view == nil {
		return nil, errors.New("connection refused")
	}
	snap := *view
	snap.Now = time.Now().UnixMilli()
	return &snap, nil
}

func TestStandbyStaysCurrentBetweenRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &changing{other: other{kept: kept{read: make(chan struct{})}, told: make(chan struct{})}}
		unreported := snapshot()
		unreported.Brokers[0].Load, unreported.Brokers[0].Stale = nil, plan.Reason{Code: "X", Text: "no report yet"}
		e.view.Store(unreported)
		// The only record is an old heartbeat.
		record := engine.Record{Kind: engine.KindPlan, Mode: engine.Govern, Instance: "leader", Epoch: 3, Cycle: 8,
			At: time.Now().Add(-3 * time.Minute).UnixMilli()}
		e.records = []engine.Record{record}
		h := NewHub(About{Mode: engine.Govern, Instance: "standby", Interval: 5 * time.Second})
		go func() { _ = h.Run(t.Context(), e) }()
		expect := func(state string) {
			t.Helper()
			time.Sleep(7 * time.Second)
			if now, _ := h.Latest(); now.State != state || now.Leader != "leader" || now.At != record.At {
				t.Errorf("want state %s, got %+v", state, now)
			}
		}
		expect("waiting")
		e.view.Store(snapshot())
		expect("uneven")
		balanced := snapshot().WithOwners(map[string]string{move().Bundle: move().Destination})
		for i := range balanced.Brokers { // both have reported since the move
			balanced.Brokers[i].Load = &event.BrokerLoadData{MsgThroughputIn: 8e6, MsgThroughputOut: 12e6}
		}
		e.view.Store(balanced)
		expect("even")
		if age := time.Now().UnixMilli() - observedAt(h.Last()); age > 6000 {
			t.Errorf("the observation is %d ms old", age)
		}
		e.view.Store(nil)
		expect("blind")
		e.view.Store(balanced)
		expect("even")
		record.Blind = []plan.Reason{{Code: "BLIND_BROKER", Text: "totals differ"}}
		h.log.add(record)
		expect("blind")
	})
}

func TestHeartbeatKeepsBlockedMoves(t *testing.T) {
	blocked := guard.Refusal{Decision: move(), Why: plan.Reason{Code: "GUARD_COOL_DOWN"}}
	cy := lastCycle([]engine.Record{
		{Kind: engine.KindPlan, Cycle: 1, Verdict: &guard.Verdict{Refused: []guard.Refusal{blocked}}},
		{Kind: engine.KindPlan, Cycle: 13, Unchanged: true, RefusedMore: 1},
	}, "")
	if cy.N != 13 || len(cy.Plan.Decisions) != 1 || len(cy.Verdict.Refused) != 1 {
		t.Errorf("got %+v, want cycle 13 with one blocked move", cy)
	}
}

func TestACommandShowsTheDelayThatTheLeaderLogged(t *testing.T) {
	snap, at := snapshot(), time.Now().UnixMilli()
	id := snap.Brokers[0].ID
	why := delay.Delayed.Because(plan.S("broker", id), plan.N("wait", 4200), plan.S("relief", "it lacks CPU"))
	records := []engine.Record{{Kind: engine.KindPlan, Mode: engine.Govern, Instance: "leader", Epoch: 1, At: at,
		Plan: &plan.Plan{Advice: []plan.LeftOut{{Broker: id, Why: why}}}}}
	for _, led := range []bool{true, false} { // the log does not tell that its writer was killed
		found := Survey{Records: records, Own: &engine.Cycle{At: at, Snapshot: snap}, Led: led}
		now, _ := Once(About{Mode: engine.Advise}, found).Latest()
		if (now.Leader == "leader") != led || (len(now.Delayed) == 1 && now.Delayed[0].Wait == 4200) != led {
			t.Errorf("led %t: leader %q, delayed %+v", led, now.Leader, now.Delayed)
		}
	}
}
