package logtext

import (
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
)

func TestDecisionsThatAreBlockedAlikeShareALine(t *testing.T) {
	r := engine.Record{Kind: engine.KindPlan, Cycle: 1, Plan: &plan.Plan{}, Verdict: &guard.Verdict{}}
	for i, code := range []string{"PAUSED", "PAUSED", "COOLING"} {
		d := plan.Decision{Action: plan.Transfer, Bundle: "t/n/" + "abc"[i:i+1], Source: "a:8080", Destination: "b:8080"}
		r.Plan.Decisions = append(r.Plan.Decisions, d)
		r.Verdict.Refused = append(r.Verdict.Refused, guard.Refusal{Decision: d, Why: plan.Reason{Code: code}})
	}
	story := strings.Join(Explain([]engine.Record{r}, Filter{Broker: "a:8080"}), "\n")
	if strings.Count(story, "PAUSED") != 1 || !strings.Contains(story, "these 2 decisions were blocked: PAUSED") ||
		!strings.HasSuffix(story, "Cycle 1: blocked: COOLING.") {
		t.Error(story)
	}
}
