package replay

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
)

func TestSpreadAverage(t *testing.T) {
	x := math.NaN()
	for name, tc := range map[string]struct {
		average, before, after float64
		rates, want            []float64
	}{
		"rise":               {20, 10, 50, []float64{x, x, x, x}, []float64{10, 10, 10, 50}},
		"fall within frame":  {25, 50, 10, []float64{x, x, x, x}, []float64{50, 30, 10, 10}},
		"peak of any length": {30, 10, 10, []float64{x, x, x, x}, []float64{30, 30, 30, 30}},
		"drift":              {50, 45, 55, []float64{x, x, x, x}, []float64{50, 50, 50, 50}},
		"from idle":          {10, 0, 20, []float64{x, x, x, x}, []float64{0, 0, 20, 20}},
		"sampled peak":       {30, 10, 10, []float64{x, 50, x, x}, []float64{10, 50, 50, 10}},
		"sampled late":       {40, 10, 50, []float64{x, x, 50, x}, []float64{10, 50, 50, 50}},
		"samples disagree":   {10, 10, 10, []float64{x, 90, 90, x}, []float64{10, 90, 90, 10}},
	} {
		got := spreadAverage(tc.average, tc.before, tc.after, tc.rates)
		if !slices.EqualFunc(got, tc.want, func(a, b float64) bool { return math.Abs(a-b) < 1e-9 }) {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}

// A broker is at 96% for three minutes, which fill two of its statistics periods and half of two others.
func TestSurgeThatBeginsWithinAPeriodCountsWhole(t *testing.T) {
	c := compare(t, synthesize(t, 9*time.Minute, func(at time.Duration) *recording.Sample {
		bundles := spread(3)
		for i := 0; i < len(bundles); i += 3 {
			bundles[i] = bundle(i, 0, []float64{750, 750, 750, 1575, 2400, 2400, 1575, 750, 750, 750}[at/time.Minute])
		}
		return sampleOf(at, 3, bundles)
	}), Options{Strategy: scoreboard.NoBalancer()})
	near(t, "reported overload", c.ReportedOverloadMinutes, 2)
	near(t, "recorded overload", c.Recorded.MomentaryOverloadMinutes, 3)
	near(t, "simulated overload", c.Simulated.MomentaryOverloadMinutes, 3)
}
