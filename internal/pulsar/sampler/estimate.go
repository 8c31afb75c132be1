package sampler

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	maxBundles = 256 // in a sample
	// quorum is how many topics of a namespace must be read before its others are taken to have changed like them.
	quorum = 5
)

func bytes(r cluster.Rates) float64 { return r[0] + r[1] }

// bundleRates adds up the topics by bundle, in whole numbers. A topic that was not counted has its statistics, times
// the median growth of its namespace. Replication grows with what is published.
func bundleRates(active []*topic, counted map[*topic]cluster.Rates) map[string]cluster.Rates {
	growths := map[string]*[3][]float64{}
	for _, t := range active {
		r, ok := counted[t]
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
		r, ok := counted[t]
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
