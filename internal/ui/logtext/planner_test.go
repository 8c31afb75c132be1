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
	for code, want := range map[string]string{drain.Leaves.ID: "a drain planned", "RELIEVES": "Hindsight planned"} {
		p := &plan.Plan{Strategy: "Hindsight", Decisions: []plan.Decision{{Bundle: bundle, Why: plan.Reason{Code: code}}}}
		got := Explain([]engine.Record{{Kind: engine.KindPlan, Cycle: 1, Plan: p}}, Filter{Bundle: bundle})
		if !strings.Contains(strings.Join(got, "\n"), want) {
			t.Errorf("%s: got %q, want %q", code, got, want)
		}
	}
}
