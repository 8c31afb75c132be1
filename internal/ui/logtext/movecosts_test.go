package logtext_test

import (
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ui/logtext"
)

func TestExplainShowsMoveCosts(t *testing.T) {
	const bundle = "t/n/0x00000000_0xffffffff"
	holes := balance.MoveCost{Kind: balance.CostAckHoles, Scope: bundle, Topic: "persistent://t/n/jobs", Client: "retry",
		Count: 250000, Limit: 10000}
	account, _ := balance.MoveCosts(nil).With(holes)
	d := plan.Decision{Action: plan.Transfer, Bundle: bundle, Source: "a", Destination: "b",
		Warnings: []plan.Reason{holes.Reason()}}
	records := []engine.Record{
		{Kind: engine.KindPlan, Cycle: 1, Plan: &plan.Plan{Decisions: []plan.Decision{d}},
			State: &engine.State{Costs: account}},
		{Kind: engine.KindOutcome, Cycle: 1, Outcome: &engine.Outcome{Decision: d, Result: engine.Failed,
			Loads: []engine.Load{{Broker: "b", Millis: 60_000}, {Broker: "a", Millis: 45_200}}}},
	}
	const named = "subscription retry of persistent://t/n/jobs has 250000 acknowledgment holes"
	for f, wants := range map[*logtext.Filter][]string{
		{Bundle: bundle}: {"Cost of a move: " + named, "Cost of a move: its topics were unavailable for 45s while a loaded",
			"SLOW_BUNDLE_STAYS", "Warning: " + named},
		{Cycle: 1}: {"Warning: " + named, "loading on b for 60s"},
	} {
		got := strings.Join(logtext.Explain(records, *f), "\n")
		for _, want := range wants {
			if !strings.Contains(got, want) {
				t.Errorf("want %q in:\n%s", want, got)
			}
		}
	}
}
