package replay

import (
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/hindsight"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

// On Extensible, three links were asked for 126%, 97% and 45% from 67s to 127s. The first two moves left 84%, 93% and
// 86%. Release 1.4.0 then took the catch-up of the first broker for demand, and overfilled both others.
func TestAReliefInANearlyFullClusterFillsNobody(t *testing.T) {
	const dir, first = "testdata/demand/nearly-full", 74
	check := func(second int64, snap *balance.Snapshot) {
		made, _ := (&hindsight.Strategy{Rules: hindsight.DefaultRules()}).Shed(snap, nil, nil)
		if second <= 91 && (len(made.Decisions) > 0) != (second == first) {
			t.Errorf("at %ds, %d bundles move", second, len(made.Decisions))
		}
		after := loadmodel.Of(snap).Apply(made.Decisions)
		for _, d := range made.Decisions {
			if u := after.Utilization(snap.BrokerIndex(d.Destination)); u > 0.95 {
				t.Errorf("at %ds, %s takes %s to %.2f", second, d.Bundle, d.Destination, u)
			}
		}
	}
	during(t, dir, first, 127, check)
	asRecorded := recordedSnapshots(t, dir) // with the demand that was too high
	for _, snap := range asRecorded {
		if second := (snap.Now - asRecorded[0].Now) / 1000; second >= first && second <= 127 {
			check(second, snap)
		}
	}
}
