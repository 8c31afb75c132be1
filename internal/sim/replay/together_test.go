package replay

import (
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/recording"
)

// doubling has four brokers at 45%. The traffic of the first ones doubles for five minutes, and each reports that 15s
// after the one before.
func doubling(brokers int) func(time.Duration) *recording.Sample {
	return func(at time.Duration) *recording.Sample {
		var bundles []recording.Bundle
		for i := range 24 {
			owner, rate := i%4, 750.0
			since := at - 4*time.Minute - time.Duration(owner)*15*time.Second
			if owner < brokers && since >= 0 && since < 5*time.Minute {
				rate *= 2
			}
			bundles = append(bundles, bundle(i, owner, rate))
		}
		return sampleOf(at, 4, bundles)
	}
}

func TestStaggeredReportsOfOneChangeMoveNothing(t *testing.T) {
	s := compare(t, synthesize(t, 14*time.Minute, doubling(4)), Options{}).Simulated
	if s.TopicsMoved > 0 {
		t.Errorf("%d topics moved in a cluster that was always balanced", s.TopicsMoved)
	}
	near(t, "peak", s.PeakUtilization, 0.9)
}

func TestTheSameChangeOnOneBrokerIsRelieved(t *testing.T) {
	s := compare(t, synthesize(t, 14*time.Minute, doubling(1)), Options{}).Simulated
	if s.TopicsMoved == 0 || s.MomentaryOverloadMinutes > 1 {
		t.Errorf("%d topics moved, and %.1f minutes of overload remain", s.TopicsMoved, s.MomentaryOverloadMinutes)
	}
}
