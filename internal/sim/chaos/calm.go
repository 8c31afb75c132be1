package chaos

import (
	"slices"
	"strings"
	"time"
)

// calmAfter is how long after the last fault everything must be quiet.
const calmAfter = 15 * time.Minute

// calmFrom returns when that is, and whether the run lasts until then.
func (t *trace) calmFrom() (time.Duration, bool) {
	from := t.lastFault() + calmAfter
	return from, from < t.Duration
}

// lacksLeader: an instance is leading, without which the rest of the promise would be empty.
func lacksLeader(t *trace) *Violation {
	from, reached := t.calmFrom()
	if reached && !slices.ContainsFunc(t.cycles, func(cy cycle) bool { return cy.at > t.Duration-time.Minute }) {
		return violation(from, "no instance has observed the cluster as its leader in the last minute")
	}
	return nil
}

// keepsMoving: nothing moves any more.
func keepsMoving(t *trace) *Violation {
	from, _ := t.calmFrom()
	for _, r := range t.requests {
		if r.at >= from {
			return violation(r.at, "%v, %v after the last fault: %s", r, (r.at - t.lastFault()).Round(time.Second),
				r.why.Readable())
		}
	}
	return nil
}

// keepsIncidentOpen: the decision log has no open incident.
func keepsIncidentOpen(t *trace) *Violation {
	_, reached := t.calmFrom()
	for _, x := range t.incidents {
		if reached && !x.Closed {
			return violation(t.Duration, "the %s incident of %s is still open: %s", x.Kind, clock(startOf(x)), x.Detail)
		}
	}
	return nil
}

// remembersDeparted: no instance has an entry for a broker or a namespace that is gone for good.
func remembersDeparted(t *trace) *Violation {
	if _, reached := t.calmFrom(); reached && len(t.remembered) > 0 {
		places := slices.Compact(slices.Sorted(slices.Values(t.remembered)))
		return violation(t.Duration, "departed names remain in %s", strings.Join(places, ", "))
	}
	return nil
}
