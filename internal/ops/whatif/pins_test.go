package whatif_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/hindsight"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/sizing"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/ops/whatif"
)

func TestPinnedBundlesStayInPlace(t *testing.T) {
	c := loadtest.New(8, 8, 8)
	for broker, bundles := range []int{18, 8, 8} {
		for range bundles {
			c.Add("t/n", broker, 10, 4)
		}
	}
	project := func(snap *balance.Snapshot) whatif.Projection {
		m := hindsight.New(manager(), hindsight.DefaultRules())
		return whatif.Of(snap, whatif.Scenario{Add: 1, Goal: goal}, m, 0.85, 3, rnd())
	}
	if p := project(c.Snapshot()); len(p.Plan.Decisions) == 0 || p.Recommended.Brokers <= 3 {
		t.Fatalf("without transactions: %d moves and %d brokers, want a scale-out", len(p.Plan.Decisions),
			p.Recommended.Brokers)
	}
	search := func(_ context.Context, snap *balance.Snapshot, moves []plan.Decision) (*balance.Snapshot, bool,
		[]plan.LeftOut) {
		return snap.WithCosts(balance.MoveCost{Kind: balance.CostTransactions, Scope: "t/n"}), len(moves) > 0, nil
	}
	p, _ := whatif.WithPins(t.Context(), c.Snapshot(), advise.Protection{Detected: true}, search, project)
	if len(p.Plan.Decisions) > 0 || p.Rebalanced <= 0.85 || p.Splits != nil || len(p.Pinned) != 1 {
		t.Errorf("%d moves leave %v, splits %v, pinned %v: want the overload to stay", len(p.Plan.Decisions),
			p.Rebalanced, p.Splits, p.Pinned)
	}
	if r := p.Recommended; r.Brokers != 3 || r.Why.Code != sizing.Pinned.ID {
		t.Errorf("recommends %d brokers: %s; want 3, because a fourth would stay empty", r.Brokers, r.Why)
	}
}

func TestANamespaceThatCannotLoadStaysInPlace(t *testing.T) {
	c := loadtest.New(8, 8)
	for range 9 {
		c.Add("t/broken", 0, 10, 4)
		c.Add("t/sound", 0, 10, 4)
	}
	snap := c.Snapshot()
	orders := engine.State{Namespaces: map[string]engine.Namespace{
		"t/broken": {Unloadable: engine.Fault{Bundle: "t/broken/0x00000000_0xffffffff", At: snap.Now, Times: 1}}}}
	snap = inspect.AsLeader(&cluster.Look{Snapshot: snap}, orders).Snapshot
	snap = engine.Pinned(snap, advise.Protection{Detected: true})
	p := whatif.Of(snap, whatif.Scenario{Add: 1, Goal: goal}, hindsight.New(manager(), hindsight.DefaultRules()), 0.85, 3,
		rnd())
	broken := func(d plan.Decision) bool { return strings.HasPrefix(d.Bundle, "t/broken/") }
	if len(p.Plan.Decisions) == 0 || slices.ContainsFunc(p.Plan.Decisions, broken) {
		t.Errorf("got %+v, want only moves of t/sound", p.Plan.Decisions)
	}
}
