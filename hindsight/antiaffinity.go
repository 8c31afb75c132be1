package hindsight

import (
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
)

// antiAffinity tracks where the namespaces of anti-affinity groups are, including planned moves.
type antiAffinity struct {
	members map[int32]member // by bundle
	domains []string         // by broker; nil if failure domains are off
	modular bool
	bundles map[presence]int        // of a namespace at a site
	groups  map[presence]groupCount // of a group at a site
}

type member struct{ group, namespace string }

// site is a broker, or with broker -1 a failure domain.
type site struct {
	broker int32
	domain string
}

type presence struct {
	name string
	site
}

type groupCount struct {
	namespaces int
	weight     int // what Pulsar counts: bundles, or on Modular clusters the namespaces of each broker
}

func newAntiAffinity(snap *balance.Snapshot, members map[int32]member, owner []int32) *antiAffinity {
	a := &antiAffinity{members: members, bundles: map[presence]int{}, groups: map[presence]groupCount{}}
	if len(members) == 0 {
		return a
	}
	set := snap.Settings
	a.modular = set != nil && strings.Contains(strings.ToLower(set.LoadManagerClassName), "modular")
	if set == nil || set.FailureDomainsEnabled {
		for i := range snap.Brokers {
			a.domains = append(a.domains, snap.Policies.Domain(snap.Brokers[i].ID))
		}
	}
	for bundle := range members {
		a.add(bundle, owner[bundle], 1)
	}
	return a
}

// add counts a bundle on a broker (n = 1) or removes it (n = -1).
func (a *antiAffinity) add(bundle, broker int32, n int) {
	m, ok := a.members[bundle]
	if !ok || broker < 0 {
		return
	}
	sites, weight := []site{{broker: broker}}, n
	if a.domains != nil {
		sites = append(sites, site{-1, a.domains[broker]})
	}
	for _, at := range sites {
		had, g := a.bundles[presence{m.namespace, at}], a.groups[presence{m.group, at}]
		appeared := min(had+n, 1) - min(had, 1)
		if a.modular && at.broker >= 0 {
			weight = appeared
		}
		a.bundles[presence{m.namespace, at}] = had + n
		a.groups[presence{m.group, at}] = groupCount{g.namespaces + appeared, g.weight + weight}
	}
}

// allows reports whether a move keeps the bundle's group apart, on brokers and in failure domains: the bundle meets no
// more namespaces of its group than it leaves, and Pulsar's own count is no higher where it goes.
func (a *antiAffinity) allows(bundle, from, to int32) bool {
	m, ok := a.members[bundle]
	if !ok {
		return true
	}
	own := 1
	if a.modular && a.bundles[presence{m.namespace, site{broker: from}}] > 1 {
		own = 0
	}
	others := func(at site) int {
		return a.groups[presence{m.group, at}].namespaces - min(a.bundles[presence{m.namespace, at}], 1)
	}
	apart := func(here, there site) bool {
		return here == there || others(there) <= others(here) &&
			a.groups[presence{m.group, there}].weight <= a.groups[presence{m.group, here}].weight-own
	}
	return apart(site{broker: from}, site{broker: to}) &&
		(a.domains == nil || apart(site{-1, a.domains[from]}, site{-1, a.domains[to]}))
}

// claims reports whether the bundle would be the first of its namespace on a broker, which the rest of its group then
// has to avoid.
func (a *antiAffinity) claims(bundle, broker int32) bool {
	m, ok := a.members[bundle]
	return ok && a.bundles[presence{m.namespace, site{broker: broker}}] == 0
}

// related reports whether two bundles are in one group, so that moving one changes where the other may go.
func (a *antiAffinity) related(x, y int32) bool {
	m, ok := a.members[x]
	return ok && m.group == a.members[y].group
}

var inGroup = plan.Code{ID: "IN_ANTI_AFFINITY_GROUP",
	Template: "{namespace} is in an anti-affinity group, and no less loaded broker would keep the group apart"}

// explainAntiAffinity traces the bundles that their group keeps on a broker.
func (p *planner) explainAntiAffinity(broker int32, trace *plan.Trace) {
	for _, b := range p.served[broker] {
		m, ok := p.affinity.members[b]
		if !ok {
			continue
		}
		if to := p.destinations(broker, b); len(to) == 0 || p.level[to[0]] >= p.level[broker] {
			trace.Skip(p.names[b], p.brokers[broker], "", trace.Because(inGroup, plan.S("namespace", m.namespace)))
		}
	}
}
