package engine_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
)

// Who splits when. The default never splits beside the cluster.
func TestWhoSplits(t *testing.T) {
	on, off := map[string]string{"loadBalancerAutoBundleSplitEnabled": "true"},
		map[string]string{"loadBalancerAutoBundleSplitEnabled": "False"}
	for _, tc := range []struct {
		name       string
		when       engine.Splitting
		extensible bool
		cluster    map[string]string
		splits     bool
		why        string
	}{
		{"auto, the cluster splits", engine.SplitAuto, false, on, false, "SPLITTING_LEFT_TO_CLUSTER"},
		{"auto, it does not", engine.SplitAuto, false, off, true, ""},
		{"auto, it does not say", engine.SplitAuto, false, map[string]string{}, false, "SPLITTING_LEFT_TO_CLUSTER"},
		{"auto, it has no load manager", engine.SplitAuto, false, map[string]string{"loadBalancerEnabled": "false"}, true,
			""},
		{"auto, it does not answer", engine.SplitAuto, false, nil, false, "SPLITTING_UNCLEAR"},
		{"auto on Extensible", engine.SplitAuto, true, off, false, ""},
		{"on, the cluster splits", engine.SplitOn, false, on, false, "SPLITTING_LEFT_TO_CLUSTER"},
		{"on, Extensible splits", engine.SplitOn, true, on, false, "SPLITTING_LEFT_TO_CLUSTER"},
		{"on, Extensible does not", engine.SplitOn, true, off, true, ""},
		{"off", engine.SplitOff, false, off, false, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			cut := plan.Decision{Action: plan.Split, Bundle: names[0], Source: a, Topics: 3}
			e := engine.New(engine.Options{Mode: engine.Advise, Manager: both{splits: []plan.Decision{cut}}, Split: tc.when,
				Reported: !tc.extensible})
			cy := e.Step(t0, engine.Looked{Began: t0, Look: shopOf(names), Config: tc.cluster}).Planned[0]
			if got := len(cy.Plan.Decisions) == 1; got != tc.splits {
				t.Errorf("it planned %+v, want splits: %t", cy.Plan.Decisions, tc.splits)
			}
			said := slices.DeleteFunc(codes(cy.LeftOut),
				func(code string) bool { return !strings.HasPrefix(code, "SPLITTING_") })
			if got := strings.Join(said, " "); got != tc.why {
				t.Errorf("it said %q, want %q", got, tc.why)
			}
		})
	}
}

// both is a load manager that moves and splits what is written down.
type both struct {
	script
	splits []plan.Decision
}

func (s both) Shed(snap *balance.Snapshot, state balance.State, rnd balance.Rand, trace *plan.Trace) (plan.Plan,
	balance.State) {
	p, next := s.script.Shed(snap, state, rnd, trace)
	p.Outcome = plan.Reason{Code: "Y", Text: "moved"}
	return p, next
}

func (s both) Split(_ *balance.Snapshot, state balance.State, _ *plan.Trace) (plan.Plan, balance.State) {
	return plan.Plan{Decisions: s.splits, Outcome: plan.Reason{Code: "X", Text: "hot"}}, state
}

// A bundle that is to be split and moved is split, and its move held back; the other splits follow the moves.
func TestSplitBeforeItsMove(t *testing.T) {
	cut := func(bundle string) plan.Decision {
		return plan.Decision{Action: plan.Split, Bundle: bundle, Source: a, Topics: 3}
	}
	planned := both{script{[][]plan.Decision{{transfer(names[0], a, b), transfer(names[1], a, c)}}},
		[]plan.Decision{cut(names[2]), cut(names[1])}}
	e := engine.New(engine.Options{Mode: engine.Advise, Manager: planned, Split: engine.SplitOn,
		Limits: guard.Limits{BundlesPerCycle: 3}})
	cy := e.Step(t0, engine.Looked{Began: t0, Look: shopOf(names),
		Config: map[string]string{"loadBalancerAutoBundleSplitEnabled": "false"}}).Planned[0]
	var run []string
	for _, d := range cy.Verdict.Run {
		run = append(run, string(d.Action)+" "+d.Bundle)
	}
	if diff := cmp.Diff([]string{"transfer " + names[0], "split " + names[1], "split " + names[2]}, run); diff != "" {
		t.Errorf("what runs (-want +got):\n%s", diff)
	}
	if ref := cy.Verdict.Refused; len(ref) != 1 || ref[0].Decision.Bundle != names[1] ||
		ref[0].Decision.Action != plan.Transfer || ref[0].Why.Code != guard.Twice.ID {
		t.Errorf("refused: %+v", ref)
	}
	if text := cy.Plan.Outcome.Text; text != "2 splits: hot; 2 moves: moved" {
		t.Errorf("the outcome is %q", text)
	}
}
