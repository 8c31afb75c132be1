package loadmodel

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

const (
	defaultHalfLife = time.Minute      // of the averages of usage and traffic
	priceHalfLife   = 30 * time.Minute // of the evidence on whether CPU follows messages or bytes

	// saturation is the fraction of a resource above which usage no longer shows demand.
	saturation = 0.95
)

// followCapacities starts the averages of new brokers, of those whose capacities have changed, and of all after a time
// without observations. An estimate shows only utilization, so everything that was learned from it is converted to the
// new capacities.
func (s *step) followCapacities() {
	factors := make([]float64, len(s.brokers))
	for i := range s.brokers {
		b, x := &s.brokers[i], &s.latest[i]
		_, seen := s.past.Brokers[s.snap.Brokers[i].ID]
		if factors[i] = 1; !x.ok || seen && b.Limit == x.capacity && !s.unwatched() {
			continue
		}
		rescaleNIC(b, x.capacity)
		for r := range b.Usage {
			if b.Estimated && b.Limit[r] > 0 {
				factor := x.capacity[r] / b.Limit[r]
				b.Usage[r], b.Shed[r] = b.Usage[r]*factor, b.Shed[r]*factor
			} else {
				b.Usage[r] = x.usage[r]
			}
		}
		if !b.Estimated {
			b.Traffic, b.Since = x.traffic.rates(), s.snap.Now
		} else if b.Limit[CPU] > 0 {
			factors[i] = x.capacity[CPU] / b.Limit[CPU]
			b.Attributed, b.Background = b.Attributed*factors[i], b.Background*factors[i]
		}
		b.Limit, b.CPU = x.capacity, loadstate.CPUHistory{Base: b.CPU.Base * factors[i], Uncertain: b.CPU.Uncertain,
			ProvisionalUntil: b.CPU.ProvisionalUntil}
	}
	for i := range s.brokers {
		if s.latest[i].ok {
			s.brokers[i].Estimated = s.snap.Brokers[i].Estimated
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.h.Bundles)) {
		owner, cost := ownerOf(s.snap, name), s.h.Bundles[name]
		if owner >= 0 && factors[owner] != 1 {
			cost.CPU *= factors[owner]
			s.setBundle(name, cost)
		}
	}
	if s.unwatched() { // costly bundles may have left or been deleted long ago
		s.restartAttributed()
	}
}

// restartAttributed sets the brokers' averages of attributed CPU to the cost of the bundles that they own now.
func (s *step) restartAttributed() {
	sums := make([]float64, len(s.brokers))
	for _, name := range slices.Sorted(maps.Keys(s.h.Bundles)) {
		if owner := ownerOf(s.snap, name); owner >= 0 {
			sums[owner] += s.h.Bundles[name].CPU
		}
	}
	for i, sum := range sums {
		if s.latest[i].ok {
			s.brokers[i].Attributed = sum
		}
	}
}

// unwatched reports whether the previous observation is too old to say anything about the present load.
func (s *step) unwatched() bool { return s.snap.Now-s.past.At > SettlingTime(s.snap.Settings) }

func (s *step) averaged(broker int) report {
	return averaged(s.latest[broker], &s.brokers[broker], s.h.WriteQuorum)
}

func (s *step) averages() []report {
	all := make([]report, len(s.brokers))
	for i := range all {
		all[i] = s.averaged(i)
	}
	return all
}

func (s *step) fitPrices() prices { return fitPrices(s.averages(), s.h) }

// average folds the latest reports into the averages, from which CPU is priced. Those of a broker stand still until its
// reports cover its moves, unless all brokers together use far more than they predict: the price was then too low.
// Afterwards they restart, but a discount is learned gradually, because a surge looks like one until CPU is measured
// again.
func (s *step) average(p *prices) {
	elapsed := time.Duration(max(0, s.snap.Now-s.past.At)) * time.Millisecond
	keep, smoothed := decay(elapsed, s.halfLife), s.halfLife > 0
	if was, is := meanTraffic(s.averages()).Bytes(), meanTraffic(s.latest).Bytes(); is > 2*was || was > 2*is {
		keep = 0 // prices do not extrapolate that far
	}
	var predicted, reported Vector
	for i := range s.brokers {
		b := &s.brokers[i]
		if b.Usage[CPU] < noCPU && !averageTraffic(*b).Idle() { // a broker reports none in its first minute
			b.Usage[CPU] = s.latest[i].usage[CPU]
		}
		for r := range reported {
			predicted[r] += b.Usage[r]
			reported[r] += s.latest[i].usage[r]
		}
	}
	held := smoothed
	for r := range reported { // CPU grows more slowly than traffic, so the NIC shows a surge sooner
		held = held && reported[r] <= mismatchFactor*predicted[r]
	}
	for i := range s.brokers {
		b, x, kept := &s.brokers[i], &s.latest[i], keep
		backlog := smoothed && s.distorted(i) && s.usageBelowCost(p, i)
		if !x.ok || b.MovedAt != 0 && (held || backlog) {
			continue
		}
		if s.restart[i] && !s.usageBelowCost(p, i) {
			kept = 0
		}
		b.Usage, b.Traffic = blend(b.Usage, x.usage, kept), blend(b.Traffic, x.traffic.rates(), kept)
		if keep == 0 && smoothed {
			b.Since = s.snap.Now
		}
		b.Attributed += (1 - kept) * (s.attributed(i) - b.Attributed)
	}
	s.learnMessageWeight(elapsed)
}

// usageBelowCost reports whether a broker uses clearly less of any resource than its bundles cost. CPU and NIC are
// measured together, and the NIC shows more plainly that this was before the traffic rose.
func (s *step) usageBelowCost(p *prices, broker int) bool {
	x := &s.latest[broker]
	costs := p.Cost(x.traffic)
	costs[CPU] += s.attributed(broker)
	for r, cost := range costs {
		if x.measured[r] && (1+steady)*x.usage[r] < cost {
			return true
		}
	}
	return false
}

// findSurplus keeps the averages from hiding an overload that a broker reports, unless that can be a catch-up. It also
// notes which brokers are throttled.
func (s *step) findSurplus() {
	weights, threshold := weightsOf(s.snap, s.h.Weights), overloadThreshold(s.snap)
	p := s.fitPrices()
	for i := range s.brokers {
		b, x := &s.brokers[i], &s.latest[i]
		b.Surplus, b.Throttled = Vector{}, b.Throttled && b.MovedAt != 0
		for r, weight := range (Vector{weights.CPU, weights.BandwidthIn, weights.BandwidthOut}) {
			b.Throttled = b.Throttled || weight > 0 && x.capacity[r] > 0 && x.usage[r] >= saturation*x.capacity[r]
			usage := x.usage[r] - b.Shed[r]
			if !x.ok || !(weight*usage > threshold*s.capacity(i)[r]) {
				continue
			}
			if !s.distorted(i) || s.outgrown(i) {
				b.Surplus[r] = max(0, usage-s.modelled(&p, i)[r])
			}
		}
	}
}

// readings are those of the history as it stands in this step.
func (s *step) readings() Readings {
	snap := *s.snap
	snap.History = s.h
	return ReadingsOf(&snap)
}

// accounts books the readings. Whatever changes one must reset s.booked.
func (s *step) accounts() []account {
	if s.booked == nil {
		r := s.readings()
		s.booked = book(r.snap, s.latest, r)
	}
	return s.booked
}

// modelled is the usage that the averages predict for a broker.
func (s *step) modelled(p *prices, broker int) Vector {
	usage := fixedUsage(p, s.averaged(broker), &s.latest[broker], &s.brokers[broker])
	for r, cost := range p.Cost(s.accounts()[broker].all()) {
		usage[r] += cost
	}
	return usage
}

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

// learnMessageWeight compares brokers with different message sizes, each value relative to the mean.
func (s *step) learnMessageWeight(elapsed time.Duration) {
	usable, cpu := make([]report, 0, len(s.latest)), 0.0
	for i, x := range s.latest {
		b := &s.brokers[i]
		if x.ok && x.measured[CPU] && x.usage[CPU] < saturation*x.capacity[CPU] && b.State == loadstate.Consistent {
			x.usage[CPU] = max(0, x.usage[CPU]-b.Attributed-b.Background)
			usable, cpu = append(usable, x), cpu+x.usage[CPU]
		}
	}
	mean, n, h := meanTraffic(usable), float64(len(usable)), s.h
	if n < 2 || significant(cpu) == 0 || mean.Bytes() < 1 || mean.Entries() < 1 {
		return
	}
	keep, weight := decay(elapsed, priceHalfLife), min(elapsed.Minutes(), 1)/n
	h.Covariance, h.Variance = h.Covariance*keep, h.Variance*keep
	for _, x := range usable {
		bytes := x.traffic.Bytes() / mean.Bytes()
		difference := x.traffic.Entries()/mean.Entries() - bytes
		h.Covariance += weight * difference * (x.usage[CPU]*n/cpu - bytes)
		h.Variance += weight * difference * difference
	}
}
