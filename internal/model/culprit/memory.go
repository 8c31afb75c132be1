package culprit

import (
	"maps"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// Baselines keeps two baselines of a broker, because its latest list may already show the beginning of a surge. The
// zero value has none.
type Baselines struct{ older, newer *Baseline }

// Add takes in a baseline, given the broker's statistics interval.
func (s *Baselines) Add(b *Baseline, interval time.Duration) {
	switch {
	case s.newer == nil, !b.sameBundles(s.newer):
		s.older, s.newer = nil, b
	case b.at.Sub(s.newer.at) >= 2*interval:
		s.older, s.newer = s.newer, b
	}
}

// Before returns the baseline for trouble that was first seen at a time, or nil. One from before a move is of no use if
// the broker has been calm since.
func (s *Baselines) Before(onset time.Time, interval time.Duration) *Baseline {
	if s.older != nil && onset.Sub(s.newer.at) < 2*interval {
		return s.older
	}
	return s.newer
}

// Keep forgets the namespaces in which the broker no longer has bundles, given those that it has by namespace.
func (s *Baselines) Keep(owned map[string][]string) {
	for _, b := range []*Baseline{s.older, s.newer} {
		if b != nil {
			maps.DeleteFunc(b.bundles, func(namespace string, _ []event.Range) bool { return owned[namespace] == nil })
		}
	}
}

// sameBundles reports whether the broker owned the same bundles in both.
func (b *Baseline) sameBundles(other *Baseline) bool {
	return maps.EqualFunc(b.bundles, other.bundles, func(x, y []event.Range) bool {
		return len(x) == len(y) && !slices.ContainsFunc(x, func(r event.Range) bool { return !slices.Contains(y, r) })
	})
}

// A live rate is taken over at least leastSpan and, if the readings allow it, at most longestSpan.
const leastSpan, longestSpan = 2 * time.Second, 15 * time.Second

// Counters turns readings of topics' counters into rates. The zero value has none.
type Counters struct{ topics map[string][]reading }

type reading struct {
	at     time.Time
	totals cluster.Rates
}

// Add takes in a topic's counters, unless it has later ones.
func (c *Counters) Add(topic string, at time.Time, totals cluster.Rates) {
	if c.topics == nil {
		c.topics = map[string][]reading{}
	}
	kept := c.topics[topic]
	if n := len(kept); n > 0 {
		last := kept[n-1]
		if !at.After(last.at) {
			return
		}
		if totals[0] < last.totals[0] || totals[1] < last.totals[1] || totals[2] < last.totals[2] { // it was reloaded
			kept = nil
		}
	}
	for len(kept) > 1 && at.Sub(kept[0].at) > longestSpan && at.Sub(kept[1].at) >= leastSpan {
		kept = kept[1:]
	}
	c.topics[topic] = append(kept, reading{at, totals})
}

// Forget drops the topics that have not been read since a time.
func (c *Counters) Forget(since time.Time) {
	maps.DeleteFunc(c.topics, func(_ string, r []reading) bool { return r[len(r)-1].at.Before(since) })
}

// Rates returns the latest rates of the topics whose readings reach back little before the onset of some trouble.
func (c *Counters) Rates(onset time.Time) map[string]cluster.Rates {
	all := map[string]cluster.Rates{}
	for topic, r := range c.topics {
		for len(r) > 2 && r[0].at.Before(onset) && r[len(r)-1].at.Sub(r[1].at) >= leastSpan {
			r = r[1:]
		}
		first, last := r[0], r[len(r)-1]
		span := last.at.Sub(first.at)
		if span < leastSpan || onset.Sub(first.at) > longestSpan {
			continue
		}
		var rates cluster.Rates
		for f := range rates {
			rates[f] = (last.totals[f] - first.totals[f]) / span.Seconds()
		}
		all[topic] = rates
	}
	return all
}
