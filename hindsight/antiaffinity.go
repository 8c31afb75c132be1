package hindsight

import (
	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

// antiAffinity applies the placement groups to the planner's bundles.
type antiAffinity struct {
	members map[int32]placement.Member // by bundle
	groups  *placement.Groups
}

func newAntiAffinity(snap *balance.Snapshot, members map[int32]placement.Member, owner []int32) *antiAffinity {
	a := &antiAffinity{members, placement.NewGroups(snap)}
	for bundle := range members {
		a.add(bundle, owner[bundle], 1)
	}
	return a
}

// add counts a bundle on a broker (n = 1) or removes it (n = -1).
func (a *antiAffinity) add(bundle, broker int32, n int) {
	if m, ok := a.members[bundle]; ok {
		a.groups.Add(m, int(broker), n)
	}
}

// allows reports whether a move keeps the bundle's group apart.
func (a *antiAffinity) allows(bundle, from, to int32) bool {
	m, ok := a.members[bundle]
	return !ok || a.groups.Allows(m, int(from), int(to))
}

// claims reports whether the bundle would be the first of its namespace on a broker, which the rest of its group then
// has to avoid.
func (a *antiAffinity) claims(bundle, broker int32) bool {
	m, ok := a.members[bundle]
	return ok && a.groups.Bundles(m, int(broker)) == 0
}

// related reports whether two bundles are in one group, so that moving one changes where the other may go.
func (a *antiAffinity) related(x, y int32) bool {
	m, ok := a.members[x]
	return ok && m.Group == a.members[y].Group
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
			trace.Skip(p.names[b], p.brokers[broker], "", trace.Because(inGroup, plan.S("namespace", m.Namespace)))
		}
	}
}
