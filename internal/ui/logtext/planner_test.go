package logtext

import (
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
)

func TestExplainCreditsDrainMovesToTheDrain(t *testing.T) {
	const bundle = "t/n/0x00000000_0xffffffff"
	for code, want := range map[string]string{drain.Leaves.ID: "a drain planned", "RELIEVES": "Ballast planned"} {
		p := &plan.Plan{Strategy: "Hindsight", Decisions: []plan.Decision{{Bundle: bundle, Why: plan.Reason{Code: code}}}}
		if code == drain.Leaves.ID {
			p.Decisions[0].PulsarReason = plan.Admin
		}
		got := Explain([]engine.Record{{Kind: engine.KindPlan, Cycle: 1, Plan: p}}, Filter{Bundle: bundle})
		if !strings.Contains(strings.Join(got, "\n"), want) {
			t.Errorf("%s: got %q, want %q", code, got, want)
		}
	}
}

func TestExplainKeepsTheReasonAfterThePlanExpires(t *testing.T) {
	d := plan.Decision{Bundle: "t/n/0x00000000_0xffffffff", Why: plan.Reason{Code: "X", Text: "b1 was overloaded"}}
	r := engine.Record{Kind: engine.KindOutcome, Cycle: 7, Outcome: &engine.Outcome{Decision: d, Result: engine.Done}}
	if got := Explain([]engine.Record{r}, Filter{Bundle: d.Bundle}); !strings.Contains(got[1], d.Why.Text) {
		t.Errorf("got %q, want the reason %q", got, d.Why.Text)
	}
}
