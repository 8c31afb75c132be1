package drain

import (
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

// countSlack is how many more topics than a bundle's first destination another one may end with, as a fraction.
const countSlack = 0.1

// spreader changes the destinations of a drain so that namespaces and partitioned topics end on more brokers and zones.
type spreader struct {
	*placer
	spread   *placement.Spread
	crowding []float64 // by broker: its topics before any change
}

// spreadFamilies redirects each bundle, busiest first, or exchanges its destination with another's. The more loaded of
// the two brokers bounds the load and the topics of both, up to a slack.
func (p *placer) spreadFamilies(all []*departure, leaving []string) {
	s := spreader{placer: p, spread: placement.NewSpread(p.Snapshot, p.load.Scale,
		func(i int) (int, loadmodel.Traffic) { return p.load.Owner(i), p.load.Bundle(i) }, leaving...)}
	for b := range p.size {
		s.crowding = append(s.crowding, s.topics(b))
	}
	for i, d := range all {
		partners := all[:min(len(all), maxExchanged)]
		if i >= maxExchanged {
			partners = nil
		}
		s.redirect(d, partners)
	}
}

func (s *spreader) topics(broker int) float64 { return s.counts.TopicsOn(broker) / s.size[broker] }

// redirect makes the change of one bundle's destination that spreads most.
func (s *spreader) redirect(d *departure, partners []*departure) {
	from, to, best := d.to, -1, 0.0
	var back *departure
	crowding := s.spread.Crowding(d.bundle, from)
	try := func(broker int, other *departure) {
		relief := crowding - s.spread.Crowding(d.bundle, broker)
		if relief < 1e-3 || !s.suits(broker, d) || other != nil && !s.suits(from, other) {
			return
		}
		gain := s.spread.Gain(d.bundle, broker)
		if other != nil {
			s.spread.Move(d.bundle, broker)
			gain += s.spread.Gain(other.bundle, from)
			s.spread.Move(d.bundle, from)
		}
		if gain > best+1e-6 && s.fits(broker, from, d, other) && (other == nil || s.fits(from, broker, other, d)) {
			to, back, best = broker, other, gain
		}
	}
	for _, broker := range d.allowed {
		try(broker, nil)
	}
	for _, other := range partners {
		try(other.to, other)
	}
	if back != nil {
		s.assign(back, from)
		s.spread.Move(back.bundle, from)
	}
	if to >= 0 {
		s.assign(d, to)
		s.spread.Move(d.bundle, to)
	}
}

// suits reports whether a bundle may go to a broker, and nothing speaks more against it than against its destination.
func (s *spreader) suits(broker int, d *departure) bool {
	return s.accepts(broker, d, placement.None) && s.objection(broker, d) <= s.objection(d.to, d)
}

// fits reports whether a broker can take one bundle that was meant for a peer, and give it another or none.
func (s *spreader) fits(broker, peer int, gained, lost *departure) bool {
	more, topics := gained.traffic, s.counts.Topics(gained.bundle)
	if lost != nil {
		more, topics = more.Minus(lost.traffic), topics-s.counts.Topics(lost.bundle)
	}
	after := s.pressureWith(broker, more)
	return (after <= s.pressure(broker) ||
		after <= max(s.packed[broker], s.packed[peer])*(1+loadSlack) && !s.exceedsLimit(broker, more)) &&
		s.topics(broker)+topics/s.size[broker] <= max(s.crowding[broker], s.crowding[peer]*(1+countSlack))
}
