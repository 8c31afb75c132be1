package replay

import (
	"math"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// stepSize is the least difference between the traffic before and after a period, as a fraction of the larger, that is
// taken for one sudden change.
const stepSize = 0.25

// refiner restores when traffic changed within a statistics period. The period in which a surge begins is reported as
// one average, often below the overload threshold. Traffic samples show the real rates for a while; elsewhere, an
// average between two different levels tells when one gave way to the other. Each period keeps its average.
type refiner struct {
	source  func() (frame, error) // frames at the fine step, in which each average covers its own period
	at      int64                 // Unix ms of the next frame
	period  int                   // in frames
	sampled sampledTraffic
	window  []frame
	courses map[string]course // by bundle
}

// course is a bundle's traffic in the current period. Rates are bytes/s.
type course struct {
	average simulate.Traffic
	last    float64   // in the previous frame
	planned []float64 // the remaining frames; nil = the average

	sampledAt int64  // Unix ms of the latest frame with a sample, unless a period has begun since
	sampledOn string // its owner then
}

func (r *refiner) next() (frame, error) {
	for len(r.window) <= r.period+min(r.period/4, 2) { // the next average can be reported late
		x, err := r.source()
		if err != nil {
			return frame{}, err
		}
		r.window = append(r.window, x)
	}
	now, later := r.window[0], r.window[len(r.window)-1]
	before := r.courses
	r.courses = make(map[string]course, len(now.demands))
	for i := range now.demands {
		d := &now.demands[i]
		c, known := before[d.Name]
		if average := d.Traffic.Throughput(); !known {
			c = course{average: d.Traffic, last: average}
		} else if d.Traffic != c.average {
			following := average
			if x := later.find(d.Name); x != nil {
				following = x.Traffic.Throughput()
			}
			c = course{average: d.Traffic, planned: spreadAverage(average, c.last, following, r.samples(d.Name))}
		}
		c.advance(r, d)
		r.courses[d.Name] = c
	}
	r.window, r.at = slices.Delete(r.window, 0, 1), r.at+fineStep.Milliseconds()
	return now, nil
}

// advance sets the demand's traffic for the current frame.
func (c *course) advance(r *refiner, d *simulate.Demand) {
	average := c.average.Throughput()
	rate, sampled := r.sampled.at(d.Name, r.at)
	switch {
	case sampled:
		c.sampledAt, c.sampledOn = r.at, d.Owner
	case c.planned != nil:
		rate = c.planned[0]
	case c.sampledAt != 0 && r.at-c.sampledAt <= 2*int64(r.period)*fineStep.Milliseconds() && r.leaves(d, c.sampledOn):
		rate = c.last // a bundle that has moved has no statistics until it has spent a whole period on its new owner
	default:
		rate = average
	}
	if c.last = rate; len(c.planned) > 1 {
		c.planned = c.planned[1:]
	} else {
		c.planned = nil
	}
	if average > 0 && rate != average {
		d.Traffic = d.Traffic.Times(rate / average)
	}
}

// leaves reports whether a bundle has left a broker, or does so within a period.
func (r *refiner) leaves(d *simulate.Demand, broker string) bool {
	later := r.window[len(r.window)-1].find(d.Name)
	return d.Owner != broker || later == nil || later.Owner != broker
}

// samples returns a bundle's sampled rate in each frame of the period that begins now, or NaN.
func (r *refiner) samples(bundle string) []float64 {
	rates := make([]float64, r.period)
	for i := range rates {
		var ok bool
		if rates[i], ok = r.sampled.at(bundle, r.at+int64(i)*fineStep.Milliseconds()); !ok {
			rates[i] = math.NaN()
		}
	}
	return rates
}

func (f frame) find(bundle string) *simulate.Demand {
	i, found := slices.BinarySearchFunc(f.demands, bundle, func(d simulate.Demand, name string) int {
		return strings.Compare(d.Name, name)
	})
	if !found {
		return nil
	}
	return &f.demands[i]
}

// spreadAverage replaces each NaN in the rates of a period so that they have the average, as far as the rates around
// each gap allow. before and after are the rates on either side of the period.
func spreadAverage(average, before, after float64, rates []float64) []float64 {
	type gap struct {
		rates       []float64
		left, right float64
	}
	var gaps []gap
	missing, left := average*float64(len(rates)), before // at first, each gap continues the rate on its left
	for i := 0; i < len(rates); {
		end := i
		for end < len(rates) && math.IsNaN(rates[end]) {
			end++
		}
		switch {
		case end == i:
			left, end = rates[i], i+1
		case end == len(rates):
			gaps = append(gaps, gap{rates[i:end], left, after})
		default:
			gaps = append(gaps, gap{rates[i:end], left, rates[end]})
		}
		missing, i = missing-left*float64(end-i), end
	}
	for _, g := range slices.Backward(gaps) {
		n := float64(len(g.rates))
		mean := min(max(g.left+missing/n, min(g.left, g.right, average)), max(g.left, g.right, average))
		missing -= (mean - g.left) * n
		change := g.right - g.left
		late := (mean - g.left) / change * n // frames at the rate on the right
		for i := range g.rates {
			if g.rates[i] = mean; math.Abs(change) > stepSize*max(g.left, g.right) && late > 0 && late < n {
				g.rates[i] = g.left + change*min(max(late-(n-1-float64(i)), 0), 1)
			}
		}
	}
	return rates
}
