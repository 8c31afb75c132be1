package dashboard

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// bound says which policies bind a broker, a sentence each.
func bound(snap *balance.Snapshot, broker string) []string {
	set, out := snap.Policies, []string{}
	say := func(format string, args ...any) { out = append(out, fmt.Sprintf(format, args...)) }
	policies := set.Policies()
	for i, p := range policies {
		namespaces := strings.Join(p.Namespaces, ", ")
		switch set.Role(i, broker) {
		case policy.Primary:
			say("Isolation policy %s: it is a primary broker of %s.", p.Name, namespaces)
		case policy.Secondary:
			say("Isolation policy %s: it is a secondary broker of %s, used while fewer than %s available.",
				p.Name, namespaces, primaries(p.AutoFailover.MinLimit))
		case policy.Undecided:
			say("Isolation policy %s: cannot determine whether it matches this broker.", p.Name)
		case policy.Neither, policy.Shared:
		}
	}
	if len(policies) > 0 && set.Role(-1, broker) == policy.Neither {
		say("As a primary broker, it receives no namespaces that lack an isolation policy.")
	}
	if len(set.Domains()) > 0 {
		say("Its failure domain is %s.", set.Domain(broker))
	}
	groups := map[string]int{}
	for i := range snap.Bundles {
		if b := &snap.Bundles[i]; b.Owner == broker {
			if g := set.Group(b.Namespace); g != "" {
				groups[g]++
			}
		}
	}
	for _, g := range slices.Sorted(maps.Keys(groups)) {
		say("Anti-affinity group %s: it owns %s of the group.", g,
			units.Count(groups[g], "bundle"))
	}
	return out
}

func primaries(n int) string {
	if n == 1 {
		return "1 primary broker is"
	}
	return fmt.Sprintf("%d primary brokers are", n)
}
