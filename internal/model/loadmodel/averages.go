package loadmodel

import (
	"math"
	"time"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// One report is too noisy to price traffic by, so each broker has one-minute averages of its usage and its traffic.

const (
	defaultHalfLife = time.Minute      // of the averages of usage and traffic
	priceHalfLife   = 30 * time.Minute // of the evidence on whether CPU follows messages or bytes

	// saturation is the fraction of a resource above which usage no longer shows demand.
	saturation = 0.95
)

// followCapacities starts the averages of new brokers, of those whose capacities have changed, and of all after a time
// without observations.
func (s *step) followCapacities() {
	for _, b := range s.brokers {
		if !b.latest.ok {
			continue
		}
		if !b.seen || b.h.Limit != b.latest.capacity || s.unwatched() {
			s.startAverages(b)
		}
		b.h.Estimated = b.Estimated
	}
	if s.unwatched() { // costly bundles may have left or been deleted long ago
		s.restartAttributed()
	}
}

// startAverages begins a broker's averages with its latest report. An estimate shows only utilization, so everything
// that was learned from one is converted to the new capacities instead.
func (s *step) startAverages(b *broker) {
	h, x, factor := &b.h, &b.latest, 1.0
	rescaleNIC(h, x.capacity)
	for r := range h.Usage {
		if h.Estimated && h.Limit[r] > 0 {
			k := x.capacity[r] / h.Limit[r]
			h.Usage[r], h.Shed[r] = h.Usage[r]*k, h.Shed[r]*k
		} else {
			h.Usage[r] = x.usage[r]
		}
	}
	if !h.Estimated {
		h.Traffic, h.Since = x.traffic.rates(), s.now
	} else if h.Limit[CPU] > 0 {
		factor = x.capacity[CPU] / h.Limit[CPU]
	}
	h.Attributed, h.Background = h.Attributed*factor, h.Background*factor
	h.Limit, h.CPU = x.capacity, loadstate.CPUHistory{Base: h.CPU.Base * factor, Uncertain: h.CPU.Uncertain,
		ProvisionalUntil: h.CPU.ProvisionalUntil}
	for name, cost := range s.h.Bundles {
		if factor != 1 && s.ownerOf(name) == b {
			cost.CPU *= factor
			s.setBundle(name, cost)
		}
	}
}

// unwatched reports whether the previous observation is too old to say anything about the present load.
func (s *step) unwatched() bool { return s.now-s.past.At > s.settling }

// reports returns the latest and the averaged report of each broker.
func (s *step) reports() (latest, averaged []report) {
	for _, b := range s.brokers {
		latest, averaged = append(latest, b.latest), append(averaged, b.averaged(s.h.WriteQuorum))
	}
	return latest, averaged
}

func (s *step) fitPrices() prices {
	_, averaged := s.reports()
	return fitPrices(averaged, s.h)
}

// average folds the latest reports into the averages. Until a broker's reports cover its moves, their usage and traffic
// belong to different bundles, so its averages stand still, unless all brokers together use far more than they predict:
// the price was then too low. Afterwards they restart, but a discount is learned gradually, because a surge looks like
// one until CPU is measured again.
func (s *step) average() {
	elapsed := time.Duration(max(0, s.now-s.past.At)) * time.Millisecond
	keep, smoothed := decay(elapsed, s.halfLife), s.halfLife > 0
	latest, averaged := s.reports()
	if was, is := meanTraffic(averaged).Bytes(), meanTraffic(latest).Bytes(); differ(was, is, 2) {
		keep = 0 // prices do not extrapolate that far
	}
	var predicted, reported Vector
	for _, b := range s.brokers {
		if b.h.Usage[CPU] < noCPU && !averageTraffic(&b.h).Idle() { // a broker reports none in its first minute
			b.h.Usage[CPU] = b.latest.usage[CPU]
		}
		predicted, reported = predicted.plus(b.h.Usage), reported.plus(b.latest.usage)
	}
	held := smoothed
	for r := range reported { // CPU grows more slowly than traffic, so the NIC shows a surge sooner
		held = held && reported[r] <= mismatchFactor*predicted[r]
	}
	for _, b := range s.brokers {
		backlog, kept := smoothed && distorted(b.h.CatchUp, s.snap) && s.usageBelowCost(b), keep
		if !b.latest.ok || b.h.MovedAt != 0 && (held || backlog) {
			continue
		}
		if b.restart && !s.usageBelowCost(b) {
			kept = 0
		}
		b.h.Usage, b.h.Traffic = blend(b.h.Usage, b.latest.usage, kept), blend(b.h.Traffic, b.latest.traffic.rates(), kept)
		if keep == 0 && smoothed {
			b.h.Since = s.now
		}
		b.h.Attributed += (1 - kept) * (b.attributed - b.h.Attributed)
	}
	s.learnMessageWeight(elapsed)
}

// usageBelowCost reports whether a broker uses clearly less of any resource than its bundles cost. CPU and NIC are
// measured together, and the NIC shows more plainly that this was before the traffic rose.
func (s *step) usageBelowCost(b *broker) bool {
	for r, cost := range s.Cost(b.latest.traffic).plus(Vector{CPU: b.attributed}) {
		if b.latest.measured[r] && (1+steady)*b.latest.usage[r] < cost {
			return true
		}
	}
	return false
}

// findSurplus keeps the averages from hiding an overload that a broker reports, unless that can be a catch-up. It also
// notes which brokers are throttled.
func (s *step) findSurplus() {
	for _, b := range s.brokers {
		h, x := &b.h, &b.latest
		h.Surplus, h.Throttled = Vector{}, h.Throttled && h.MovedAt != 0
		credible := x.ok && (!distorted(h.CatchUp, s.snap) || b.outgrown(s.now))
		for r, weight := range s.weight {
			h.Throttled = h.Throttled || weight > 0 && x.capacity[r] > 0 && x.usage[r] >= saturation*x.capacity[r]
			if usage := x.usage[r] - h.Shed[r]; credible && weight*usage > s.threshold*b.capacity()[r] {
				h.Surplus[r] = max(0, usage-s.modelled(b)[r])
			}
		}
	}
}

// usageAt is the usage that a broker's averages predict for some traffic.
func (s *step) usageAt(b *broker, t Traffic) Vector {
	return s.fixedUsage(b, b.averaged(s.h.WriteQuorum)).plus(s.Cost(t))
}

// modelled is that for the traffic that is booked on it.
func (s *step) modelled(b *broker) Vector { return s.usageAt(b, s.account(b).all()) }

// decay is the weight that the past keeps.
func decay(elapsed, halfLife time.Duration) float64 {
	if halfLife <= 0 {
		return 0
	}
	return math.Exp2(-float64(elapsed) / float64(halfLife))
}

func blend(past, latest [3]float64, keep float64) [3]float64 {
	for i := range latest {
		latest[i] = significant(latest[i] + keep*(past[i]-latest[i]))
	}
	return latest
}
