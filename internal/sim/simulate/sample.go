package simulate

import (
	"math"

	"github.com/ballast-lb/ballast/balance/load"
)

// Measure is what counts as a broker's load on the scoreboard.
type Measure int

// The measures.
const (
	Throughput Measure = iota // bytes/s in and out that clients want to have handled
	Usage                     // weighted maximum usage as a fraction, not averaged
)

// Sample is the true load of the brokers at one moment.
type Sample struct {
	At      int64     // Unix ms
	Loads   []float64 // in the order in which the brokers came; NaN = not there
	MaxMean float64   // 1 when there is no load
	MinMean float64   // likewise
	Std     float64   // standard deviation of the loads as a fraction of their mean
	// the highest load over the least that could be reached with these bundles, brokers and policies; 1 = the best
	Over float64
	Peak float64 // utilization of the most loaded broker; above 1 when demand exceeds capacity
}

// Sample measures the brokers that are registered and alive.
func (c *Cluster) Sample(m Measure) Sample {
	s := Sample{At: c.now, Loads: make([]float64, len(c.brokers)), MaxMean: 1, MinMean: 1, Over: 1}
	sum, most, least, n := 0.0, 0.0, math.Inf(1), 0
	for i, b := range c.brokers {
		s.Loads[i] = math.NaN()
		if !b.registered || !b.alive() {
			continue
		}
		s.Loads[i] = b.utilization()
		s.Peak = max(s.Peak, s.Loads[i])
		if m == Throughput {
			s.Loads[i] = b.demand(c.Elapsed()).Throughput()
		}
		sum, most, least, n = sum+s.Loads[i], max(most, s.Loads[i]), min(least, s.Loads[i]), n+1
	}
	if !(sum > 0) {
		return s
	}
	mean, squares := sum/float64(n), 0.0
	for _, l := range s.Loads {
		if !math.IsNaN(l) {
			squares += float64((l - mean) * (l - mean))
		}
	}
	s.MaxMean, s.MinMean, s.Std = most/mean, least/mean, math.Sqrt(squares/float64(n))/mean
	s.Over = c.overOf(m, s.Loads)
	return s
}

// utilization is the weighted maximum usage that the current demand causes.
func (b *broker) utilization() float64 {
	return load.WeightedMax(b.usage(b.c.Elapsed()), load.WeightsOf(b.c.settings))
}
