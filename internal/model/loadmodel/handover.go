package loadmodel

import (
	"cmp"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// handOver moves the traffic of a broker's sealed segment to its successors in equal parts, until statistics cover
// that. Brokers renew theirs at different times, so it would otherwise count twice or not at all. A successor whose
// statistics are newer than the seal, and show its part, has been measured already.
func (s *step) handOver(source *broker, x loadstate.Handover) {
	from := s.snap.BundleIndex(x.Bundle)
	if from < 0 { // its owner is not compared, because a standby learns of a new one only from statistics
		return
	}
	had := adjustedReading(&s.snap.Bundles[from], s.h).Traffic
	passed := trafficFrom(had.rates()).Minus(trafficFrom(x.Left))
	sent := trafficFrom(x.Traffic)
	if passed.BytesIn > notable*had.BytesIn { // otherwise its statistics or its neighbor's handover have shown the seal
		s.setHandedOver(&s.snap.Bundles[from], had.Minus(passed), true)
		sent, source.h.Shed = cmp.Or(sent, passed), s.Cost(passed).plus(source.h.Shed)
	}
	if sent.BytesIn == 0 {
		return
	}
	part := sent.Times(1 / float64(len(x.To)))
	for _, hash := range x.To {
		to := cluster.BundleWith(s.snap.Bundles, s.snap.Bundles[from].Namespace, hash)
		if to < 0 {
			continue
		}
		b := &s.snap.Bundles[to]
		r := adjustedReading(b, s.h)
		if r.At == 0 { // an estimate would be the traffic that its owner has just lost
			r.Traffic = Traffic{}
		}
		measured := to != from && r.Quality != loadstate.Sampled && s.now-r.At < x.Age &&
			r.Traffic.BytesIn >= clearly*part.BytesIn
		if !measured {
			s.setHandedOver(b, r.Traffic.Plus(part), s.h.Surges[b.Name].Delayed)
		}
		if owner := s.broker(b.Owner); owner != nil {
			s.passOnCatchUp(part, source, owner)
		}
	}
	s.booked = nil
}

// setHandedOver replaces a bundle's statistics. If they have a sealed segment, they must not count for showing more.
func (s *step) setHandedOver(b *balance.Bundle, t Traffic, hasSealed bool) {
	s.h.Surges[b.Name] = loadstate.Surge{Traffic: t.rates(), Since: s.now, At: s.now, Delayed: hasSealed}
	if owner := s.broker(b.Owner); owner != nil {
		owner.h.MovedAt, owner.h.SettlingSince = s.now, cmp.Or(owner.h.SettlingSince, s.now)
	}
}

// emptied reports whether an entry says that a bundle has handed over all that its producers sent.
func emptied(x loadstate.Surge) bool { return x.Delayed && !x.AtLeast && x.Traffic == [3]float64{} }
