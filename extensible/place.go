package extensible

import (
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/topics/event"
)

// Why a broker was chosen for a bundle, or none, besides the reasons of the placement strategies.
var (
	// chosen: the placement strategy chose the broker.
	chosen = plan.Code{ID: "PLACED", Template: "chosen among {candidates} candidates"}
	// alreadyOwned: the bundle has an owner.
	alreadyOwned = plan.Code{ID: "ALREADY_OWNED", Template: "the bundle is owned by {broker}"}
	// belongsTo: the namespace is the heartbeat or SLA namespace of a broker.
	belongsTo = plan.Code{ID: "OWN_NAMESPACE", Template: "{namespace} belongs to {broker}"}
	// ownerGone: the broker that the namespace belongs to is not registered.
	ownerGone = plan.Code{ID: "NAMESPACE_OF_A_BROKER_GONE",
		Template: "{namespace} belongs to {broker}, which is not registered"}
	// noneLeft: no broker may take the bundle.
	noneLeft = plan.Code{ID: "NO_BROKER_ALLOWED", Template: "none of {brokers} brokers is eligible"}
)

// selection is what the placements on one snapshot share.
type selection struct {
	cycle   *Cycle
	scratch []int
}

// Place implements balance.Manager: the broker of a bundle, which is its owner if it has one. It changes the state in
// place. Without a trace it allocates only on the first call with a snapshot; the reason then has no numbers. Pulsar:
// ExtensibleLoadManagerImpl.assign and selectAsync.
func (m *Manager) Place(snap *balance.Snapshot, bundle string, state balance.State, rnd balance.Rand,
	trace *plan.Trace) (plan.Decision, balance.State) {
	st := stateOf(state)
	d := plan.Decision{Action: plan.Place, Bundle: bundle}
	if i := snap.BundleIndex(bundle); i >= 0 {
		b := &snap.Bundles[i]
		d.Throughput, d.MsgRate, d.Topics = load.Throughput(&b.Stats), load.MsgRate(&b.Stats), b.Stats.Topics
		if b.Owner != "" {
			return st.placed(d, b.Owner, Skip, trace.Because(alreadyOwned, plan.S("broker", b.Owner))), st
		}
	}
	ns := event.NamespaceOf(bundle)
	if event.IsBrokerBound(ns) {
		broker := ns[strings.LastIndexByte(ns, '/')+1:]
		switch registered := snap.BrokerIndex(broker) >= 0; {
		case registered:
			d.Destination, d.Label = broker, Success
			d.Why = trace.Because(belongsTo, plan.S("namespace", ns), plan.S("broker", broker))
			return d, st
		case strings.HasPrefix(ns, "pulsar/"):
			return st.placed(d, "", Failure, trace.Because(ownerGone, plan.S("namespace", ns), plan.S("broker", broker))), st
		} // an SLA namespace whose broker is gone may go anywhere
	}
	candidates := m.candidates(snap, bundle, st, trace)
	if len(candidates) == 0 {
		d.Why = trace.Because(noneLeft, plan.N("brokers", len(snap.Brokers)))
		return d, st
	}
	placer := m.Placer
	if len(snap.Settings.LoadBalancerSheddingExcludedNamespaces) > 0 &&
		slices.Contains(snap.Settings.LoadBalancerSheddingExcludedNamespaces, ns) {
		placer = roundRobinBrokerSelectionStrategy{}
	}
	i, why := placer.Place(snap, bundle, candidates, st, rnd, trace)
	if i < 0 {
		d.Why = why
		return d, st
	}
	if why.Code == "" {
		why.Code = chosen.ID
	}
	return st.placed(d, snap.Brokers[i].ID, Success, why), st
}

// placed completes a placement and counts it; that there is no broker, or that it was clear from the name, is not
// counted.
func (st *State) placed(d plan.Decision, broker, label string, why plan.Reason) plan.Decision {
	d.Destination, d.Label, d.Why = broker, label, why
	st.Counters.Assign.add(label)
	return d
}

// candidates are the brokers that may take a bundle. A filter that fails removes nothing. The slice is good until the
// next call with the state.
func (m *Manager) candidates(snap *balance.Snapshot, bundle string, st *State, trace *plan.Trace) []int {
	if st.selection == nil || st.selection.cycle.Snap != snap || trace != nil { // with a trace all is told once more
		left := func(_ string, i int, why plan.Reason) { trace.Skip(bundle, snap.Brokers[i].ID, "", why) }
		st.selection = &selection{cycle: newCycle(snap, pipeline(m.Options), m.Options, left)}
	}
	sel := st.selection
	c := sel.cycle
	if c.failed != nil {
		trace.Skip(bundle, "", "", trace.Because(filterFailed, plan.S("filter", c.failedAt),
			plan.S("error", c.failed.Error())))
	}
	if trace != nil { // without one a placement allocates nothing
		c.Left = func(i int, why plan.Reason) { trace.Skip(bundle, snap.Brokers[i].ID, "", why) }
		defer func() { c.Left = nil }()
	}
	sel.scratch = append(sel.scratch[:0], c.base...)
	left := sel.scratch
	for _, f := range c.filters[c.shared:] {
		kept, err := f.Keep(c, bundle, left)
		if err == nil {
			left = kept
		} else {
			trace.Skip(bundle, "", "", trace.Because(filterFailed, plan.S("filter", f.Name()), plan.S("error", err.Error())))
		}
	}
	return left
}
