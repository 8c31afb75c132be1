package loadmodel

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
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

// presumptions returns the limits that say what a kind of machine can carry. One that is being tested at the broker's
// usual traffic does not: its peers carry as much, and would have no room for the relief.
func (s *step) presumptions() []loadstate.ObservedLimit {
	limits := map[string]loadstate.ObservedLimit{}
	for _, b := range s.brokers {
		h := &b.h.Delay
		if h.Limit.Kind == loadstate.LimitCurrent && (h.Episode.Tested || s.h.FullAt != 0) && s.exceedsUsual(b) {
			limits[b.ID] = h.Limit
		}
	}
	return ranked(limits, ranked(s.h.Limits)...)
}

// ranked returns some limits, by broker id, together with others that name their broker, the highest first.
func ranked(limits map[string]loadstate.ObservedLimit, others ...loadstate.ObservedLimit) []loadstate.ObservedLimit {
	all := slices.Clone(others)
	for id, l := range limits {
		l.From = id
		all = append(all, l)
	}
	slices.SortFunc(all, func(a, b loadstate.ObservedLimit) int {
		return cmp.Or(cmp.Compare(b.Value, a.Value), cmp.Compare(b.At, a.At), cmp.Compare(a.Resource, b.Resource),
			cmp.Compare(a.Reported, b.Reported), cmp.Compare(a.From, b.From))
	})
	return all
}

// exceedsUsual reports whether a broker's limit is clearly more than its bundles used before any sample. Those that a
// relief has taken from it count too.
func (s *step) exceedsUsual(b *broker) bool {
	l, usual := b.h.Delay.Limit, Traffic{}
	for bundle := range bundlesOf(s.snap, b.Broker) {
		usual = usual.Plus(readingOf(bundle, s.h).Traffic)
	}
	for _, name := range slices.Sorted(maps.Keys(s.h.RelievedFrom)) {
		if i := s.snap.BundleIndex(name); i >= 0 && s.h.RelievedFrom[name] == b.ID {
			usual = usual.Plus(readingOf(&s.snap.Bundles[i], s.h).Traffic)
		}
	}
	return grew(l, b.h.Delay.Episode) || clearly*l.Value > s.Cost(usual)[l.Resource]
}

// presumption returns the first of some limits that applies to a broker, or the zero value. Hosts get network bandwidth
// in proportion to their CPU, so the limit of a link is scaled by that.
func (s *step) presumption(b *broker, all []loadstate.ObservedLimit) loadstate.ObservedLimit {
	for _, l := range all {
		if !b.Estimated && b.latest.capacity[l.Resource] != l.Reported {
			continue
		}
		from := s.past.Brokers[l.From]
		if l.Resource != CPU && !from.Estimated && !b.h.Estimated && from.Limit[CPU] > 0 && b.h.Limit[CPU] > 0 {
			l.Value = math.Round(l.Value * b.h.Limit[CPU] / from.Limit[CPU])
		}
		return l
	}
	return loadstate.ObservedLimit{}
}

// presumeLimits gives each broker without a limit of its own a presumed one, if there is any.
func (s *step) presumeLimits() {
	all, blocked := s.presumptions(), slices.ContainsFunc(s.brokers, s.reliefIsBlocked)
	for _, b := range s.brokers {
		h, l := &b.h.Delay, s.presumption(b, all)
		applies := l.Value > 0 && h.Proven[l.Resource] < refuted*l.Value
		if h.AtPresumed = false; applies && h.Limit.Kind == "" && b.latest.ok {
			s.presume(b, l)
		}
		if h.AtPresumed && blocked { // it takes a step beyond the guess, which it then proves or refutes
			h.Limit.Value, h.AtPresumed = math.Ceil(refuted*s.leastLimit(l, s.modelled(b))), false
		}
		s.revised = s.revised || h.Limit.Kind != s.past.Brokers[b.ID].Delay.Limit.Kind
	}
}

// reliefIsBlocked reports whether a broker should shed load, and no bundle has left it for a while. One that is alone
// with a busy bundle has nothing to gain from a peer like itself.
func (s *step) reliefIsBlocked(b *broker) bool {
	if !b.mustShed() || s.h.FullAt != 0 || s.now-max(b.h.Delay.Episode.Began, b.h.Delay.ShedAt) <= reliefPatience {
		return false
	}
	_, _, waiting := s.backlogOf(b)
	return waiting != 1
}

// presume gives a broker a limit as a presumed one, raised so that it overloads the broker neither now nor at the most
// that it has reported. While the broker exceeds the guess, the limit does not fall again: a capacity that followed the
// load would keep bundles moving.
func (s *step) presume(b *broker, l loadstate.ObservedLimit) {
	l.Kind, l.Verified, l.Value = loadstate.LimitPresumed, false, max(l.Value, s.leastLimit(l, b.h.Delay.Proven))
	if needed := s.leastLimit(l, s.modelled(b)); needed >= presumedFull*l.Value {
		b.h.Delay.AtPresumed, l.Value = true, max(l.Value, needed)
		if before := s.past.Brokers[b.ID].Delay; before.Limit.Kind == loadstate.LimitPresumed && before.AtPresumed {
			l.Value = max(l.Value, before.Limit.Value)
		}
	}
	if l.Reported == 0 || l.Value < l.Reported {
		b.h.Delay.Limit = l
	}
}

// leastLimit returns the lowest value of a limit at which a usage is no overload.
func (s *step) leastLimit(l loadstate.ObservedLimit, usage Vector) (limit float64) {
	for r, weight := range s.weight {
		if (r == CPU) == (l.Resource == CPU) {
			limit = max(limit, max(1, weight)*usage[r]/(presumedFull*min(s.threshold, 1)))
		}
	}
	return math.Ceil(limit)
}

// LacksRoom reports whether a broker should receive no bundles although it is not overloaded: it carries as much as it
// is presumed to be able to, its traffic has grown by an unknown amount, or its NIC is a guess and far busier than that
// explains.
func (s *Scale) LacksRoom(broker int) bool {
	const smaller, busy = 1.5, 0.1
	b := s.brokers[broker]
	grown, _ := delay.Grown(b.Broker)
	guessed := b.latest.guessedNIC && b.latest.usage[BandwidthIn] > busy*b.latest.capacity[BandwidthIn]
	unmeasured := !b.hasSample(s.snap.Now) || b.Delay.Suspected() // a link that is filling hides demand from a sample
	return b.h.Delay.AtPresumed && b.h.Delay.Limit.Kind == loadstate.LimitPresumed ||
		grown && s.someReliefIsDue() && unmeasured ||
		guessed && s.Fixed[broker][BandwidthIn] > (smaller-1)*s.Cost(b.latest.traffic)[BandwidthIn]
}
