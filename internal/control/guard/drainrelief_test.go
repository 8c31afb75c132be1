package guard_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

func TestDrainShareYieldsToOverloadUnderAnyStrategy(t *testing.T) {
	for mb, want := range map[float64]int{100: 0, 160: 1} {
		snap := loadtest.New(8, 8, 8).Add("t/n", 0, 20, 10).Add("t/n", 0, mb, 10).Add("t/n", 1, 20, 80).Snapshot()
		move := plan.Decision{Action: plan.Transfer, Bundle: snap.Bundles[0].Name, Source: loadtest.ID(0),
			Destination: loadtest.ID(1), Topics: 10}
		v := guard.Check(snap, []plan.Decision{move}, nil, guard.Drain(guard.State{}, loadtest.ID(2), snap.Now),
			guard.Limits{DrainPoints: 0.05})
		if len(v.Run) != want || want == 0 && v.Refused[0].Why.Code != guard.DrainShare.ID {
			t.Errorf("%v MB/s: %+v", mb, v)
		}
	}
}
