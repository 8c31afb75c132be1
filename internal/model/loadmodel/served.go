package loadmodel

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
)

// servedInDelay is servedSince for the time since a broker's delay began, or since it last shed bundles.
func (s *step) servedInDelay(broker int) map[string]Traffic {
	return s.servedSince(broker, max(s.snap.Brokers[broker].Delay.Since-windowLead, s.brokers[broker].Delay.ShedAt))
}

// servedSince returns the mean traffic of a broker's bundles over the windows of its sample since a time in Unix ms, or
// nothing if there is no such window.
func (s *step) servedSince(broker int, since int64) map[string]Traffic {
	b := &s.snap.Brokers[broker]
	if b.Sample == nil || s.snap.Now-b.SampleHeard > ReportDelay {
		return nil
	}
	first, span := len(b.Sample.Windows), int64(0)
	for first > 0 && b.SampleHeard-span-b.Sample.Windows[first-1].Millis >= since {
		first--
		span += b.Sample.Windows[first].Millis
	}
	served := map[string]Traffic{}
	for _, i := range b.Bundles {
		name, sum, complete := s.snap.Bundles[i].Name, Traffic{}, span > 0
		for _, w := range b.Sample.Windows[first:] {
			r, ok := w.Bundles[name]
			complete = complete && ok && validRates(r)
			sum = sum.Plus(trafficFrom(r).Times(float64(w.Millis) / float64(span)))
		}
		if complete {
			served[name] = sum
		}
	}
	return served
}

// servedForOthers returns the traffic in the last window of a broker's sample whose bundles have left it since.
func (s *step) servedForOthers(broker int) (sum Traffic) {
	b := &s.snap.Brokers[broker]
	last := b.Sample.Windows[len(b.Sample.Windows)-1].Bundles
	for _, name := range slices.Sorted(maps.Keys(last)) {
		if i := s.snap.BundleIndex(name); i >= 0 && s.snap.Bundles[i].Owner != b.ID && validRates(last[name]) {
			sum = sum.Plus(trafficFrom(last[name]))
		}
	}
	return sum
}

func validRates(r [3]float64) bool { return valid(r[0]) && valid(r[1]) && valid(r[2]) }

// ownDeliveriesLag reports whether the sampled bundles that no relief has brought to a broker deliver clearly less than
// is due.
func (s *step) ownDeliveriesLag(broker int, served map[string]Traffic) bool {
	var delivered, due float64
	for _, i := range s.snap.Brokers[broker].Bundles {
		b := &s.snap.Bundles[i]
		if t, ok := served[b.Name]; ok && s.h.Relieved[b.Name] == 0 {
			delivered, due = delivered+t.BytesOut, due+demandAt(t, readingOf(b, s.h)).BytesOut
		}
	}
	return delivered < clearly*due
}

// lastWindow returns the seconds that a broker's latest sample adds to the one before. It must have a window.
func lastWindow(b *balance.Broker) float64 {
	return float64(b.Sample.Windows[len(b.Sample.Windows)-1].Millis) / 1000
}
