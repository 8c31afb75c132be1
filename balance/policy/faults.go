package policy

import (
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance/plan"
)

// Faults is what is wrong with the policies themselves: what cannot be read or evaluated, so that nothing of it moves,
// and isolation policies that allow no registered broker, so that nobody can serve their namespaces.
func (v *View) Faults() []plan.Reason {
	out := v.set.Frozen()
	for i := range v.set.isolation {
		if len(v.brokers) == 0 || v.serves(i) {
			continue
		}
		p := &v.set.isolation[i]
		patterns := strings.Join(slices.Concat(p.Primary, p.Secondary), ", ")
		hint := "a pattern is a regular expression for the whole host"
		switch {
		case v.set.ports == HostAndPort:
			hint += ", or for host:port"
		case v.set.ports == HostOnly && strings.Contains(patterns, ":"):
			hint = "before Pulsar 5 patterns are matched against the host alone: leave the port out"
		}
		out = append(out, ServedByNobody.Because(plan.S("policy", p.Name), plan.N("brokers", len(v.brokers)),
			plan.S("patterns", patterns), plan.S("namespaces", strings.Join(p.Namespaces, ", ")), plan.S("hint", hint)))
	}
	return out
}

// serves says whether some broker may take the namespaces of a policy, or that cannot be told.
func (v *View) serves(policy int) bool {
	for _, persistent := range []bool{true, false} {
		verdict := v.verdict(policy, persistent)
		if !verdict.Frozen.IsZero() || len(verdict.Candidates()) > 0 {
			return true
		}
	}
	return false
}
