// Package advise finds in a snapshot of a cluster what a balancer cannot mend and an operator can: too few bundles, a
// topic that is too hot, a cluster that is full, reports that cannot be true, bundles where policies no longer want
// them. It is pure.
package advise

import (
	"cmp"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/topics/event"
)

// All is everything that the snapshot alone tells, in a fixed order. An advice names a bundle (or, in Bundle, a
// namespace), a broker, or neither, and says why with the numbers that were compared.
func All(snap *balance.Snapshot) []plan.LeftOut {
	return slices.Concat(Policies(snap), Saturated(snap), MustMove(snap), Suspicious(snap), Bundles(snap), HotTopics(snap))
}

// view evaluates the policies over the registered brokers.
func view(snap *balance.Snapshot) *policy.View {
	brokers := make([]policy.Broker, len(snap.Brokers))
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		brokers[i] = policy.Broker{ID: b.ID, PersistentTopics: b.PersistentTopics, NonPersistentTopics: b.NonPersistentTopics}
	}
	return snap.Policies.Over(brokers)
}

// report is what a broker says about itself, whatever its load manager.
type report struct {
	resources  [5]event.ResourceUsage // by event.Resource
	in, out    float64                // bytes/s
	hasTraffic bool
}

// reportOf returns a broker's raw report, and false if it has none.
func reportOf(b *balance.Broker) (report, bool) {
	u, ok := b.Resources()
	t, hasTraffic := loadmodel.Reported(b)
	return report{in: t.BytesIn, out: t.BytesOut, hasTraffic: hasTraffic,
		resources: [5]event.ResourceUsage{event.CPU: u.CPU, event.Memory: u.Memory, event.DirectMemory: u.DirectMemory,
			event.BandwidthIn: u.BandwidthIn, event.BandwidthOut: u.BandwidthOut}}, ok
}

func (r *report) throughput() float64 { return r.in + r.out }

// measured says whether a figure can be one that was measured.
func measured(x float64) bool { return x >= 0 && !math.IsInf(x, 1) }

// known says whether a resource can be judged.
func known(u event.ResourceUsage) bool {
	return measured(u.Usage) && u.Limit > 0 && !math.IsInf(u.Limit, 1)
}

// median is the middle of the values, the lower one of two; 0 of none. It sorts them.
func median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	slices.SortFunc(values, cmp.Compare[float64])
	return values[(len(values)-1)/2]
}
