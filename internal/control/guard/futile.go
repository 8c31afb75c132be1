package guard

import (
	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/topics/event"
)

// Moves that would have no effect, or would violate anti-affinity.
var (
	Futile = plan.Code{ID: "GUARD_FUTILE", Template: "only {source} itself would take the bundle back: {why}"}
	Closer = plan.Code{ID: "GUARD_ANTI_AFFINITY",
		Template: "{destination} would have {there} more of anti-affinity group {group}, {source} keeps {here}"}
	CloserDomain = plan.Code{ID: "GUARD_ANTI_AFFINITY_DOMAIN",
		Template: "failure domain {to} would have {there} more of anti-affinity group {group}, {from} keeps {here}"}
)

// futile blocks a move whose bundle would return to its source, or that would bring the members of an anti-affinity
// group closer together.
func (c *check) futile(d *plan.Decision) (plan.Reason, bool) {
	switch {
	case d.Action != plan.Transfer && d.Action != plan.Unload:
		return pass()
	case d.Destination == d.Source:
		return Futile.Because(plan.S("source", d.Source), plan.S("why", "it is the destination")), true
	case (d.Is(plan.Drain) || d.Evacuates()) && d.Destination != "":
		return pass() // it has to leave; the plan keeps groups apart if it can
	case d.Destination != "":
		return c.closer(d)
	}
	return c.back(d)
}

// closer blocks a move that would leave more of the bundle's anti-affinity group on the destination, or in its failure
// domain, than stays behind on the source.
// Pulsar: LoadManagerShared.shouldAntiAffinityNamespaceUnload.
func (c *check) closer(d *plan.Decision) (plan.Reason, bool) {
	m := placement.MemberOf(c.snap, event.NamespaceOf(d.Bundle))
	from, to := c.snap.BrokerIndex(d.Source), c.snap.BrokerIndex(d.Destination)
	if m.Group == "" || from < 0 || to < 0 {
		return pass()
	}
	// Hindsight plans by the strict rule, but may have counted on a move that was refused.
	g := c.grouped()
	switch x, crowds := g.Crowds(m, from, to, c.lim.StrategyDamps && !d.Ordered()); {
	case crowds && x.Domain:
		return CloserDomain.Because(plan.S("from", g.Domain(from)), plan.S("to", g.Domain(to)), plan.S("group", m.Group),
			plan.N("here", x.Here), plan.N("there", x.There)), true
	case crowds:
		return Closer.Because(plan.S("source", d.Source), plan.S("destination", d.Destination), plan.S("group", m.Group),
			plan.N("here", x.Here), plan.N("there", x.There)), true
	}
	return pass()
}

// back blocks an unload without a destination if the load manager's filters leave no candidate but the source.
// Pulsar: LoadManagerShared.filterAntiAffinityGroupOwnedBrokers and removeMostServicingBrokersForNamespace.
func (c *check) back(d *plan.Decision) (plan.Reason, bool) {
	candidates, why := c.mayTake(d), "no other broker may"
	m, g := placement.MemberOf(c.snap, event.NamespaceOf(d.Bundle)), c.grouped()
	defer c.lift(d)()
	weights, bundles := make([]int, len(c.snap.Brokers)), make([]int, len(c.snap.Brokers))
	for i := range weights {
		_, weights[i] = g.Weight(m, i)
		bundles[i] = g.Bundles(m, i)
	}
	if m.Group != "" && c.policies != nil {
		candidates = c.policies.AntiAffinity(candidates, weights, c.byDomain(), nil)
		why = "all others have more of its anti-affinity group"
	}
	if c.modular && c.snap.Settings.LoadBalancerDistributeBundlesEvenlyEnabled {
		if left := least(candidates, bundles); len(left) < len(candidates) {
			candidates, why = left, "all others serve more bundles of the namespace (loadBalancerDistributeBundlesEvenlyEnabled)"
		}
	}
	for _, i := range candidates {
		if c.snap.Brokers[i].ID != d.Source {
			return pass()
		}
	}
	return Futile.Because(plan.S("source", d.Source), plan.S("why", why)), true
}

// least keeps the candidates with the least count.
func least(candidates, counts []int) []int {
	var out []int
	for _, i := range candidates {
		if len(out) > 0 && counts[i] < counts[out[0]] {
			out = out[:0]
		}
		if len(out) == 0 || counts[i] == counts[out[0]] {
			out = append(out, i)
		}
	}
	return out
}

func (c *check) byDomain() bool {
	return c.snap.Settings == nil || c.snap.Settings.FailureDomainsEnabled
}

// grouped returns where namespaces are served once the allowed moves are done. It is built on first use.
func (c *check) grouped() *placement.Groups {
	if c.groups == nil {
		c.groups = placement.NewGroups(c.snap)
		for i := range c.snap.Bundles {
			b := &c.snap.Bundles[i]
			c.addToGroup(b.Namespace, c.snap.BrokerIndex(c.owner(b)), 1)
		}
	}
	return c.groups
}

// addToGroup counts a bundle. Namespaces without a group matter only to unloads.
func (c *check) addToGroup(namespace string, broker, n int) {
	if m := placement.MemberOf(c.snap, namespace); m.Group != "" || c.unloads {
		c.groups.Add(m, broker, n)
	}
}

// lift takes a decision's bundle out of the counts until the returned function is called.
func (c *check) lift(d *plan.Decision) (restore func()) {
	ns, owner := event.NamespaceOf(d.Bundle), -1
	if i := c.snap.BundleIndex(d.Bundle); i >= 0 {
		owner = c.snap.BrokerIndex(c.owner(&c.snap.Bundles[i]))
	}
	c.addToGroup(ns, owner, -1)
	return func() { c.addToGroup(ns, owner, 1) }
}

// owner returns a bundle's owner after the moves allowed so far.
func (c *check) owner(b *balance.Bundle) string {
	if to, ok := c.owners[b.Name]; ok {
		return to
	}
	return b.Owner
}
