package hindsight_test

import (
	"testing"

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
