package loadmodel

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// servedInDelay is servedSince for the time of delayedSince.
func (s *step) servedInDelay(broker int) map[string]Traffic {
	return s.servedSince(broker, s.delayedSince(broker))
}

// delayedSince returns the Unix ms when a broker's delay began, or when it last shed bundles.
func (s *step) delayedSince(broker int) int64 {
	return max(s.snap.Brokers[broker].Delay.Since-windowLead, s.brokers[broker].Delay.ShedAt)
}

// windowsSince returns the windows of a broker's current sample since a time in Unix ms, and their duration in ms.
func (s *step) windowsSince(broker int, since int64) (windows []loadstate.SampleWindow, span int64) {
	b := &s.snap.Brokers[broker]
	if b.Sample == nil || s.snap.Now-b.SampleHeard > ReportDelay {
		return nil, 0
	}
	first := len(b.Sample.Windows)
	for first > 0 && b.SampleHeard-span-b.Sample.Windows[first-1].Millis >= since {
		first--
		span += b.Sample.Windows[first].Millis
	}
	return b.Sample.Windows[first:], span
}

// servedSince returns the mean traffic of a broker's bundles over the windows of its sample since a time in Unix ms, or
// nothing if there is no such window.
func (s *step) servedSince(broker int, since int64) map[string]Traffic {
	windows, span := s.windowsSince(broker, since)
	if span == 0 {
		return nil
	}
	served := map[string]Traffic{}
	for _, i := range s.snap.Brokers[broker].Bundles {
		name, sum, complete := s.snap.Bundles[i].Name, Traffic{}, true
		for _, w := range windows {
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

// servedForOthers returns the mean traffic, over the windows of servedInDelay, of the bundles that have left a broker
// since. Those that remain got less of it while they were there.
func (s *step) servedForOthers(broker int) (sum Traffic) {
	windows, span := s.windowsSince(broker, s.delayedSince(broker))
	for _, w := range windows {
		for _, name := range slices.Sorted(maps.Keys(w.Bundles)) {
			i, r := s.snap.BundleIndex(name), w.Bundles[name]
			if i >= 0 && s.snap.Bundles[i].Owner != s.snap.Brokers[broker].ID && validRates(r) {
				sum = sum.Plus(trafficFrom(r).Times(float64(w.Millis) / float64(span)))
			}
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
