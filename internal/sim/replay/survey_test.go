package replay

import (
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
)

func recorded(t *testing.T, length time.Duration, sample func(time.Duration) *recording.Sample) Result {
	return compare(t, synthesize(t, length, sample), Options{Strategy: scoreboard.NoBalancer()}).Recorded
}

// On Modular, a bundle without an owner is not in the sample.
func TestUnlistedBundlesOfARestartedBrokerAreNotCountedAsMoves(t *testing.T) {
	r := recorded(t, 4*time.Minute, func(at time.Duration) *recording.Sample {
		bundles, brokers := spread(2), 2
		if at >= 2*time.Minute {
			bundles = spread(1)
		} else if at >= time.Minute {
			bundles = slices.DeleteFunc(bundles, func(b recording.Bundle) bool { return b.Owner == brokerID(1) })
		}
		if at == time.Minute {
			brokers = 1
		}
		return sampleOf(at, brokers, bundles)
	})
	near(t, "topics moved", float64(r.TopicsMoved), 0)
}

func TestPauseBeforeABrokerLeavesKeepsEarlierMoves(t *testing.T) {
	r := recorded(t, 10*time.Minute, func(at time.Duration) *recording.Sample {
		bundles := spread(2)
		switch {
		case at >= 7*time.Minute:
			return sampleOf(at, 1, spread(1))
		case at > 3*time.Minute:
			return nil
		case at >= time.Minute:
			bundles[1].Owner = brokerID(0)
		}
		return sampleOf(at, 2, bundles)
	})
	near(t, "bundles moved", float64(r.BundlesMoved), 1)
}

// Broker 0 is at 90% for three minutes. In the last two, it has the third broker's traffic, but not yet its CPU.
func TestFailoverDoesNotChangeEarlierUtilization(t *testing.T) {
	r := recorded(t, 8*time.Minute, func(at time.Duration) *recording.Sample {
		bundles := []recording.Bundle{bundle(0, 0, 3000), bundle(1, 1, 3000), bundle(2, 2, 3000)}
		if at >= time.Minute && at < 4*time.Minute {
			bundles[0] = bundle(0, 0, 9000)
		}
		if at < 6*time.Minute {
			return sampleOf(at, 3, bundles)
		}
		bundles[2].Owner = brokerID(0)
		s := sampleOf(at, 2, bundles)
		s.Brokers[0].CPU = s.Brokers[1].CPU
		s.Brokers = append(s.Brokers, recording.Broker{ID: brokerID(3)}) // the replacement
		return s
	})
	if r.PeakUtilization < 0.89 || r.PeakUtilization > 0.91 {
		t.Errorf("peak utilization is %.3f, want 0.9", r.PeakUtilization)
	}
}
