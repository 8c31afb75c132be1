package loadmodel

import (
	"cmp"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// Withheld is the demand of a segment whose clients wait, as a multiple of what they get. The true one is unknown.
const Withheld = 1.2

// takeHandovers applies those of a broker's sample. An adopted history can have them already.
func (s *step) takeHandovers(b *broker) {
	if len(b.Sample.Handovers) == 0 || b.Sample.At == b.h.HandedAt {
		return
	}
	b.h.HandedAt = b.Sample.At
	for _, x := range b.Sample.Handovers {
		s.handOver(b, x)
	}
}

// handOver moves the traffic of a broker's sealed segment to its successors in equal parts, until statistics cover
// that. Brokers renew theirs at different times, so it would otherwise count twice or not at all. A successor whose
// statistics are newer than the seal, and show its part, has been measured already.
func (s *step) handOver(source *broker, x loadstate.Handover) {
	from := s.snap.BundleIndex(x.Bundle)
	if from < 0 { // its owner is not compared, because a standby learns of a new one only from statistics
		return
	}
	waited := s.h.Surges[x.Bundle].AtLeast
	had := adjustedReading(&s.snap.Bundles[from], s.h).Traffic
	passed := trafficFrom(had.rates()).Minus(trafficFrom(x.Left))
	var successors []int
	for _, hash := range x.To {
		successors = append(successors, cluster.BundleWith(s.snap.Bundles, s.snap.Bundles[from].Namespace, hash))
	}
	sent := trafficFrom(x.Traffic)
	if slices.Contains(successors, from) { // what the bundle has had can include a part that its neighbor has passed on
		sent = Traffic{}
	}
	if passed.BytesIn > notable*had.BytesIn { // otherwise its statistics or its neighbor's handover have shown the seal
		sent = cmp.Or(sent, passed)
	}
	if sent.BytesIn == 0 {
		return
	}
	s.setHandedOver(&s.snap.Bundles[from], had.Minus(passed))
	source.h.Shed = s.Cost(passed).plus(source.h.Shed)
	if waited {
		sent = sent.Times(Withheld)
	}
	part := sent.Times(1 / float64(len(x.To)))
	for _, to := range successors {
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
			s.setHandedOver(b, r.Traffic.Plus(part))
		}
		if owner := s.broker(b.Owner); owner != nil {
			s.passOnCatchUp(Traffic{}, source, owner) // for a fixed time, because it is unknown which half has the backlog
		}
	}
	s.booked = nil
}

// setHandedOver replaces a bundle's statistics. The next ones must not count for showing more: they have the last
// deliveries of a sealed segment, or only the first seconds of a new one, in which its consumers catch up.
func (s *step) setHandedOver(b *balance.Bundle, t Traffic) {
	s.h.Surges[b.Name] = loadstate.Surge{Traffic: t.rates(), Since: s.now, At: s.now, Delayed: true}
	if owner := s.broker(b.Owner); owner != nil {
		owner.h.MovedAt, owner.h.SettlingSince = s.now, cmp.Or(owner.h.SettlingSince, s.now)
	}
}

// emptied reports whether an entry says that a bundle has handed over all that its producers sent.
func emptied(x loadstate.Surge) bool { return x.Delayed && !x.AtLeast && x.Traffic == [3]float64{} }
