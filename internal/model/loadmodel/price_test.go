package loadmodel_test

import (
	"math"
	"testing"

	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

// Each broker uses 8% of a core without any traffic, and 4% more for each MB/s.
func TestABrokersFixedCPUDoesNotMoveWithItsBundles(t *testing.T) {
	c := loadtest.New(1, 1, 1).Add("t/n", 0, 5, 1).Add("t/n", 0, 5, 1).Add("t/n", 1, 10, 1).Add("t/n", 2, 1, 1)
	c.Background = []float64{8, 8, 8}
	var tracker loadmodel.Tracker
	var m *loadmodel.Model
	for range 48 {
		c.Now += 5000
		snap := c.Snapshot()
		tracker.Observe(snap)
		m = loadmodel.Of(snap)
	}
	m.Move(0, 2)
	if from, to := m.Utilization(0), m.Utilization(2); math.Abs(from-0.28) > 0.005 || math.Abs(to-0.32) > 0.005 {
		t.Errorf("the brokers are predicted at %.3f and %.3f, want 0.28 and 0.32", from, to)
	}
}
