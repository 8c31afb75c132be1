package brokerwatch

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/topics/event"
)

// How many topics' counters are read in a round: usually, and once those have left it open whether the broker is
// overloaded. The busiest are among both.
const usualTopics, wideTopics, busiestTopics = 48, 144, 24

// choose sorts topics by traffic, and picks up to n to read: the busiest, and a systematic sample of the rest, with
// probability proportional to traffic and in the order of namespaces, so that each namespace gets its share.
// Neighbors are far apart in the result, so that a rotation soon meets one of any group.
func choose(active []*topic, n int) (chosen []*topic) {
	slices.SortFunc(active, func(a, b *topic) int {
		return cmp.Or(cmp.Compare(bytes(b.Rates), bytes(a.Rates)), strings.Compare(a.Topic, b.Topic))
	})
	var rest []*topic
	left := 0.0
	for _, t := range active {
		t.chosen, t.weight = false, 0
		if !t.gone {
			rest, left = append(rest, t), left+bytes(t.Rates)
		}
	}
	take := func(t *topic, weight float64) {
		t.chosen, t.weight, t.place = true, weight, math.Mod(float64(len(chosen))*math.Phi, 1)
		chosen = append(chosen, t)
	}
	open := func() int { return n - len(chosen) }
	for len(rest) > 0 && open() > 0 &&
		(len(chosen) < busiestTopics || len(rest) <= open() || bytes(rest[0].Rates) >= left/float64(open())) {
		take(rest[0], 0)
		rest, left = rest[1:], left-bytes(rest[0].Rates)
	}
	slices.SortStableFunc(rest, func(a, b *topic) int {
		return strings.Compare(event.NamespaceOf(a.Bundle), event.NamespaceOf(b.Bundle))
	})
	step := left / float64(max(open(), 1))
	next := step / 2
	for _, t := range rest {
		if next -= bytes(t.Rates); next < 0 && open() > 0 {
			take(t, step-bytes(t.Rates))
			next += step
		}
	}
	slices.SortFunc(chosen, func(a, b *topic) int { return cmp.Compare(a.place, b.place) })
	return chosen
}
