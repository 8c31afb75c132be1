package engine

import (
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/modular"
	"github.com/ballast-lb/ballast/simple"
	"github.com/ballast-lb/ballast/topics/event"
)

// OnReports makes a load manager plan for a cluster without the Extensible one: its plans name the brokers that are
// stale.
func OnReports(m balance.Manager) balance.Manager { return &onReports{m} }

type onReports struct{ balance.Manager }

// Shed implements balance.Manager.
func (m *onReports) Shed(snap *balance.Snapshot, state balance.State, rnd balance.Rand, trace *plan.Trace) (plan.Plan,
	balance.State) {
	seen := snap
	if own, ok := m.Manager.(*simple.Manager); ok {
		state = own.Update(snap, state) // brokers are ranked with everything that they serve
		seen = movable(snap, trace)
	}
	p, next := m.Manager.Shed(seen, state, rnd, trace)
	for i := range snap.Brokers {
		if b := &snap.Brokers[i]; !b.Stale.IsZero() {
			trace.Skip("", b.ID, "", b.Stale)
		}
	}
	// As its Update does, which runs in the views: what is remembered of brokers that are gone is forgotten.
	if st, ok := next.(*modular.State); ok && next != state {
		st.BrokersChanged(snap.BrokerIDs())
	}
	return p, next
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
