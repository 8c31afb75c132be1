package loadmodel

import (
	"maps"
	"math"

	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/settings"
)

// Statistics show a surge up to an interval late, averaged with the time before it. A traffic sample adjusts them until
// they have caught up, but only if it shows an overload that has outlasted a burst.

// SurgeTime is how long, in ms, samples must show an overload before it counts. set may be nil.
func SurgeTime(set *settings.Settings) int64 { return min(Interval(set), ReportDelay/2) * 9 / 10 }

// followSamples brings History.Surges up to date.
func (s *step) followSamples() {
	var heard []int
	for i := range s.snap.Brokers {
		b := &s.snap.Brokers[i]
		if h := &s.brokers[i]; h.MovedAt > h.SampledAt || s.snap.Now-h.SampledAt > ReportDelay {
			h.Capped = false
		}
		if b.Sample != nil && b.SampleHeard > s.brokers[i].SampledAt && s.latest[i].ok {
			s.brokers[i].SampledAt, heard = b.SampleHeard, append(heard, i)
		}
	}
	if len(heard)+len(s.past.Surges) == 0 {
		return
	}
	p := s.fitPrices()
	s.h.Surges = map[string]load.Surge{}
	for name, x := range s.past.Surges {
		if x, ok := s.carrySurge(&p, name, x); ok {
			s.h.Surges[name] = x
		}
	}
	for _, i := range heard {
		s.applySample(&p, i)
	}
	if !maps.EqualFunc(s.h.Surges, s.past.Surges, func(x, y load.Surge) bool {
		return x.At == y.At && x.Covered == y.Covered
	}) {
		s.h.Revision = s.past.Revision + 1
	}
	if len(s.h.Surges) == 0 {
		s.h.Surges = nil
	}
}

// carrySurge returns what is left of an adjustment. Its CPU outlasts the statistics' lag, because the prices catch up
// only when the brokers have measured their usage after the moves.
func (s *step) carrySurge(p *prices, name string, x load.Surge) (_ load.Surge, ok bool) {
	i, set := s.snap.BundleIndex(name), s.snap.Settings
	if i < 0 || s.snap.Now-x.At > 2*UsageInterval(set)+SettlingTime(set) {
		return x, false
	}
	b, t := &s.snap.Bundles[i], trafficFrom(x.Traffic)
	r := readingOf(b, s.h)
	x.Covered = x.Covered || r.At-Interval(set)-ReportDelay/2 >= x.Since ||
		r.At > x.At && r.Traffic.Bytes() >= t.Bytes()
	estimate := s.h.Bundles[name].CPU
	if !x.Covered {
		x.CPU = x.Cost - estimate - p.Cost(t)[CPU]
		return x, true
	}
	cost, priced := x.Cost*ratio(r.Traffic.Bytes(), t.Bytes()), estimate+p.Cost(r.Traffic)[CPU]
	x.CPU = clamp(priced, cost, max(cost, x.Cost)) - priced // less traffic costs less, but not proportionally
	return x, math.Abs(x.CPU) > steady*x.Cost
}

// applySample adjusts a broker's bundles if its sample shows an overload, or corrects an earlier sample.
func (s *step) applySample(p *prices, broker int) {
	b := &s.snap.Brokers[broker]
	x := s.summarize(b.ID, b.Sample)
	rates, span := x.rates, x.span
	if span < SurgeTime(s.snap.Settings) || s.snap.Now-b.SampleHeard > ReportDelay ||
		s.brokers[broker].State == load.Contradictory {
		return
	}
	// Each bundle's CPU grows with its traffic. The process shows by how much, but cannot have grown faster than the
	// traffic: that would be GC, JIT or other work.
	type change struct{ cost, rise float64 }
	changes, rise, corrects, grew := map[int]change{}, 0.0, false, false
	var reported, sampled Traffic
	for _, i := range b.Bundles {
		x := &s.snap.Bundles[i]
		grew = grew || x.OwnerSince > b.SampleHeard-span // the process has not shown what that bundle costs yet
		if t, ok := rates[x.Name]; ok {
			statistics := readingOf(x, s.h).Traffic
			reported, sampled = reported.Plus(statistics), sampled.Plus(t)
			was, is := p.Cost(statistics)[CPU], p.Cost(t)[CPU]
			cost := was + s.h.Bundles[x.Name].CPU
			changes[i] = change{cost, (is - was) * max(ratio(cost, was), boolean(was == 0))}
			earlier, adjusted := s.h.Surges[x.Name]
			rise, corrects = rise+changes[i].rise, corrects || adjusted && !earlier.Covered
		}
	}
	kept := maps.Clone(s.h.Surges)
	adjust := func(part float64) {
		for i, c := range changes {
			name := s.snap.Bundles[i].Name
			x := load.Surge{Traffic: rates[name].rates(), Since: b.SampleHeard - span, At: b.SampleHeard,
				Cost: c.cost + part*c.rise}
			x.CPU = x.Cost - s.h.Bundles[name].CPU - p.Cost(rates[name])[CPU]
			s.h.Surges[name] = x
		}
	}
	adjust(1)
	if used, ok := s.sampledCPU(broker, x.cpu); ok && rise > 0 && !grew {
		before := s.modelled(p, s.accounts(), broker)[CPU] - rise
		most := max(before+rise, before*ratio(p.Cost(sampled)[CPU], p.Cost(reported)[CPU]))
		part := (clamp(used, before, most) - before) / rise
		if used >= (saturation-noiseCPU)*s.latest[broker].limit[CPU] { // it shows only the least that it needs
			part = max(part, math.Sqrt(part))
		}
		adjust(part)
	}
	if u := s.utilization(p, broker); corrects || x.least*u > overloadLimit(s.snap) {
		s.brokers[broker].Capped = math.Abs(u-1) <= 1-saturation
	} else {
		s.h.Surges = kept
	}
}

// sampledCPU converts the CPU of a broker's process to what the broker would report, which can include its host.
func (s *step) sampledCPU(broker int, cpu float64) (used float64, ok bool) {
	h, before := &s.brokers[broker], s.snap.Brokers[broker].Sample.CPUBefore
	if h.Estimated { // its unit is a guess
		return cpu * ratio(h.Usage[CPU], before), cpu > 0 && before > 0 && h.Usage[CPU] > 0 && h.MovedAt == 0
	}
	return cpu + max(0, h.Usage[CPU]-before), cpu > 0 && before > 0
}

// summary is the median window of a sample.
type summary struct {
	rates map[string]Traffic // by bundle: its mean, scaled so that all add up to that window
	cpu   float64            // of the process; 0 = unknown
	least float64            // the traffic of the quietest window, as a fraction of the median
	span  int64              // ms
}

// summarize leaves out the bundles that moved during the sample, or have no statistics.
func (s *step) summarize(broker string, sample *load.TrafficSample) (x summary) {
	if len(sample.Windows) < 2 {
		return x
	}
	for _, w := range sample.Windows {
		x.span += w.Millis
	}
	x.rates = map[string]Traffic{}
	for name := range sample.Windows[0].Bundles {
		i, everywhere := s.snap.BundleIndex(name), true
		for _, w := range sample.Windows {
			r, ok := w.Bundles[name]
			everywhere = everywhere && ok && valid(r[0]) && valid(r[1]) && valid(r[2])
		}
		if everywhere && i >= 0 && s.snap.Bundles[i].Owner == broker && s.snap.Bundles[i].OwnerSince <= s.snap.Now-x.span &&
			readingOf(&s.snap.Bundles[i], s.h).At != 0 {
			x.rates[name] = Traffic{}
		}
	}
	var mean float64
	var totals, cpus []float64
	for _, w := range sample.Windows {
		var bytes float64 // whole numbers, so that the order of the map does not matter
		weight := ratio(float64(w.Millis), float64(x.span))
		for name, sum := range x.rates {
			t := trafficFrom(w.Bundles[name])
			x.rates[name], bytes = sum.Plus(t.Times(weight)), bytes+math.Round(t.Bytes())
		}
		mean, totals, cpus = mean+weight*bytes, append(totals, bytes), append(cpus, w.CPU)
	}
	middle := median(totals, 0)
	for name, t := range x.rates {
		x.rates[name] = t.Times(ratio(middle, mean))
	}
	x.cpu, x.least = median(cpus, 0), ratio(totals[0], middle)
	return x
}

// utilization is the weighted usage that the model predicts for a broker, without any surplus.
func (s *step) utilization(p *prices, broker int) (highest float64) {
	w, usage := weightsOf(s.snap, s.h.Weights), s.modelled(p, s.accounts(), broker)
	for r, weight := range (Vector{w.CPU, w.BandwidthIn, w.BandwidthOut}) {
		highest = max(highest, weight*ratio(usage[r], s.latest[broker].limit[r]))
	}
	return highest
}

// Surging reports whether samples adjust the traffic of any bundle. Its history may be nil.
func Surging(h *load.History) bool {
	if h != nil {
		for _, x := range h.Surges {
			if !x.Covered {
				return true
			}
		}
	}
	return false
}
