package engine

import (
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/guard"
)

// PodOwner begins the Owner of a drain whose pod is terminating. It is stored, so it must not change.
const PodOwner = "pod/"

// hasDeadline reports whether a decision empties a broker that stops soon either way. No backoff applies to it.
func (e *Engine) hasDeadline(d plan.Decision) bool {
	return guard.ForADrain(d) && strings.HasPrefix(e.state.Drains[d.Source].Owner, PodOwner)
}

// checkPastBackOff runs check, the guard, so that a backoff refuses only the decisions without a deadline.
func (e *Engine) checkPastBackOff(ds []plan.Decision, st guard.State, now int64,
	check func([]plan.Decision, guard.State) guard.Verdict) guard.Verdict {
	if guard.BacksOff(st, now, e.o.Limits).IsZero() || !slices.ContainsFunc(ds, e.hasDeadline) {
		return check(ds, st)
	}
	urgent := slices.DeleteFunc(slices.Clone(ds), func(d plan.Decision) bool { return !e.hasDeadline(d) })
	v := check(urgent, guard.EndBackOff(st))
	v.Refused = append(v.Refused, check(slices.DeleteFunc(slices.Clone(ds), e.hasDeadline), st).Refused...)
	return v
}
