package incidentlog

import (
	"fmt"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/outcome"
)

func TestEvidenceAboutTheBrokerCorrectsTheCause(t *testing.T) {
	r := newRig(t)
	r.run(5*time.Second, delayed(0, loadstate.CauseStorage))
	r.run(20*time.Second, delayed(0, loadstate.CauseLink),
		on(0, func(b *balance.Broker) { b.Delay.Evidence = loadstate.EvidenceQueue }))
	if x := r.expect("delay " + loadtest.ID(0) + "[] link 0-25 passed"); x.Shared {
		t.Error("it still counts as shared")
	}
}

func TestALossLastsUntilMostClientsAreBack(t *testing.T) {
	d := plan.Decision{Action: plan.Transfer, Bundle: "t/n/0x00000000_0xffffffff", Source: loadtest.ID(0), Topics: 20,
		Why: plan.Reason{Code: outcome.Reassigns.ID}}
	absent := func(topics int) condition {
		return func(o *Observation) {
			for i := range topics {
				o.Absent = append(o.Absent, engine.Absence{Bundle: d.Bundle, Absent: engine.Absent{Topic: fmt.Sprint(i)}})
			}
		}
	}
	r := newRig(t)
	r.run(5*time.Second, func(o *Observation) {
		o.Cycle.Plan.Advice = []plan.LeftOut{{Broker: d.Source, Why: plan.Reason{Code: outcome.Dead.ID}}}
	})
	r.run(5*time.Second, func(o *Observation) { o.InFlight = []plan.Decision{d} })
	r.tracker.Ended(&engine.Outcome{Decision: d, Result: engine.Done, Owner: loadtest.ID(1), Millis: 6000}, r.Now)
	r.run(40*time.Second, absent(15))
	r.run(time.Minute, absent(2))
	r.expect("lost " + d.Source + "[] stopped 0-50 relieved")
}
