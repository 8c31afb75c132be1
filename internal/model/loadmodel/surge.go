package loadmodel

import (
	"maps"
	"math"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// Statistics show a surge up to an interval late, averaged with the time before it. A traffic sample adjusts them until
// they have caught up, but only if it shows an overload that has outlasted a burst.

// SurgeTime is how long, in ms, samples must show an overload before it counts. set may be nil.
func SurgeTime(set *settings.Settings) int64 { return min(Interval(set), ReportDelay/2) * 9 / 10 }

// followSamples brings History.Surges up to date.
func (s *step) followSamples(p *prices) {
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
	s.h.Surges, s.booked = maps.Collect(maps.All(s.past.Surges)), nil
	maps.DeleteFunc(s.h.Surges, s.outdated)
	s.lowerSurges(p)
	for _, i := range heard {
		s.applySample(p, i)
	}
	if !maps.EqualFunc(s.h.Surges, s.past.Surges, func(x, y loadstate.Surge) bool { return x.At == y.At }) {
		s.h.Revision = s.past.Revision + 1
	}
	if len(s.h.Surges) == 0 {
		s.h.Surges = nil
	}
}

// outdated reports whether a bundle's statistics have caught up with a sample, or should have.
func (s *step) outdated(name string, x loadstate.Surge) bool {
	i, set := s.snap.BundleIndex(name), s.snap.Settings
	if i < 0 || s.snap.Now-x.At > 2*UsageInterval(set)+SettlingTime(set) {
		return true
	}
	r := readingOf(&s.snap.Bundles[i], s.h)
	return r.At-Interval(set)-ReportDelay/2 >= x.Since ||
		!x.Delayed && r.At > x.At && r.Traffic.Bytes() >= trafficFrom(x.Traffic).Bytes()
}

// lowerSurges takes in statistics that show a surge to be over, although they can include its catch-up. The demand is
// then no higher than they say, and no lower than usual.
func (s *step) lowerSurges(p *prices) {
	for name, x := range s.h.Surges {
		b := &s.snap.Bundles[s.snap.BundleIndex(name)]
		now, usual, owner := plainReading(b, s.snap.Now), readingOf(b, s.h), s.snap.BrokerIndex(b.Owner)
		if !x.Delayed || now.At <= x.At || now.At-Interval(s.snap.Settings) < x.Since || now.Quality != loadstate.Measured ||
			owner < 0 || s.snap.Brokers[owner].Delay.Confirmed() {
			continue
		}
		demand := trafficFrom(x.Traffic)
		if sent := max(now.Traffic.BytesIn, usual.Traffic.BytesIn); sent < demand.BytesIn {
			demand = demand.Times(sent / demand.BytesIn)
			x.Traffic, x.Cost = demand.rates(), p.Cost(demand)[CPU]+s.h.Bundles[name].CPU
			s.h.Surges[name], s.h.Revision = x, s.past.Revision+1
		}
	}
}

// applySample adjusts a broker's bundles if its sample shows an overload, or corrects an earlier sample. One that
// covers a catch-up is left to takeDemand.
func (s *step) applySample(p *prices, broker int) {
	b, h := &s.snap.Brokers[broker], &s.brokers[broker]
	x := s.summarize(b.ID, b.Sample)
	if x.span < SurgeTime(s.snap.Settings) || s.snap.Now-b.SampleHeard > ReportDelay ||
		h.State == loadstate.Contradictory ||
		s.sampleCoversCatchUp(broker, b.SampleHeard-x.span) {
		return
	}
	kept, corrects := maps.Clone(s.h.Surges), false
	var reported, accepted, sampled Traffic
	for _, i := range b.Bundles {
		bundle := &s.snap.Bundles[i]
		if t, ok := x.rates[bundle.Name]; ok {
			reported, sampled = reported.Plus(readingOf(bundle, s.h).Traffic), sampled.Plus(t)
			accepted = accepted.Plus(adjustedReading(bundle, s.h).Traffic)
			_, adjusted := kept[bundle.Name]
			corrects, s.h.Surges[bundle.Name] = corrects || adjusted, loadstate.Surge{Traffic: t.rates(),
				Since: b.SampleHeard - x.span, At: b.SampleHeard, Cost: p.Cost(t)[CPU] + s.h.Bundles[bundle.Name].CPU}
		}
	}
	if s.booked = nil; h.CPU.At < b.SampleHeard-x.span { // the readings have failed, and the last predates the sample
		h.CPU.At, h.CPU.AnchoredAt, s.cpu[broker].anchored = 0, 0, false
	}
	usage, cpu := s.modelled(p, broker), h.CPU
	// A new surge outweighs the moves that no readings cover yet, so it does not wait for those.
	anchored := s.cpu[broker].anchored ||
		cpu.At != 0 && cpu.At == b.CPUHeard && sampled.Bytes() > mismatchFactor*accepted.Bytes()
	if anchored { // CPU that has grown faster than the traffic is no surge: it can be GC or JIT
		cpu.SurgedAt, cpu.AnchoredAt = b.SampleHeard-x.span, s.snap.Now
		process, _ := processCPU(b, max(cpu.SurgedAt, h.MovedAt*int64(boolean(s.cpu[broker].anchored))))
		cpu.Used = cpu.Unit*process + cpu.Host
		grown := (cpu.Unit*b.Sample.CPUBefore + cpu.Host) * ratio(p.Cost(sampled)[CPU], p.Cost(reported)[CPU])
		usage[CPU] = min(cpu.Used, max(usage[CPU], grown))
	}
	w, u := weightsOf(s.snap, s.h.Weights), 0.0
	for r, weight := range (Vector{w.CPU, w.BandwidthIn, w.BandwidthOut}) {
		u = max(u, weight*ratio(usage[r], s.capacity(broker)[r]))
	}
	if s.sampled[broker] = corrects || x.least*u > overloadThreshold(s.snap); s.sampled[broker] {
		h.Capped, h.CPU, s.cpu[broker].anchored = math.Abs(u-1) <= 1-saturation, cpu, anchored
	} else {
		s.h.Surges, s.booked = kept, nil
	}
}

// summary is the median window of a sample.
type summary struct {
	rates map[string]Traffic // by bundle: its mean, scaled so that all add up to that window
	least float64            // the traffic of the quietest window less its margin, as a fraction of the median
	span  int64              // ms
}

// summarize leaves out the bundles that moved during the sample, or have no statistics.
func (s *step) summarize(broker string, sample *loadstate.TrafficSample) (x summary) {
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
			everywhere = everywhere && ok && validRates(r)
		}
		if everywhere && i >= 0 && s.snap.Bundles[i].Owner == broker && s.snap.Bundles[i].OwnerSince <= s.snap.Now-x.span &&
			readingOf(&s.snap.Bundles[i], s.h).At != 0 {
			x.rates[name] = Traffic{}
		}
	}
	var mean float64
	var totals []float64
	least := math.Inf(1)
	for _, w := range sample.Windows {
		var bytes float64 // whole numbers, so that the order of the map does not matter
		weight := ratio(float64(w.Millis), float64(x.span))
		for name, sum := range x.rates {
			t := trafficFrom(w.Bundles[name])
			x.rates[name], bytes = sum.Plus(t.Times(weight)), bytes+math.Round(t.Bytes())
		}
		mean, totals = mean+weight*bytes, append(totals, bytes)
		least = min(least, bytes-max(0, w.Margin))
	}
	middle := median(totals, 0)
	for name, t := range x.rates {
		x.rates[name] = t.Times(ratio(middle, mean))
	}
	x.least = ratio(least, middle)
	return x
}

// Surging reports whether samples adjust the traffic of any bundle. Its history may be nil.
func Surging(h *loadstate.History) bool { return h != nil && len(h.Surges) > 0 }
