package engine

import (
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/guard"
)

// PodOwner begins the Owner of a drain whose pod is terminating. It is stored, so it must not change.
const PodOwner = "pod/"

// terminationLasts is how long an operator's drain counts as that of a terminating pod, unless Kubernetes repeats it.
// The order outlives the pod, and its successor's clients must be spared as before.
const terminationLasts = 5 * time.Minute

// Terminating reports whether the drain's pod stops soon either way, at a time in Unix ms.
func (o DrainOrder) Terminating(now int64) bool {
	return strings.HasPrefix(o.Owner, PodOwner) || now < o.TerminatingUntil
}

// hasDeadline reports whether a decision empties a broker that stops soon either way. No backoff applies to it.
func (s *State) hasDeadline(d plan.Decision) bool {
	return d.Is(plan.Drain) && s.Drains[d.Source].Terminating(s.Planned)
}

// checkWithDeadlines runs check, the guard, so that a backoff refuses only the decisions without a deadline.
func (e *Engine) checkWithDeadlines(snap *balance.Snapshot, ds []plan.Decision, st guard.State,
	check func(*balance.Snapshot, []plan.Decision, guard.State) guard.Verdict) guard.Verdict {
	urgent := slices.DeleteFunc(slices.Clone(ds), func(d plan.Decision) bool { return !e.state.hasDeadline(d) })
	if len(urgent) == 0 || guard.BacksOff(st, snap.Now, e.o.Limits).IsZero() {
		return check(snap, ds, st)
	}
	v := check(snap, urgent, guard.EndBackOff(st))
	others := check(snap, slices.DeleteFunc(slices.Clone(ds), e.state.hasDeadline), st)
	v.Run, v.Refused = append(v.Run, others.Run...), append(v.Refused, others.Refused...)
	return v
}
