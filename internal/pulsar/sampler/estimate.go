package sampler

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	maxTopics  = 48  // whose counters are read in a round
	maxBundles = 256 // in a sample
	// quorum is how many topics of a namespace must be read before its others are taken to have changed like them.
	quorum = 5
)

func bytes(r cluster.Rates) float64 { return r[0] + r[1] }

// sampled reports whether a topic belongs to clients and is still on the broker.
func sampled(t cluster.ActiveTopic, in input) bool {
	return event.IsOrdinary(t.Bundle) && in.owns(t.Bundle)
}

// hasCounters is false for a segment of a scalable topic (Pulsar 5), whose statistics have only periodic rates.
func hasCounters(t cluster.ActiveTopic) bool { return !strings.HasPrefix(t.Topic, "segment://") }

// byTraffic sorts topics, busiest first.
func byTraffic(active []cluster.ActiveTopic) []cluster.ActiveTopic {
	slices.SortFunc(active, func(a, b cluster.ActiveTopic) int {
		return cmp.Or(cmp.Compare(bytes(b.Rates), bytes(a.Rates)), strings.Compare(a.Topic, b.Topic))
	})
	return active
}

// choose picks the topics to read from a sorted list: half are the busiest, and the others stand for equal parts of the
// remaining traffic.
func choose(active []cluster.ActiveTopic) []cluster.ActiveTopic {
	active = slices.DeleteFunc(slices.Clone(active), func(t cluster.ActiveTopic) bool { return !hasCounters(t) })
	if len(active) <= maxTopics {
		return active
	}
	chosen, rest, left := slices.Clone(active[:maxTopics/2]), active[maxTopics/2:], 0.0
	for _, t := range rest {
		left += bytes(t.Rates)
	}
	passed := 0.0
	for i, t := range rest {
		open := maxTopics - len(chosen)
		if passed += bytes(t.Rates); open > 0 && (passed >= left/float64(open) || len(rest)-i <= open) {
			chosen, left, passed = append(chosen, t), left-passed, 0
		}
	}
	return chosen
}

// bundleRates adds up the topics by bundle, in whole numbers. A topic that was not counted has its statistics, times
// the median growth of its namespace. Replication grows with what is published.
func bundleRates(active []cluster.ActiveTopic, counted map[string]cluster.Rates) map[string]cluster.Rates {
	growths := map[string]*[3][]float64{}
	for _, t := range active {
		r, ok := counted[t.Topic]
		namespace := event.NamespaceOf(t.Bundle)
		if growths[namespace] == nil {
			growths[namespace] = new([3][]float64)
		}
		for f := range r {
			if local := t.Rates[f] - t.Replicated[f]; ok && local > 0 {
				growths[namespace][f] = append(growths[namespace][f], r[f]/local)
			}
		}
	}
	for _, g := range growths {
		for f := range g {
			slices.Sort(g[f])
		}
	}
	bundles := map[string]cluster.Rates{}
	for _, t := range active {
		sum, listed := bundles[t.Bundle]
		if !listed && len(bundles) == maxBundles {
			continue // those of the busiest topics are kept, which are the same in every window
		}
		r, ok := counted[t.Topic]
		for f := 0; f < len(r) && !ok; f++ {
			r[f] = t.Rates[f] - t.Replicated[f]
			if g := growths[event.NamespaceOf(t.Bundle)][f]; len(g) >= quorum {
				r[f] *= g[(len(g)-1)/2]
			}
		}
		replication := 1.0
		if t.Rates[0] > 0 {
			replication = r[0] / t.Rates[0]
		}
		for f := range sum {
			sum[f] += math.Round(r[f] + replication*t.Replicated[f])
		}
		bundles[t.Bundle] = sum
	}
	return bundles
}
