package replay

import (
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/sim/recording"
)

// phases finds when in each period a broker updates its statistics, and when it measures its host. Recorded values are
// already averages over those periods. A simulated broker with other phases would average them again and turn each step
// into a ramp, which a strategy takes for a trend.
type phases struct {
	stats, host updates
	delay       time.Duration // from an update until the recording shows it; a multiple of fineStep
}

// updates follows a value that every broker updates periodically.
type updates struct {
	period  time.Duration // a multiple of fineStep
	brokers map[string]*changes
}

type changes struct {
	value  float64   // as last reported
	byStep []float64 // the sum of its changes in each fineStep of the period
}

// newPhases takes whether load reports are polled, which delays them further.
func newPhases(set *settings.Settings, polled bool) phases {
	every := func(period time.Duration) updates {
		return updates{min(max(period, fineStep), warmUp).Truncate(fineStep), map[string]*changes{}}
	}
	p := phases{stats: every(time.Duration(set.StatsUpdateFrequencyInSecs) * time.Second),
		host: every(time.Duration(set.LoadBalancerHostUsageCheckIntervalMinutes) * time.Minute), delay: fineStep}
	if polled && p.stats.period >= time.Minute {
		p.delay = 2 * fineStep
	}
	return p
}

// add takes in the reports of a sample at so long after the start of its segment.
func (p phases) add(brokers []recording.Broker, elapsed time.Duration) {
	for i := range brokers {
		if b := &brokers[i]; b.Reporting {
			p.stats.add(b.ID, b.Traffic.Bytes(), elapsed)
			p.host.add(b.ID, fraction(b.CPU)+fraction(b.BandwidthIn)+fraction(b.BandwidthOut), elapsed)
		}
	}
}

func fraction(u recording.Usage) float64 {
	if u.Limit > 0 {
		return float64(u.Usage) / float64(u.Limit)
	}
	return 0
}

func (u updates) add(id string, value float64, elapsed time.Duration) {
	c := u.brokers[id]
	if c == nil {
		u.brokers[id] = &changes{value, make([]float64, u.period/fineStep)}
		return
	}
	c.byStep[elapsed%u.period/fineStep] += math.Abs(value - c.value)
	c.value = value
}

// of returns the time of one of a broker's updates of each kind, counted from the start of the warm-up, or 0 if it is
// unknown.
func (p phases) of(id string, step time.Duration) (stats, host time.Duration) {
	if step == coarseStep { // all traffic changes at the steps, and the report must arrive before that step's cycle
		return warmUp - fineStep, warmUp - fineStep
	}
	phase := func(c *changes) time.Duration {
		if c == nil {
			return 0
		}
		return warmUp - p.delay + time.Duration(slices.Index(c.byStep, slices.Max(c.byStep)))*fineStep
	}
	return phase(p.stats.brokers[id]), phase(p.host.brokers[id])
}

// lead is how many steps after some traffic the recording shows it, at the earliest moment of its statistics period.
func (p phases) lead(step time.Duration) int {
	if step == coarseStep {
		return int(p.stats.period / step)
	}
	return int((p.stats.period + p.delay) / step)
}
