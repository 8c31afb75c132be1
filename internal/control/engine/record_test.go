package engine_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
)

// chatty passes over a bundle many times.
type chatty struct {
	script
	times int
}

func (s chatty) Shed(snap *balance.Snapshot, state balance.State, rnd balance.Rand, tr *plan.Trace) (plan.Plan,
	balance.State) {
	for range s.times {
		tr.Skip("public/ns/0x00000000_0xffffffff", a, b, plan.Reason{Code: "X"})
	}
	return s.script.Shed(snap, state, rnd, tr)
}

func TestPlanRecordsStaySmall(t *testing.T) {
	for _, times := range []int{400, 1000, 1500} {
		e := engine.New(engine.Options{Mode: engine.Advise, Manager: chatty{times: times}})
		out := e.Step(t0, engine.Looked{Began: t0, Look: shopOf(names)})
		cy, r := out.Planned[0], out.Store[0]
		kept := len(r.LeftOut)
		if len(cy.LeftOut) != times || kept+r.LeftOutMore != times || kept < 400 || kept > 1000 ||
			kept < times && r.LeftOutMore == 0 {
			t.Errorf("%d left out: %d in the cycle, %d in the record and %d more", times, len(cy.LeftOut), kept, r.LeftOutMore)
		}
	}
}
