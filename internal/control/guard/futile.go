package guard

import (
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/topics/event"
)

// Moves that lead nowhere, or apart from what anti-affinity wants.
var (
	Futile = plan.Code{ID: "GUARD_FUTILE", Template: "only {source} itself would take the bundle back: {why}"}
	Closer = plan.Code{ID: "GUARD_ANTI_AFFINITY",
		Template: "{destination} would have {there} more of anti-affinity group {group}, {source} keeps {here}"}
	CloserDomain = plan.Code{ID: "GUARD_ANTI_AFFINITY_DOMAIN",
		Template: "failure domain {to} would have {there} more of anti-affinity group {group}, {from} keeps {here}"}
)

// futile: something must come of it. A transfer must not bring members of an anti-affinity group together; an unload
// without a destination must leave the load manager of the cluster another choice than its source.
func (c *check) futile(d *plan.Decision) (plan.Reason, bool) {
	switch {
	case d.Action != plan.Transfer && d.Action != plan.Unload:
		return pass()
	case d.Destination == d.Source:
		return Futile.Because(plan.S("source", d.Source), plan.S("why", "it is the destination")), true
	case ForADrain(*d) && d.Destination != "": // the bundle has to leave; the drain keeps groups apart where it can
		return pass()
	case d.Destination != "":
		return c.closer(d)
	}
	return c.back(d)
}

// closer: the destination must not have more of the bundle's anti-affinity group than stays behind on the source.
// Pulsar: LoadManagerShared.shouldAntiAffinityNamespaceUnload.
func (c *check) closer(d *plan.Decision) (plan.Reason, bool) {
	ns := event.NamespaceOf(d.Bundle)
	group, from, to := c.snap.Policies.Group(ns), c.snap.BrokerIndex(d.Source), c.snap.BrokerIndex(d.Destination)
	if group == "" || from < 0 || to < 0 {
		return pass()
	}
	p := c.place()
	defer c.lift(d)()
	if a, b := p.domains[from], p.domains[to]; a != b && c.byDomain() {
		if here, there := p.inDomain[[2]string{group, a}], p.inDomain[[2]string{group, b}]; there > here {
			return CloserDomain.Because(plan.S("from", a), plan.S("to", b), plan.S("group", group), plan.N("here", here),
				plan.N("there", there)), true
		}
	}
	if here, there := p.members[onBroker{group, from}], p.members[onBroker{group, to}]; there > here {
		return Closer.Because(plan.S("source", d.Source), plan.S("destination", d.Destination), plan.S("group", group),
			plan.N("here", here), plan.N("there", there)), true
	}
	return pass()
}

// back: what the load manager filters candidates by must leave another broker than the source.
// Pulsar: LoadManagerShared.filterAntiAffinityGroupOwnedBrokers and removeMostServicingBrokersForNamespace.
func (c *check) back(d *plan.Decision) (plan.Reason, bool) {
	candidates, why := c.mayTake(d), "no other broker may"
	ns, p := event.NamespaceOf(d.Bundle), c.place()
	defer c.lift(d)()
	if group := c.snap.Policies.Group(ns); group != "" && c.policies != nil {
		candidates = c.policies.AntiAffinity(candidates, p.byBroker(p.members, group), c.byDomain(), nil)
		why = "all others have more of its anti-affinity group"
	}
	if c.modular && c.snap.Settings.LoadBalancerDistributeBundlesEvenlyEnabled {
		if left := least(candidates, p.byBroker(p.bundles, ns)); len(left) < len(candidates) {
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

// isModular says whether the Modular load manager runs.
func isModular(snap *balance.Snapshot) bool {
	return snap.Settings != nil && strings.Contains(strings.ToLower(snap.Settings.LoadManagerClassName), "modular")
}

// places say who has how much of what anti-affinity and even distribution count, once everything that was let through
// is done.
type places struct {
	policies  *policy.Set
	modular   bool     // a group's members are namespaces; otherwise they are bundles
	ungrouped bool     // namespaces without a group are counted too
	domains   []string // by broker

	bundles  map[onBroker]int  // of a namespace
	members  map[onBroker]int  // of an anti-affinity group
	inDomain map[[2]string]int // members by group and failure domain
}

type onBroker struct {
	name   string
	broker int
}

// place counts the bundles once a cycle, and only if some decision asks.
func (c *check) place() *places {
	if c.places != nil {
		return c.places
	}
	p := &places{policies: c.snap.Policies, modular: c.modular, ungrouped: c.unloads, bundles: map[onBroker]int{},
		members: map[onBroker]int{}, inDomain: map[[2]string]int{}}
	for i := range c.snap.Brokers {
		p.domains = append(p.domains, p.policies.Domain(c.snap.Brokers[i].ID))
	}
	for i := range c.snap.Bundles {
		if b := &c.snap.Bundles[i]; p.ungrouped || p.policies.Group(b.Namespace) != "" {
			p.add(b.Namespace, c.snap.BrokerIndex(c.owner(b)), 1)
		}
	}
	c.places = p
	return p
}

func (p *places) add(namespace string, broker, n int) {
	group := p.policies.Group(namespace)
	if broker < 0 || group == "" && !p.ungrouped {
		return
	}
	before := p.bundles[onBroker{namespace, broker}]
	p.bundles[onBroker{namespace, broker}] += n
	if p.modular {
		n = min(before+n, 1) - min(before, 1)
	}
	p.members[onBroker{group, broker}] += n
	p.inDomain[[2]string{group, p.domains[broker]}] += n
}

func (p *places) byBroker(counts map[onBroker]int, name string) []int {
	out := make([]int, len(p.domains))
	for i := range out {
		out[i] = counts[onBroker{name, i}]
	}
	return out
}

// lift takes a decision's bundle out of the counts until the returned function is called.
func (c *check) lift(d *plan.Decision) (restore func()) {
	ns, owner := event.NamespaceOf(d.Bundle), -1
	if i := c.snap.BundleIndex(d.Bundle); i >= 0 {
		owner = c.snap.BrokerIndex(c.owner(&c.snap.Bundles[i]))
	}
	c.place().add(ns, owner, -1)
	return func() { c.places.add(ns, owner, 1) }
}

// owner is who has a bundle once everything that was let through is done.
func (c *check) owner(b *balance.Bundle) string {
	if to, ok := c.owners[b.Name]; ok {
		return to
	}
	return b.Owner
}
