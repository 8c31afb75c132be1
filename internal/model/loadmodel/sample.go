package loadmodel

import (
	"maps"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// sample is the mean of the latest windows of a broker's traffic sample. The zero value has no window.
type sample struct {
	windows []loadstate.SampleWindow
	span    int64 // their duration in ms

	served map[string]Traffic // by bundle, for those that the broker owns and that are in every window
	left   Traffic            // of the bundles that have left since; the others got less while they were there

	sent, asked float64 // the inbound bytes/s of served, and the demand of the same bundles before this sample
	news        bool    // it has yet to be taken in by takeDemand or correctDemands
}

// sampleSince returns the part of a broker's current sample that began after a time in Unix ms.
func (s *step) sampleSince(broker int, since int64) (x sample) {
	b := &s.snap.Brokers[broker]
	if b.Sample == nil || s.snap.Now-b.SampleHeard > ReportDelay {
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
