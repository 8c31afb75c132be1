package scoreboard

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// Trace is the traffic of topics over time, in any unit.
type Trace struct {
	Names    []string
	Series   [][]float64   // one for each name, all of the same length
	Step     time.Duration // between two values; 0 = the file has no timestamps
	Bytes    bool          // the file says that its values are bytes per second
	Warnings []string      // what was skipped or filled in

	// Noise makes each bundle's traffic vary uniformly by this fraction, up and down, with a new value every 10s.
	Noise float64
}

// The cluster that a trace runs on.
const (
	traceBrokers   = 8
	traceBundles   = 128
	partitionShare = 0.005 // a topic has one partition for each such share of all traffic
	longestTrace   = 31 * 24 * time.Hour
)

// Scenario runs the trace on 8 equal brokers and 128 bundles, without splits. step is the time between two values.
// Traffic is scaled to a mean utilization (a fraction). It fails for a trace shorter than 1m or longer than 31 days.
func (t Trace) Scenario(name string, step time.Duration, utilization float64) (Scenario, error) {
	points := len(t.Series[0])
	if seconds := step.Seconds() * float64(points); seconds < 60 || seconds > longestTrace.Seconds() {
		return Scenario{}, fmt.Errorf("%d values at a step of %v: a trace must cover 1m to 31 days", points, step)
	}
	build := func(seed uint64) scenario.Scenario {
		s := town{seed: seed, sizes: alike(traceBrokers), bundles: traceBundles, load: utilization,
			length: step * time.Duration(points),
			change: func(bundles []simulate.Bundle, total float64) { t.distribute(bundles, total, step, seed) }}.scenario()
		s.Config.Settings.LoadBalancerAutoBundleSplitEnabled = false
		s.Scatter = true
		return s
	}
	return Scenario{Name: name, Shows: fmt.Sprintf("a trace of %d topics", len(t.Names)), make: build}, nil
}

// distribute assigns every partition to a random bundle, in the order of their names rather than that of the file.
// throughput is the cluster's mean, in bytes/s.
func (t Trace) distribute(bundles []simulate.Bundle, throughput float64, step time.Duration, seed uint64) {
	points, total, sums := len(t.Series[0]), 0.0, make([]float64, len(t.Series))
	order := make([]int, len(t.Series))
	for i := range order {
		order[i] = i
	}
	if t.Names != nil {
		slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(t.Names[a], t.Names[b]) })
	}
	for _, i := range order {
		for _, v := range t.Series[i] {
			sums[i] += v
		}
		total += sums[i]
	}
	shapes := make([]interpolated, len(bundles))
	for i := range bundles {
		shapes[i] = interpolated{step, make([]float64, points)}
		bundles[i] = simulate.Bundle{Owner: bundles[i].Owner, Traffic: carrying(throughput), Shape: shapes[i]}
		if t.Noise > 0 {
			bundles[i].Shape = simulate.Product{shapes[i], simulate.Noise{Seed: seed<<16 + uint64(i), Amplitude: t.Noise}}
		}
	}
	rnd := simulate.NewRand(seed, 30)
	for _, i := range order {
		partitions := max(1, math.Ceil(sums[i]/total/partitionShare))
		for range int(partitions) {
			b := rnd.IntN(len(bundles))
			bundles[b].NumTopics++
			for k, v := range t.Series[i] {
				shapes[b].values[k] += v / total * float64(points) / partitions
			}
		}
	}
}

// interpolated is a series of equally spaced values that starts when the cluster has settled.
type interpolated struct {
	step   time.Duration
	values []float64
}

// Factor interpolates linearly, and holds the first and the last value.
func (s interpolated) Factor(elapsed time.Duration) float64 {
	last := len(s.values) - 1
	at, fraction := math.Modf(min(max(float64(elapsed-settle)/float64(s.step), 0), float64(last)))
	from, to := s.values[int(at)], s.values[min(int(at)+1, last)]
	return from + float64((to-from)*fraction)
}
