package loadmodel

import (
	"maps"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// Statistics show a surge up to an interval late, averaged with the time before it. A traffic sample adjusts them until
// they have caught up, but only if it shows an overload that has outlasted a burst. demand.go has the samples that are
// taken because clients wait.

// sample is the mean of the latest windows of a broker's traffic sample. The zero value has no window.
type sample struct {
	windows []loadstate.SampleWindow
	span    int64 // their duration in ms

	served map[string]Traffic // by bundle, for those that the broker owns and that are in every window
	left   Traffic            // of the bundles that have left since; the others got less while they were there

	sent, asked float64 // the inbound bytes/s of served, and the demand of the same bundles before this sample
	news        bool    // it has yet to be taken in by takeDemand or correctDemands
}

// hasSample reports whether a broker has a sample that is still current at a time in Unix ms.
func (b *broker) hasSample(now int64) bool {
	return b.Sample != nil && now-b.SampleHeard <= ReportDelay
}

// sampleSince returns the part of a broker's current sample that began after a time in Unix ms.
func (s *step) sampleSince(b *broker, since int64) (x sample) {
	if !b.hasSample(s.now) {
		return x
	}
	first := len(b.Sample.Windows)
	for first > 0 && b.SampleHeard-x.span-b.Sample.Windows[first-1].Millis >= since {
		first--
		x.span += b.Sample.Windows[first].Millis
	}
	x.windows, x.served = b.Sample.Windows[first:], map[string]Traffic{}
	sums, counts := map[string]Traffic{}, map[string]int{}
	for _, w := range x.windows {
		for name, r := range w.Bundles {
			if x.span > 0 && valid(r[0]) && valid(r[1]) && valid(r[2]) {
				sums[name] = sums[name].Plus(trafficFrom(r).Times(float64(w.Millis) / float64(x.span)))
				counts[name]++
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(sums)) {
		switch i, taken := s.snap.BundleIndex(name), s.h.Surges[name]; {
		case i < 0:
		case s.snap.Bundles[i].Owner != b.ID:
			x.left = x.left.Plus(sums[name])
		case counts[name] == len(x.windows):
			x.served[name], x.news = sums[name], x.news || !taken.Delayed || taken.At != b.SampleHeard
			x.sent += sums[name].BytesIn
			x.asked += adjustedReading(&s.snap.Bundles[i], s.h).Traffic.BytesIn
		}
	}
	return x
}

// scaleToMedian scales the bundles so that they add up to the median window, which leaves out a burst. It returns the
// traffic of the quietest window less its margin, as a fraction of that.
func (x *sample) scaleToMedian() (least float64) {
	var mean float64
	var totals []float64
	least = math.Inf(1)
	for _, w := range x.windows {
		var bytes float64 // whole numbers, so that the order of the map does not matter
		for name := range x.served {
			bytes += math.Round(trafficFrom(w.Bundles[name]).Bytes())
		}
		mean, totals = mean+bytes*float64(w.Millis)/float64(x.span), append(totals, bytes)
		least = min(least, bytes-max(0, w.Margin))
	}
	middle := median(totals, 0)
	for name, t := range x.served {
		x.served[name] = t.Times(ratio(middle, mean))
	}
	return ratio(least, middle)
}

// SurgeTime is how long, in ms, samples must show an overload before it counts. set may be nil.
func SurgeTime(set *settings.Settings) int64 { return min(Interval(set), ReportDelay/2) * 9 / 10 }

// followSamples brings History.Surges up to date.
func (s *step) followSamples() {
	if maps.DeleteFunc(s.h.Surges, s.outdated); len(s.h.Surges) < len(s.past.Surges) {
		s.booked = nil
	}
	for _, b := range s.brokers {
		b.h.Capped = b.h.Capped && b.h.MovedAt <= b.h.SampledAt && s.now-b.h.SampledAt <= ReportDelay
	}
	for _, b := range s.brokers {
		if b.Sample != nil && b.SampleHeard > b.h.SampledAt && b.latest.ok {
			b.h.SampledAt = b.SampleHeard
			s.takeHandovers(b)
			s.applySample(b)
		}
	}
	same := func(x, y loadstate.Surge) bool { return x.At == y.At }
	s.revised = s.revised || !maps.EqualFunc(s.h.Surges, s.past.Surges, same)
}

// outdated reports whether a bundle's statistics have caught up with a sample, refute it, or should have done either.
// Those that also cover the time before the sample show at least their part of its traffic, if that has lasted.
func (s *step) outdated(name string, x loadstate.Surge) bool {
	i := s.snap.BundleIndex(name)
	if i < 0 {
		return true
	}
	r, sampled := readingOf(&s.snap.Bundles[i], s.h), trafficFrom(x.Traffic).Bytes()
	if age := s.now - x.At; age > 2*s.usageInterval+s.settling {
		// An emptied bundle gets no further statistics, and its last ones must not return.
		return !emptied(x) || r.Traffic.Bytes() == 0 || r.At >= x.At+s.interval || age > longestHold
	}
	covered := float64(r.At-ReportDelay/2-x.Since) / float64(s.interval)
	return covered >= 1 ||
		r.At > x.At && (r.Traffic.Bytes() < covered*sampled || !x.Delayed && r.Traffic.Bytes() >= sampled)
}

// applySample adjusts a broker's bundles if its sample shows an overload, or corrects an earlier sample. One that
// covers a catch-up is left to takeDemand.
func (s *step) applySample(b *broker) {
	x := s.sampleSince(b, 0)
	began := b.SampleHeard - x.span
	if len(x.windows) < 2 || x.span < SurgeTime(s.snap.Settings) || b.h.State == loadstate.Contradictory ||
		s.sampleCoversCatchUp(b, began) {
		return
	}
	maps.DeleteFunc(x.served, func(name string, _ Traffic) bool { // it has just come, has no statistics, or is still empty
		bundle := &s.snap.Bundles[s.snap.BundleIndex(name)]
		return bundle.OwnerSince > s.now-x.span || readingOf(bundle, s.h).At == 0 ||
			emptied(s.h.Surges[name]) && x.served[name].BytesIn == 0
	})
	least := x.scaleToMedian()
	kept, corrects := maps.Clone(s.h.Surges), false
	var reported, accepted, sampled Traffic
	for bundle := range bundlesOf(s.snap, b.Broker) {
		if t, ok := x.served[bundle.Name]; ok {
			reported, sampled = reported.Plus(readingOf(bundle, s.h).Traffic), sampled.Plus(t)
			accepted, corrects = accepted.Plus(adjustedReading(bundle, s.h).Traffic), corrects || kept[bundle.Name].At != 0
			s.h.Surges[bundle.Name] = loadstate.Surge{Traffic: t.rates(), Since: began, At: b.SampleHeard}
		}
	}
	if s.booked = nil; b.h.CPU.At < began { // the readings have failed, and the last predates the sample
		b.h.CPU.At, b.h.CPU.AnchoredAt, b.anchored = 0, 0, false
	}
	usage, cpu, u := s.modelled(b), b.h.CPU, 0.0
	// A new surge outweighs the moves that no readings cover yet, so it does not wait for those.
	anchored := b.anchored || cpu.At != 0 && cpu.At == b.CPUHeard && sampled.Bytes() > mismatchFactor*accepted.Bytes()
	if anchored { // CPU that has grown faster than the traffic is no surge: it can be GC or JIT
		cpu.SurgedAt, cpu.AnchoredAt = began, s.now
		process, _ := processCPU(b, max(began, b.h.MovedAt*int64(boolean(b.anchored))))
		cpu.Used = cpu.Unit*process + cpu.Host
		grown := (cpu.Unit*b.Sample.CPUBefore + cpu.Host) * ratio(s.Cost(sampled)[CPU], s.Cost(reported)[CPU])
		usage[CPU] = min(cpu.Used, max(usage[CPU], grown))
	}
	for r, weight := range s.weight {
		u = max(u, weight*ratio(usage[r], b.capacity()[r]))
	}
	overloads := least*u > s.threshold
	if b.sampled = corrects || overloads; b.sampled {
		b.h.Capped, b.h.CPU, b.anchored = math.Abs(u-1) <= 1-saturation, cpu, anchored
	}
	if !overloads { // it can be a pause in bursty traffic, so it replaces no statistics
		maps.DeleteFunc(s.h.Surges, func(name string, _ loadstate.Surge) bool { return kept[name].At == 0 })
		s.booked = nil
	}
}

// Surging reports whether samples give any bundle its traffic. Its history may be nil.
func Surging(h *loadstate.History) bool {
	if h == nil {
		return false
	}
	for _, x := range h.Surges {
		if !emptied(x) {
			return true
		}
	}
	return false
}
