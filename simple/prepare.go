package simple

import (
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/topics/event"
)

// PrepareShed returns the snapshot and the state to pass to Shed for a plan that will be executed. Brokers are ranked
// with everything they serve; bundles that cannot move are then hidden.
func (m *Manager) PrepareShed(snap *balance.Snapshot, state balance.State, trace *plan.Trace) (*balance.Snapshot,
	balance.State) {
	state = m.Update(snap, state)
	return movable(snap, trace), state
}

// movable is the snapshot with the bundles left out of Simple reports that are never moved: those of system namespaces
// and of loadBalancerSheddingExcludedNamespaces. Simple's rules look at the heaviest bundle of a broker alone. One that
// the guard holds back every time would keep all others where they are.
func movable(snap *balance.Snapshot, trace *plan.Trace) *balance.Snapshot {
	out := *snap
	out.Brokers = slices.Clone(snap.Brokers)
	for i := range out.Brokers {
		b := &out.Brokers[i]
		if b.Report == nil {
			continue
		}
		r := *b.Report
		r.BundleStats = nil
		for _, s := range b.Report.BundleStats {
			if snap.Stays[s.Bundle] {
				continue
			}
			if why := policy.Unmanaged(event.NamespaceOf(s.Bundle),
				snap.Settings.LoadBalancerSheddingExcludedNamespaces); !why.IsZero() {
				trace.Skip(s.Bundle, b.ID, "", why)
				continue
			}
			r.BundleStats = append(r.BundleStats, s)
		}
		b.Report = &r
	}
	return &out
}
