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

// outdated reports whether a bundle's statistics have caught up with a sample, refute it, or should have done either.
// Those that also cover the time before the sample show at least their part of its traffic, if that has lasted.
func (s *step) outdated(name string, x loadstate.Surge) bool {
	i, set := s.snap.BundleIndex(name), s.snap.Settings
	if i < 0 || s.snap.Now-x.At > 2*UsageInterval(set)+SettlingTime(set) {
		return true
	}
	r, sampled := readingOf(&s.snap.Bundles[i], s.h), trafficFrom(x.Traffic).Bytes()
	covered := float64(r.At-ReportDelay/2-x.Since) / float64(Interval(set))
	return covered >= 1 ||
		r.At > x.At && (r.Traffic.Bytes() < covered*sampled || !x.Delayed && r.Traffic.Bytes() >= sampled)
}

// applySample adjusts a broker's bundles if its sample shows an overload, or corrects an earlier sample. One that
// covers a catch-up is left to takeDemand.
func (s *step) applySample(p *prices, broker int) {
	b, h := &s.snap.Brokers[broker], &s.brokers[broker]
	x := s.sampleSince(broker, 0)
	if len(x.windows) < 2 || x.span < SurgeTime(s.snap.Settings) || h.State == loadstate.Contradictory ||
		s.sampleCoversCatchUp(broker, b.SampleHeard-x.span) {
		return
	}
	maps.DeleteFunc(x.served, func(name string, _ Traffic) bool { // it came during the sample, or has no statistics
		bundle := &s.snap.Bundles[s.snap.BundleIndex(name)]
		return bundle.OwnerSince > s.snap.Now-x.span || readingOf(bundle, s.h).At == 0
	})
	least := x.scaleToMedian()
	kept, corrects := maps.Clone(s.h.Surges), false
	var reported, accepted, sampled Traffic
	for _, i := range b.Bundles {
		bundle := &s.snap.Bundles[i]
		if t, ok := x.served[bundle.Name]; ok {
			reported, sampled = reported.Plus(readingOf(bundle, s.h).Traffic), sampled.Plus(t)
			accepted = accepted.Plus(adjustedReading(bundle, s.h).Traffic)
			_, adjusted := kept[bundle.Name]
			corrects, s.h.Surges[bundle.Name] = corrects || adjusted, loadstate.Surge{Traffic: t.rates(),
				Since: b.SampleHeard - x.span, At: b.SampleHeard}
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
	overloads := least*u > overloadThreshold(s.snap)
	if s.sampled[broker] = corrects || overloads; s.sampled[broker] {
		h.Capped, h.CPU, s.cpu[broker].anchored = math.Abs(u-1) <= 1-saturation, cpu, anchored
	}
	if !overloads { // it can be a pause in bursty traffic, so it replaces no statistics
		maps.DeleteFunc(s.h.Surges, func(name string, _ loadstate.Surge) bool { return kept[name].At == 0 })
		s.booked = nil
	}
}

// Surging reports whether samples adjust the traffic of any bundle. Its history may be nil.
func Surging(h *loadstate.History) bool { return h != nil && len(h.Surges) > 0 }
