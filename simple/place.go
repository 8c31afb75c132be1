package simple

import (
	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/topics/event"
)

// Why a broker was chosen for a bundle, or none.
var (
	// alreadyAssigned: the bundle was promised to this broker before.
	alreadyAssigned = plan.Code{ID: "ALREADY_ASSIGNED", Template: "the bundle was already assigned to {broker}"}
	// preallocatedGone: it was promised to a broker that is not registered any more (Options.CheckPreallocated).
	preallocatedGone = plan.Code{ID: "ASSIGNED_TO_GONE",
		Template: "{broker}, which the bundle was assigned to, is not registered"}
	// noneAllowed: policies allow no broker.
	noneAllowed = plan.Code{ID: "NO_BROKER_ALLOWED", Template: "none of {brokers} brokers is eligible"}
	// notRanked: no candidate has ever reported its load.
	notRanked = plan.Code{ID: "NOT_RANKED", Template: "none of {candidates} candidates has a load report"}
)

// Place implements balance.Manager. It may change the given state in place: with leastLoadedServer and
// leastMsgPerSecond the bundle counts as pre-allocated on its broker until that reports it. Pulsar: getLeastLoaded.
func (m *Manager) Place(snap *balance.Snapshot, bundle string, state balance.State, rnd balance.Rand,
	trace *plan.Trace) (plan.Decision, balance.State) {
	st := m.ranked(snap, state)
	d := plan.Decision{Action: plan.Place, Bundle: bundle}
	if i := snap.BundleIndex(bundle); i >= 0 {
		carry(&d, &snap.Bundles[i].Stats)
	}
	s := m.search(snap, st, bundle, trace)
	available := s.available()
	if broker, ok := s.promised(); ok {
		d.Destination, d.Why = broker, alreadyAssigned.Because(plan.S("broker", broker))
		return d, st
	}
	candidates := s.registered(s.find(available))
	switch strategy := strategyOf(snap); {
	case len(candidates) == 0 && !s.frozen.IsZero():
		d.Why = s.frozen
	case len(candidates) == 0:
		d.Why = noneAllowed.Because(plan.N("brokers", len(available)), plan.S("namespace", s.namespace))
	case strategy == weightedRandomSelection:
		d.Destination, d.Why = m.weighted(candidates, rnd)
	default:
		d.Destination, d.Why = s.least(candidates, strategy == leastMsgPerSecond)
	}
	return d, st
}

// carry fills in what moves with a bundle.
func carry(d *plan.Decision, s *event.NamespaceBundleStats) {
	d.Throughput, d.MsgRate, d.Topics = s.MsgThroughputIn+s.MsgThroughputOut, s.MsgRateIn+s.MsgRateOut, s.Topics
}

// promised is the broker that the bundle is pre-allocated on, the first in the order of the rankings.
func (s *search) promised() (string, bool) {
	for at := range s.st.Rankings {
		if _, ok := s.st.index.given[at][s.bundle]; !ok {
			continue
		}
		r := &s.st.Rankings[at]
		if !s.m.Options.CheckPreallocated || s.snap.BrokerIndex(r.Broker) >= 0 {
			return r.Broker, true
		}
		s.st.withdraw(at, s.bundle)
		s.trace.Skip(s.bundle, r.Broker, "", s.trace.Because(preallocatedGone, plan.S("broker", r.Broker)))
	}
	return "", false
}

// withdraw takes a promise back.
func (st *State) withdraw(at int, bundle string) {
	r := &st.Rankings[at]
	r.Preallocated = without(r.Preallocated, bundle)
	subtractQuota(&r.PreallocatedQuota, st.Quotas.Of(bundle))
	r.reckon(float64(st.Factor))
	delete(st.index.given[at], bundle)
}
