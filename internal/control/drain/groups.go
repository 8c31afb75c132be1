package drain

import (
	"slices"

	"github.com/ballast-lb/ballast/balance"
)

// groups tracks where the namespaces of each anti-affinity group are served.
type groups struct {
	snap    *balance.Snapshot
	members map[location][]string
}

// location is a broker or a failure domain, for one group.
type location struct{ group, broker, domain string }

// newGroups leaves out the brokers that are being emptied.
func newGroups(snap *balance.Snapshot, emptied []string) *groups {
	g := &groups{snap: snap, members: map[location][]string{}}
	for i := range snap.Bundles {
		if id := snap.Bundles[i].Owner; g.has(i) && snap.BrokerIndex(id) >= 0 && !slices.Contains(emptied, id) {
			g.add(i, snap.BrokerIndex(id))
		}
	}
	return g
}

func (g *groups) has(bundle int) bool {
	return g.snap.Policies.Group(g.snap.Bundles[bundle].Namespace) != ""
}

// locations returns the broker's failure domain, then the broker.
func (g *groups) locations(bundle, broker int) [2]location {
	group, id, domain := g.snap.Policies.Group(g.snap.Bundles[bundle].Namespace), g.snap.Brokers[broker].ID, ""
	if g.snap.Settings == nil || g.snap.Settings.FailureDomainsEnabled {
		domain = g.snap.Policies.Domain(id)
	}
	return [2]location{{group: group, domain: domain}, {group: group, broker: id}}
}

func (g *groups) add(bundle, broker int) {
	for _, at := range g.locations(bundle, broker) {
		if ns := g.snap.Bundles[bundle].Namespace; !slices.Contains(g.members[at], ns) {
			g.members[at] = append(g.members[at], ns)
		}
	}
}

// leastConflicts keeps the brokers where the bundle meets the fewest other namespaces of its group.
func (g *groups) leastConflicts(bundle int, brokers []int) []int {
	if !g.has(bundle) {
		return brokers
	}
	var best []int
	var fewest [2]int
	for _, broker := range brokers {
		var others [2]int
		for k, at := range g.locations(bundle, broker) {
			if others[k] = len(g.members[at]); slices.Contains(g.members[at], g.snap.Bundles[bundle].Namespace) {
				others[k]--
			}
		}
		if best == nil || slices.Compare(others[:], fewest[:]) < 0 {
			best, fewest = nil, others
		}
		if others == fewest {
			best = append(best, broker)
		}
	}
	return best
}
