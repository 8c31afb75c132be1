package engine_test

import (
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/splitplan"
)

// stuckStrategy never finds a move.
type stuckStrategy struct{ script }

func (stuckStrategy) Shed(_ *balance.Snapshot, st balance.State, _ balance.Rand, _ *plan.Trace) (plan.Plan,
	balance.State) {
	return plan.Plan{Outcome: plan.Reason{Code: "NO_MOVE_HELPS"}}, st
}

// oneBundle observes two brokers and a single bundle of two equal topics.
func oneBundle(at time.Time, autoSplit string) engine.Looked {
	brokers := loadtest.New(8, 8).Add("t/n", 0, 100, 2)
	brokers.Now = at.UnixMilli()
	x := brokers.Bundles[0]
	return engine.Looked{Began: at, Look: &cluster.Look{Snapshot: brokers.Snapshot()},
		Config: map[string]string{"loadBalancerAutoBundleSplitEnabled": autoSplit, "loadBalancerSheddingEnabled": "false"},
		Topics: &splitplan.Topics{Bundles: map[string][]string{"t/n": {x.Name}}, Loads: map[string][]cluster.TopicLoad{
			x.Owner: {{Namespace: "t/n", Hash: 10, Stats: x.Stats}, {Namespace: "t/n", Hash: 90, Stats: x.Stats}}}}}
}

func TestSplitsForBalanceNeedConsent(t *testing.T) {
	for _, tc := range []struct {
		setting   engine.Splitting
		autoSplit string
		want      bool
	}{
		{engine.SplitBalance, "true", true},
		{engine.SplitBalance, "false", false},
		{engine.SplitOn, "false", true},
		{engine.SplitOff, "true", false},
	} {
		o, x := engine.Options{Mode: engine.Advise, Manager: stuckStrategy{}, Split: tc.setting}, oneBundle(t0, tc.autoSplit)
		cy, _ := engine.Preview(o, x, engine.State{})
		if (len(cy.Verdict.Run) == 1) != tc.want || slices.Contains(codes(cy.LeftOut), "SPLIT_NOT_ALLOWED") == tc.want {
			t.Errorf("%+v: runs %+v, left out %v", tc, cy.Verdict.Run, codes(cy.LeftOut))
		}
		x.Topics = nil
		if cy, _ = engine.Preview(o, x, engine.State{}); (len(cy.TopicsWanted.Brokers) > 0) != tc.want {
			t.Errorf("%+v: asks for %+v", tc, cy.TopicsWanted)
		}
	}
}

func TestSplitForBalanceWaitsForReview(t *testing.T) {
	for _, review := range []bool{false, true} {
		e := engine.New(engine.Options{Mode: engine.Govern, Manager: stuckStrategy{}, Split: engine.SplitBalance,
			Review: review})
		e.Step(t0, oneBundle(t0, "true"))
		later := t0.Add(time.Minute)
		out := e.Step(later, oneBundle(later, "true"))
		if cy := out.Planned[0]; len(cy.Plan.Decisions) != 1 || (cy.Review != nil) != review ||
			(len(out.Begin) == 0) != review {
			t.Errorf("review %t: planned %+v, began %+v", review, cy.Plan.Decisions, out.Begin)
		}
	}
}
