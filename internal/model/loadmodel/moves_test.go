package loadmodel_test

import (
	"math"
	"testing"

	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

func TestConstantMovesDoNotHideUsageForever(t *testing.T) {
	c := loadtest.New(8, 8, 8).Add("t/n", 0, 100, 1).Add("t/n", 1, 100, 1).Add("t/n", 2, 100, 1).
		Add("t/n", 0, 4, 1)
	var tracker loadmodel.Tracker
	utilization := map[int]float64{8: 0.5, 22: 0.8} // by minute: held at first, then as reported
	for minute := range 23 {
		if c.Now += 60_000; minute >= 5 {
			c.Bundles[3].Owner, c.Background[1] = loadtest.ID(minute%2), 240
		}
		snap := c.Snapshot()
		tracker.Observe(snap)
		got := loadmodel.Of(snap).Utilization(1)
		if want, ok := utilization[minute]; ok && math.Abs(got-want) > 0.01 {
			t.Errorf("minute %d: utilization is %.2f, want %.2f", minute, got, want)
		}
	}
}
