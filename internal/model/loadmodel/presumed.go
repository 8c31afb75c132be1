package loadmodel

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
)

// Brokers that report the same capacity are usually the same kind of machine. If one of them has shown less, the others
// would attract all the load at their reported capacity, so they are presumed to have its limit. That is a guess, which
// only keeps moves from overfilling them.

const (
	// presumedFull is the most that a presumed limit makes of a broker's usage, as a fraction of the overload threshold.
	// The broker is then not overloaded, but has no room for another bundle.
	presumedFull = 0.97
	// refuted is the multiple of a presumed limit that shows, once a broker has carried it, that the guess is wrong.
	refuted = 1.25
	// reliefPatience is how long, in ms, a guess may leave waiting clients without a destination.
	reliefPatience = 20_000
)

// presumptions returns the limits that say what a kind of machine can carry, the highest first. One that is being
// tested at the broker's usual traffic does not: its peers carry as much, and would have no room for the relief.
func (s *step) presumptions() []load.ObservedLimit {
	var all []load.ObservedLimit
	add := func(broker string, l load.ObservedLimit) {
		l.From = broker
		all = append(all, l)
	}
	for id, l := range s.h.Limits {
		add(id, l)
	}
	for i := range s.brokers {
		h := &s.brokers[i].Delay
		if h.Limit.Kind == load.LimitCurrent && h.Episode.Tested && grew(h.Limit, h.Episode) {
			add(s.snap.Brokers[i].ID, h.Limit)
		}
	}
	slices.SortFunc(all, func(a, b load.ObservedLimit) int {
		return cmp.Or(cmp.Compare(b.Value, a.Value), cmp.Compare(b.At, a.At), cmp.Compare(a.Resource, b.Resource),
			cmp.Compare(a.Reported, b.Reported), cmp.Compare(a.From, b.From))
	})
	return all
}

// presumption returns the first of some limits that applies to a broker, or the zero value.
func (s *step) presumption(broker int, all []load.ObservedLimit) load.ObservedLimit {
	for _, l := range all {
		if s.snap.Brokers[broker].Estimated || s.latest[broker].limit[l.Resource] == l.Reported {
			return l
		}
	}
	return load.ObservedLimit{}
}

// presumeLimits gives each broker without a limit of its own a presumed one, if there is any.
func (s *step) presumeLimits(p *prices) {
	all, blocked := s.presumptions(), s.reliefIsBlocked()
	for i := range s.brokers {
		h := &s.brokers[i].Delay
		l := s.presumption(i, all)
		if s.holds(h.Last, i) && !h.Last.Verified {
			l = h.Last
		}
		if l.From == s.snap.Brokers[i].ID { // an earlier release has stored it
			l.From = ""
		}
		applies := l.Value > 0 && h.Proven[l.Resource] < refuted*l.Value
		if h.AtPresumed = false; applies && h.Limit.Kind == "" && s.latest[i].ok {
			s.presume(p, i, l)
		}
		if h.AtPresumed && blocked {
			h.Limit, h.AtPresumed = load.ObservedLimit{}, false
		}
		if h.Limit.Kind != s.past.Brokers[s.snap.Brokers[i].ID].Delay.Limit.Kind {
			s.h.Revision = s.past.Revision + 1
		}
	}
}

// reliefIsBlocked reports whether a broker should shed load, and no bundle has left it for a while.
func (s *step) reliefIsBlocked() bool {
	return slices.ContainsFunc(s.brokers, func(b load.BrokerHistory) bool {
		h := b.Delay
		due := h.Relief == load.ReliefDue || h.Relief == load.ReliefFailing
		return due && s.snap.Now-max(h.Episode.Began, h.ShedAt) > reliefPatience
	})
}

// presume gives a broker a limit as a presumed one, raised so that it overloads the broker neither now nor at the most
// that it has reported. While the broker exceeds the guess, the limit does not fall again: a capacity that followed the
// load would keep bundles moving.
func (s *step) presume(p *prices, broker int, l load.ObservedLimit) {
	h, w := &s.brokers[broker].Delay, weightsOf(s.snap, s.h.Weights)
	least := func(usage Vector) (limit float64) {
		for r, weight := range (Vector{w.CPU, w.BandwidthIn, w.BandwidthOut}) {
			if (r == CPU) == (l.Resource == CPU) {
				limit = max(limit, max(1, weight)*usage[r]/(presumedFull*min(overloadLimit(s.snap), 1)))
			}
		}
		return math.Ceil(limit)
	}
	l.Kind, l.Verified, l.Value = load.LimitPresumed, false, max(l.Value, least(h.Proven))
	if needed := least(s.modelled(p, broker)); needed >= presumedFull*l.Value {
		h.AtPresumed, l.Value = true, max(l.Value, needed)
		if before := s.past.Brokers[s.snap.Brokers[broker].ID].Delay.Limit; before.Kind == load.LimitPresumed {
			l.Value = max(l.Value, before.Value)
		}
	}
	if l.Reported == 0 || l.Value < l.Reported {
		h.Limit = l
	}
}

// AtPresumedLimit reports whether a broker carries as much as it is presumed to be able to. It is not overloaded then,
// but should receive no bundles.
func (s *Scale) AtPresumedLimit(broker int) bool {
	h := s.delayOf(broker)
	return h.AtPresumed && h.Limit.Kind == load.LimitPresumed
}

// WithoutPresumptions returns a snapshot in which no broker has a presumed limit, for conclusions that a guess must not
// lead to. That is snap itself if none has one.
func WithoutPresumptions(snap *balance.Snapshot) *balance.Snapshot {
	if snap == nil || snap.History == nil {
		return snap
	}
	var brokers map[string]load.BrokerHistory
	for id, b := range snap.History.Brokers {
		if b.Delay.Limit.Kind == load.LimitPresumed {
			if brokers == nil {
				brokers = maps.Clone(snap.History.Brokers)
			}
			b.Delay.Limit = load.ObservedLimit{}
			brokers[id] = b
		}
	}
	if brokers == nil {
		return snap
	}
	out, h := *snap, *snap.History
	out.History, h.Brokers = &h, brokers
	return &out
}
