package placement

import (
	"cmp"
	"strings"

	"github.com/ballast-lb/ballast/balance"
)

// Member is a namespace and its anti-affinity group, "" for none.
type Member struct{ Group, Namespace string }

// MemberOf looks up a namespace's group.
func MemberOf(snap *balance.Snapshot, namespace string) Member {
	return Member{snap.Policies.Group(namespace), namespace}
}

// Conflicts counts other namespaces of a group in a failure domain and on a broker. Without failure domains, Domain
// is 0.
type Conflicts struct{ Domain, Broker int }

// Compare orders conflicts as Pulsar does: by failure domain, then by broker.
func (c Conflicts) Compare(o Conflicts) int {
	return cmp.Or(cmp.Compare(c.Domain, o.Domain), cmp.Compare(c.Broker, o.Broker))
}

// Groups tracks where the namespaces of anti-affinity groups are served.
type Groups struct {
	modular bool
	domains []string                // by broker; nil if failure domains are off
	bundles map[presence]int        // of a namespace at a site
	groups  map[presence]groupCount // of a group at a site
}

// site is a broker, or with broker -1 a failure domain.
type site struct {
	broker int
	domain string
}

type presence struct {
	name string
	site
}

type groupCount struct{ namespaces, weight int }

// NewGroups returns the snapshot's brokers without any bundles.
func NewGroups(snap *balance.Snapshot) *Groups {
	g := &Groups{modular: Modular(snap), bundles: map[presence]int{}, groups: map[presence]groupCount{}}
	if snap.Settings == nil || snap.Settings.FailureDomainsEnabled {
		g.domains = make([]string, len(snap.Brokers))
		for i := range snap.Brokers {
			g.domains[i] = snap.Policies.Domain(snap.Brokers[i].ID)
		}
	}
	return g
}

// Modular reports whether the cluster runs the Modular load manager.
func Modular(snap *balance.Snapshot) bool {
	return snap.Settings != nil && strings.Contains(strings.ToLower(snap.Settings.LoadManagerClassName), "modular")
}

// Domain returns a broker's failure domain, or "" if failure domains are off.
func (g *Groups) Domain(broker int) string {
	if g.domains == nil {
		return ""
	}
	return g.domains[broker]
}

// Add counts a bundle on a broker (n = 1) or removes it (n = -1). A broker of -1 is ignored.
func (g *Groups) Add(m Member, broker, n int) {
	if broker < 0 {
		return
	}
	sites, weight := []site{{broker: broker}}, n
	if g.domains != nil {
		sites = append(sites, site{-1, g.domains[broker]})
	}
	for _, at := range sites {
		had, count := g.bundles[presence{m.Namespace, at}], g.groups[presence{m.Group, at}]
		appeared := min(had+n, 1) - min(had, 1)
		if g.modular && at.broker >= 0 {
			weight = appeared
		}
		g.bundles[presence{m.Namespace, at}] = had + n
		g.groups[presence{m.Group, at}] = groupCount{count.namespaces + appeared, count.weight + weight}
	}
}

// Bundles returns how many bundles of a namespace a broker has.
func (g *Groups) Bundles(m Member, broker int) int {
	return g.bundles[presence{m.Namespace, site{broker: broker}}]
}

// Weight returns Pulsar's own count of a group in a broker's failure domain and on the broker: bundles, or on Modular
// clusters the namespaces of each broker.
func (g *Groups) Weight(m Member, broker int) (inDomain, onBroker int) {
	return g.groups[presence{m.Group, site{-1, g.Domain(broker)}}].weight,
		g.groups[presence{m.Group, site{broker: broker}}].weight
}

// Conflicts counts the other namespaces of the group that a bundle meets on a broker.
func (g *Groups) Conflicts(m Member, broker int) Conflicts {
	return Conflicts{g.others(m, site{-1, g.Domain(broker)}), g.others(m, site{broker: broker})}
}

func (g *Groups) others(m Member, at site) int {
	return g.groups[presence{m.Group, at}].namespaces - min(g.bundles[presence{m.Namespace, at}], 1)
}

// Crowding is how a move would bring an anti-affinity group closer together: There exceeds Here.
type Crowding struct {
	Domain      bool // the counts are of failure domains, not of brokers
	Here, There int  // without the bundle itself: at the source, and at the destination
}

// Crowds returns how a move would bring the bundle's group closer together, and whether it would. By Pulsar's rule,
// Pulsar's own count must be no higher where the bundle goes. If strict, the bundle must also meet no more namespaces
// of its group than it leaves.
func (g *Groups) Crowds(m Member, from, to int, strict bool) (Crowding, bool) {
	own := min(g.Bundles(m, from), 1)
	if g.modular && g.Bundles(m, from) > 1 {
		own = 0
	}
	sites := [...][2]site{{{-1, g.Domain(from)}, {-1, g.Domain(to)}}, {{broker: from}, {broker: to}}}
	for _, s := range sites {
		c := Crowding{s[0].broker < 0, g.groups[presence{m.Group, s[0]}].weight - own,
			g.groups[presence{m.Group, s[1]}].weight}
		if s[0] != s[1] && c.There > c.Here {
			return c, true
		}
	}
	for _, s := range sites {
		if c := (Crowding{s[0].broker < 0, g.others(m, s[0]), g.others(m, s[1])}); strict && c.There > c.Here {
			return c, true
		}
	}
	return Crowding{}, false
}

// Allows reports whether a move keeps the group apart by the strict rule of Crowds.
func (g *Groups) Allows(m Member, from, to int) bool {
	_, crowds := g.Crowds(m, from, to, true)
	return !crowds
}
