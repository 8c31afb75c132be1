package loadmodel

import (
	"cmp"
	"maps"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// A broker does not unpack batches, so its CPU follows entries, but its statistics count messages. Messages are priced
// at the cluster's usual batch size, which also stands in where none is known, and Traffic.Unbatched has the rest.

// followBatches brings the batch sizes up to date. A size stands until it has changed clearly, because a price that
// drifts would keep bundles moving. CPU that was attributed to a bundle at another size is forgotten.
func (s *step) followBatches() {
	differ := func(x, y, factor float64) bool { return x > factor*y || y > factor*x }
	sizes, sum, entries := map[string]float64{}, 0.0, 0.0
	for i := range s.snap.Bundles {
		b := &s.snap.Bundles[i]
		size := cmp.Or(s.past.Batches[b.Name], s.past.UsualBatch)
		if owner := s.snap.BrokerIndex(b.Owner); owner >= 0 && s.snap.Brokers[owner].CPU != nil {
			if read := s.snap.Brokers[owner].CPU.Batches[b.Name]; read >= 1 && differ(read, size, 1+2*steady) {
				size = read
			}
		}
		if t, _ := measuredTraffic(b); size > 0 {
			sizes[b.Name], sum, entries = size, sum+t.Messages, entries+t.Messages/size
		}
	}
	if entries > 0 && differ(sum/entries, s.h.UsualBatch, 2) {
		s.h.UsualBatch = sum / entries
	}
	maps.DeleteFunc(sizes, func(_ string, size float64) bool { return !differ(size, s.h.UsualBatch, 1+steady) })
	if s.h.UsualBatch == s.past.UsualBatch && maps.Equal(sizes, s.past.Batches) {
		return
	}
	s.h.Batches, s.h.Revision = sizes, s.past.Revision+1
	for name := range s.past.Bundles {
		if unbatched(s.h, name) != unbatched(s.past, name) {
			s.setBundle(name, loadstate.BundleHistory{})
		}
	}
	s.restartAttributed()
}

// unbatched returns how many more entries a bundle has than at the usual batch size, as a fraction.
func unbatched(h *loadstate.History, bundle string) float64 {
	if size := h.Batches[bundle]; size > 0 {
		return h.UsualBatch/size - 1
	}
	return 0
}

// batchReports gives each broker's report the batching of the bundles that it covers.
func (s *step) batchReports() {
	for i := range s.brokers {
		b := &s.brokers[i]
		if b.MovedAt == 0 || s.h.UsualBatch != s.past.UsualBatch {
			b.Unbatched = s.batching(i)
		}
		s.latest[i].traffic = s.latest[i].traffic.WithUnbatched(b.Unbatched)
	}
}

// batching is unbatched for all the bundles that a broker owns now.
func (s *step) batching(broker int) float64 {
	if len(s.h.Batches) == 0 {
		return 0
	}
	var sum Traffic
	for _, k := range s.snap.Brokers[broker].Bundles {
		t, _ := measuredTraffic(&s.snap.Bundles[k])
		sum = sum.Plus(t.WithUnbatched(unbatched(s.h, s.snap.Bundles[k].Name)))
	}
	return ratio(sum.Unbatched, sum.Messages)
}

// costed returns a bundle's traffic with its batching and the CPU that is attributed to it.
func costed(h *loadstate.History, bundle string, t Traffic) Traffic {
	t.CPU = h.Bundles[bundle].CPU
	return t.WithUnbatched(unbatched(h, bundle))
}
