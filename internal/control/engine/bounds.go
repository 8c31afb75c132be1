package engine

import (
	"encoding/json"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/guard"
)

// Bounds of a record. Brokers refuse messages above 5 MiB, and who starts reads the whole log. What is carried out
// cannot be left out of a record, as the next leader goes on with it: so there is a limit to what one cycle carries
// out.
const (
	maxLeftOut   = 1000      // entries of a record
	maxDecisions = 1000      // decisions, and refusals, of a record; decisions that one cycle carries out
	maxDecided   = 512 << 10 // bytes of each list of these
	maxListed    = 64 << 10  // bytes of the left-out entries of a record, and of what is slowed
	maxMemory    = 512 << 10 // bytes of what a strategy remembers
	maxGuard     = 1 << 20   // bytes of what the guard remembers
	maxCommand   = 512 << 10 // bytes of an operator's command, which its answer repeats
)

// CycleFull holds a decision back that the record of a cycle has no room for.
var CycleFull = plan.Code{ID: "CYCLE_FULL",
	Template: "deferred to the next cycle: a cycle executes at most {limit} decisions or {bytes} bytes of them"}

// fit holds back what the record of a cycle has no room for.
func fit(v *guard.Verdict) {
	size := 0
	for i, d := range v.Run {
		size += sized(d)
		if i < maxDecisions && (i == 0 || size <= maxDecided) {
			continue
		}
		for d.Group != "" && i > 0 && v.Run[i-1].Group == d.Group {
			i-- // a group is not cut
		}
		why := CycleFull.Because(plan.N("limit", maxDecisions), plan.N("bytes", maxDecided))
		for _, d := range v.Run[i:] {
			v.Refused = append(v.Refused, guard.Refusal{Decision: d, Why: why})
		}
		v.Run = v.Run[:i:i]
		return
	}
}

// sized is how many bytes a value takes in a record, with what separates it from the next.
func sized(v any) int {
	b, err := json.Marshal(v)
	if err != nil {
		return 0 // the record itself cannot be written either, and says why
	}
	return len(b) + 1
}

// bounded cuts the lists of a record to what is kept, and says how much is missing.
func (r Record) bounded() Record {
	if r.Unchanged {
		return r // it has only counts
	}
	if r.Plan != nil {
		p := *r.Plan
		p.Decisions, r.DecisionsMore = cut(p.Decisions, maxDecisions, maxDecided)
		r.Plan = &p
	}
	if r.Verdict != nil {
		v := *r.Verdict
		v.Refused, r.RefusedMore = cut(v.Refused, maxDecisions, maxDecided)
		v.Slowed, r.SlowedMore = cut(v.Slowed, maxLeftOut, maxListed)
		r.Verdict = &v
	}
	r.LeftOut, r.LeftOutMore = cut(r.LeftOut, maxLeftOut, maxListed)
	return r
}

// cut is the first entries of a list, at most so many and of so many bytes, and how many more there are.
func cut[T any](list []T, most, bytes int) ([]T, int) {
	size := 0
	for i := range list {
		if size += sized(list[i]); i >= most || size > bytes {
			return list[:i], len(list) - i
		}
	}
	return list, 0
}
