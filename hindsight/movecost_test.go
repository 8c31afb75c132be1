package hindsight_test

import (
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
)

func TestExclusiveProducersMoveLast(t *testing.T) {
	for _, utilization := range []float64{0.3, 0.6} { // imbalanced, and overloaded
		shed := func(exclusive map[string]string) []plan.Decision {
			w, m := evenTown(3, 12), manager()
			for i := range 18 {
				w.owner[i] = 0
			}
			snap := w.at(utilization).look()
			//lint:ignore SA1019 it must keep working
			snap.Exclusive = exclusive
			p, _ := m.Shed(snap, m.NewState(), nil, nil)
			return p.Decisions
		}
		exclusive := map[string]string{}
		for _, d := range shed(nil) {
			if len(exclusive) < 4 {
				exclusive[d.Bundle] = "topic"
			}
		}
		others := shed(exclusive)
		for _, d := range others {
			if exclusive[d.Bundle] != "" {
				t.Errorf("at %v: %s moves although other bundles could", utilization, d.Bundle)
			}
		}
		for i := range 36 {
			exclusive[bundleName(i)] = "topic"
		}
		if all := shed(exclusive); len(others) == 0 || len(all) == 0 {
			t.Errorf("at %v: %d moves with some exclusive producers, %d with all", utilization, len(others), len(all))
		}
	}
}

func movesBundle(p plan.Plan, i int) bool {
	return slices.ContainsFunc(p.Decisions, func(d plan.Decision) bool { return d.Bundle == bundleName(i) })
}

// However much load a bundle has for its topics, a cost makes its neighbors move instead.
func TestNeighborsOfACostlyBundleMove(t *testing.T) {
	for _, kind := range []balance.CostKind{balance.CostAckHoles, balance.CostNonPersistent, balance.CostTransactions,
		balance.CostExclusiveProducer, balance.CostSlowLoad} {
		for _, utilization := range []float64{0.3, 0.62} {
			w, m := evenTown(3, 12), manager()
			for i := range 12 {
				w.owner[i], w.topics[i] = 0, 40
			}
			w.bytes[0], w.topics[0] = 3*w.bytes[0], 1
			snap := w.at(utilization).look()
			if p, _ := m.Shed(snap, m.NewState(), nil, nil); !movesBundle(p, 0) {
				t.Fatalf("at %v: the bundle stays even without a cost: %+v", utilization, p)
			}
			var trace plan.Trace
			p, _ := m.Shed(snap.WithCosts(balance.MoveCost{Kind: kind, Scope: bundleName(0)}), m.NewState(), nil, &trace)
			named := slices.ContainsFunc(trace.Entries, func(l plan.LeftOut) bool {
				return l.Bundle == bundleName(0) && l.Why.Code == "COSTLY_BUNDLE_STAYS"
			})
			if w.carryOut(p); movesBundle(p, 0) || !named || w.most() > 1.15 {
				t.Errorf("%s at %v: moves %v, named %v, imbalance %.2f", kind, utilization, movesBundle(p, 0), named, w.most())
			}
		}
	}
}

func TestBundlesThatWereSlowTwiceMoveOnlyToEndAnOverload(t *testing.T) {
	for _, tc := range []struct {
		utilization float64
		slowOn      []string
		moves       bool
	}{{0.3, []string{"a"}, true}, {0.3, []string{"a", "b"}, false}, {0.5, []string{"a", "b"}, false},
		{0.6, []string{"a", "b"}, true}} {
		w, m := evenTown(3, 12), manager()
		for i := range 12 {
			w.owner[i] = 0 // 20 of 36 bundles
		}
		snap := w.at(tc.utilization).look()
		for i := range 36 {
			for _, broker := range tc.slowOn {
				snap = snap.WithCosts(balance.MoveCost{Kind: balance.CostSlowLoad, Scope: bundleName(i), Broker: broker})
			}
		}
		p, _ := m.Shed(snap, m.NewState(), nil, nil)
		w.carryOut(p)
		if len(p.Decisions) > 0 != tc.moves || w.most()*tc.utilization > 0.85 || len(tc.slowOn) > 1 && w.most() < 1.2 {
			t.Errorf("%+v: %d moves leave an imbalance of %.2f", tc, len(p.Decisions), w.most())
		}
	}
}
