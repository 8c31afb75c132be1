package modular

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
)

// Why a cycle did nothing at all.
var (
	// disabled: loadBalancerEnabled or loadBalancerSheddingEnabled is off.
	disabled = plan.Code{ID: "DISABLED", Template: "{key} is false"}
	// tooFewBrokers: there is no other broker to move anything to.
	tooFewBrokers = plan.Code{ID: "TOO_FEW_BROKERS", Template: "{brokers} registered brokers, at least 2 are needed"}
	// allDropped: the strategy selected bundles, but none of them can leave.
	allDropped = plan.Code{ID: "ALL_PROPOSALS_DROPPED", Template: "none of {proposals} selected bundles can move"}
	// moving: bundles leave.
	moving = plan.Code{ID: "MOVING", Template: "shedding {bundles} of {proposals} selected bundles from {brokers} " +
		"brokers"}
)

// Why a bundle that the strategy selected is not unloaded.
var (
	// namespaceExcluded: the namespace is in loadBalancerSheddingExcludedNamespaces.
	namespaceExcluded = plan.Code{ID: "NAMESPACE_EXCLUDED",
		Template: "{namespace} is in loadBalancerSheddingExcludedNamespaces"}
	// noOtherBroker: policies allow no other broker.
	noOtherBroker = plan.Code{ID: "NO_OTHER_BROKER_ALLOWED", Template: "no other broker is eligible for {namespace}"}
	// antiAffinityEven: moving the bundle would put two namespaces of a group onto one broker.
	antiAffinityEven = plan.Code{ID: "ANTI_AFFINITY_EVEN",
		Template: "all {candidates} candidates have {least} namespaces of the anti-affinity group, this broker {current}"}
	// backToSource: the only sensible destination is the broker that the bundle is on.
	backToSource = plan.Code{ID: "FUTILE", Template: "the chosen destination {broker} already owns the bundle"}
	// noReceiver: every broker that could take the bundle is overloaded (Options.NeedReceiver).
	noReceiver = plan.Code{ID: "NO_RECEIVER",
		Template: "all {brokers} eligible brokers are above the overload threshold {threshold:%}"}
)

// Shed implements balance.Manager: one shedding cycle of the leader. Every decision is a transfer to the broker that
// the placement strategy chose. Pulsar: doLoadShedding.
func (m *Manager) Shed(snap *balance.Snapshot, state balance.State, rnd balance.Rand, trace *plan.Trace) (plan.Plan,
	balance.State) {
	balance.CheckState[*State](state, trace)
	st := stateOf(state)
	if why, skip := m.idle(snap, snap.Settings.LoadBalancerSheddingEnabled, "loadBalancerSheddingEnabled"); skip {
		return plan.Plan{At: snap.Now, Outcome: why}, st
	}
	st = st.next()
	st.forgetUnloads(snap.Now, snap.Settings.LoadBalancerSheddingGracePeriodMinutes)
	p, next := m.Shedder.Shed(snap, st, trace)
	if n, ok := next.(*State); ok && n != nil { // a strategy without memory may return nothing
		st = n
	}
	c := cycle{m: m, snap: snap, st: st, rnd: rnd, trace: trace}
	p = c.run(p)
	st.Avg.Plan = nil
	return p, st
}

// idle says whether a cycle has nothing to do, and why.
func (m *Manager) idle(snap *balance.Snapshot, enabled bool, key string) (plan.Reason, bool) {
	switch {
	case !snap.Settings.LoadBalancerEnabled:
		return disabled.Because(plan.S("key", "loadBalancerEnabled")), true
	case !enabled:
		return disabled.Because(plan.S("key", key)), true
	case len(snap.Brokers) <= 1:
		return tooFewBrokers.Because(plan.N("brokers", len(snap.Brokers))), true
	}
	return plan.Reason{}, false
}

// forgetUnloads drops the unloads whose grace period is over.
func (st *State) forgetUnloads(now, graceMinutes int64) {
	for b, at := range st.RecentlyUnloaded {
		if at < now-minutes(graceMinutes) {
			delete(st.RecentlyUnloaded, b)
		}
	}
}

// minutes is minutes in ms, saturating as Java's TimeUnit does.
func minutes(n int64) int64 {
	switch {
	case n > math.MaxInt64/60000:
		return math.MaxInt64
	case n < math.MinInt64/60000:
		return math.MinInt64
	}
	return n * 60000
}

// cycle is the part of a shedding cycle that follows the strategy.
type cycle struct {
	m     *Manager
	snap  *balance.Snapshot
	st    *State
	rnd   balance.Rand
	trace *plan.Trace
}

// run finds a destination for every bundle that the strategy selected and drops those that cannot leave.
func (c *cycle) run(p plan.Plan) plan.Plan {
	proposals := p.Decisions
	saved, assigned := c.st.Preallocated, c.st.Assigned
	if c.m.Options.CountPlanned {
		c.st.Preallocated, c.st.Assigned = saved.Clone(), nil
	}
	p.Decisions = make([]plan.Decision, 0, len(proposals))
	sources := make(map[string]bool)
	for _, d := range proposals {
		if c.settle(&d) {
			p.Decisions = append(p.Decisions, d)
			sources[d.Source] = true
		}
	}
	if c.m.Options.CountPlanned {
		c.st.Preallocated, c.st.Assigned, c.st.view = saved, assigned, nil
	}
	switch n := len(p.Decisions); {
	case n > 0:
		p.Outcome = moving.Because(plan.N("bundles", n), plan.N("proposals", len(proposals)), plan.N("brokers", len(sources)))
	case len(proposals) > 0:
		p.Outcome = allDropped.Because(plan.N("proposals", len(proposals)))
	}
	return p
}

// settle gives a proposal its destination. It is false if the bundle cannot leave.
func (c *cycle) settle(d *plan.Decision) bool {
	ns := namespaceOf(c.snap, d.Bundle)
	if slices.Contains(c.snap.Settings.LoadBalancerSheddingExcludedNamespaces, ns) {
		return c.drop(d, c.trace.Because(namespaceExcluded, plan.S("namespace", ns)))
	}
	ch := c.m.choice(c.snap, c.st, d.Bundle, c.trace)
	if why, ok := ch.mayLeave(d.Source); !ok {
		return c.drop(d, why)
	}
	if c.m.Options.NeedReceiver {
		if why, ok := ch.hasReceiver(d.Source); !ok {
			return c.drop(d, why)
		}
	}
	c.st.learn(c.snap, d.Bundle)
	i, why := ch.broker(c.rnd)
	switch {
	case i < 0:
		return c.drop(d, why)
	case c.snap.Brokers[i].ID == d.Source:
		return c.drop(d, c.trace.Because(backToSource, plan.S("broker", d.Source)))
	}
	d.Action, d.Destination = plan.Transfer, c.snap.Brokers[i].ID
	if c.m.Options.CountPlanned {
		c.st.preallocate(c.snap, d.Bundle, i, ch.data)
	}
	return true
}

// drop records why a proposal is dropped. It is always false.
func (c *cycle) drop(d *plan.Decision, why plan.Reason) bool {
	c.trace.Skip(d.Bundle, d.Source, "", why)
	return false
}

// mayLeave says whether policies let a bundle leave a broker: another broker may take it, and anti-affinity does not
// get worse. Pulsar: shouldNamespacePoliciesUnload and shouldAntiAffinityNamespaceUnload.
func (c *choice) mayLeave(source string) (plan.Reason, bool) {
	verdict := c.policies.Allowed(c.namespace, c.kind)
	if !verdict.Frozen.IsZero() {
		return verdict.Frozen, false
	}
	if !verdict.Others(source) {
		return noOtherBroker.Because(plan.S("namespace", c.namespace)), false
	}
	counts, some := c.groupCounts()
	if !some {
		return plan.Reason{}, true
	}
	return c.antiAffinityAllows(source, verdict, counts)
}

func (c *choice) antiAffinityAllows(source string, verdict policy.Verdict, counts []int) (plan.Reason, bool) {
	allowed := verdict.Candidates()
	least, current := 0, 0
	for k, i := range allowed {
		if k == 0 || counts[i] < least {
			least = counts[i]
		}
		if c.snap.Brokers[i].ID == source {
			current = counts[i]
		}
	}
	uneven := slices.ContainsFunc(allowed, func(i int) bool { return counts[i] != least })
	if len(allowed) > 0 && (least == 0 || current > least || uneven) {
		return plan.Reason{}, true
	}
	return antiAffinityEven.Because(plan.N("candidates", len(allowed)), plan.N("least", least),
		plan.N("current", current)), false
}

// hasReceiver says whether a broker that may take the bundle, other than its own, is not overloaded.
func (c *choice) hasReceiver(source string) (plan.Reason, bool) {
	w, threshold, n := load.WeightsOf(c.snap.Settings), overloadThreshold(c.snap), 0
	for _, i := range c.allowed() {
		b := &c.snap.Brokers[i]
		if b.ID == source || b.Local == nil {
			continue
		}
		if load.LocalWeightedMaxUsage(b.Local, &w) <= threshold {
			return plan.Reason{}, true
		}
		n++
	}
	return noReceiver.Because(plan.N("brokers", n), plan.N("threshold", threshold)), false
}
