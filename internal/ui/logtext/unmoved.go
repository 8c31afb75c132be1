package logtext

import (
	"fmt"
	"slices"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
)

// Unmoved says where a bundle without decisions is, and why it stays. ownerErr is the failure to read its owner, and
// unmanaged the reason for which its namespace is never moved, if any.
func Unmoved(records []engine.Record, bundle, owner string, ownerErr error, unmanaged plan.Reason) []string {
	lines := []string{fmt.Sprintf("%s is on %s.", bundle, owner)}
	if ownerErr != nil {
		lines[0] = fmt.Sprintf("The owner of %s cannot be read: %v", bundle, ownerErr)
	} else if owner == "" {
		return []string{bundle + " has no owner. Pulsar assigns one when a client looks up one of its topics."}
	}
	if !unmanaged.IsZero() {
		return append(lines, fmt.Sprintf("It is never moved for balance: %s (%s)", unmanaged.Text, unmanaged.Code))
	}
	for _, r := range slices.Backward(records) {
		var why plan.Reason
		switch {
		case len(r.Frozen) > 0:
			why = r.Frozen[0]
		case r.Plan != nil:
			why = r.Plan.Outcome
		}
		if !why.IsZero() {
			return append(lines, fmt.Sprintf("No plan has chosen it. The latest cycle, %d at %s, concluded: %s (%s)",
				r.Cycle, At(r.At), why.Text, why.Code))
		}
	}
	return lines
}
