package replay

import (
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/recording"
)

// statsPhases finds when in each period a broker updates its statistics. Recorded rates are already averages over that
// period. A simulated broker with another phase would average them again and turn each step into a ramp, which a
// strategy takes for a trend.
type statsPhases struct {
	period  time.Duration // a multiple of fineStep
	brokers map[string]*trafficChanges
}

type trafficChanges struct {
	bytes  float64   // per second, as last reported
	byStep []float64 // the sum of its changes in each fineStep of the period
}

func newStatsPhases(periodSeconds int64) statsPhases {
	period := min(max(time.Duration(periodSeconds)*time.Second, fineStep), warmUp)
	return statsPhases{period: period.Truncate(fineStep), brokers: map[string]*trafficChanges{}}
}

// add takes in the reports of a sample at so long after the start of its segment.
func (p statsPhases) add(brokers []recording.Broker, elapsed time.Duration) {
	for i := range brokers {
		b := &brokers[i]
		switch c, bytes := p.brokers[b.ID], b.Traffic.Bytes(); {
		case !b.Reporting:
		case c == nil:
			p.brokers[b.ID] = &trafficChanges{bytes, make([]float64, p.period/fineStep)}
		default:
			c.byStep[elapsed%p.period/fineStep] += math.Abs(bytes - c.bytes)
			c.bytes = bytes
		}
	}
}

// of returns the time of one of a broker's updates, counted from the start of the warm-up, or 0 if it is unknown.
func (p statsPhases) of(id string, step time.Duration) time.Duration {
	if step == coarseStep { // all traffic changes at the steps, and the report must arrive before that step's cycle
		return warmUp - fineStep
	}
	if c := p.brokers[id]; c != nil {
		return warmUp + time.Duration(slices.Index(c.byStep, slices.Max(c.byStep)))*fineStep
	}
	return 0
}
