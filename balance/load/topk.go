package load

import (
	"slices"

	"github.com/ballast-lb/ballast/topics/event"
)

// TopKRules say which bundles may appear in a broker's report of its heaviest bundles.
type TopKRules struct {
	K            int      // most bundles in the report; loadBalancerMaxNumberOfBundlesInBundleLoadReport
	Excluded     []string // namespaces never shed; loadBalancerSheddingExcludedNamespaces
	WithPolicies bool     // also bundles under a policy; loadBalancerSheddingBundlesWithPoliciesEnabled
	// HasPolicy says whether a namespace has an isolation policy or an anti-affinity group. Its error ends the report.
	// nil = no namespace has one.
	HasPolicy func(namespace string) (bool, error)
}

// TopK is the report of a broker's heaviest bundles, lightest first, made from the stats of all its bundles. Which of
// bundles of equal load are taken follows from the order of stats. Pulsar: TopKBundles.update.
func TopK(stats []event.NamedBundleStats, r TopKRules) ([]event.BundleLoad, error) {
	heap := make([]*event.NamedBundleStats, 0, len(stats))
	for i := range stats {
		s := &stats[i]
		may, err := r.allow(s)
		if err != nil {
			return nil, err
		}
		if may {
			heap = append(heap, s)
		}
	}
	k := min(r.K, len(heap))
	if k <= 0 {
		return nil, nil
	}
	selectGreatest(heap, k, compareLoad)
	top := make([]event.BundleLoad, k)
	for i, s := range heap[:k] {
		top[k-1-i] = event.BundleLoad{BundleName: s.Bundle, Stats: s.Stats}
	}
	return top, nil
}

func compareLoad(x, y *event.NamedBundleStats) int { return x.Stats.Compare(y.Stats) }

// allow says whether a bundle may appear in the report.
func (r *TopKRules) allow(s *event.NamedBundleStats) (bool, error) {
	ns := event.NamespaceOf(s.Bundle)
	if Throughput(&s.Stats) == 0 || !event.IsOrdinary(ns) {
		return false, nil
	}
	if !r.WithPolicies && r.HasPolicy != nil {
		if has, err := r.HasPolicy(ns); has || err != nil {
			return false, err
		}
	}
	return !slices.Contains(r.Excluded, ns), nil
}
