package drain_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/topics/event"
)

func TestCostlyBundlesLeaveLast(t *testing.T) {
	heavy := bundle("t/n", 1, "a:1", event.Owned, 300)
	snap := (&balance.Snapshot{Brokers: brokers("a:1", "b:1"), Bundles: []balance.Bundle{heavy,
		bundle("t/n", 2, "a:1", event.Owned, 200), bundle("t/n", 3, "a:1", event.Owned, 100)}}).Index()
	snap = snap.WithCosts(balance.MoveCost{Kind: balance.CostAckHoles, Scope: heavy.Name})
	if ds := drain.Of(drain.Input{Snapshot: snap, Broker: "a:1"}).Decisions; len(ds) != 3 || ds[2].Bundle != heavy.Name {
		t.Errorf("order: %v", pairs(ds))
	}
}
