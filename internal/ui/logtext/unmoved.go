package logtext

import (
	"fmt"
	"slices"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/topics/event"
)

// Unmoved says where a bundle is and why it stays, unless a record is about it. ownerErr is the failure to read its
// owner.
func Unmoved(records []engine.Record, bundle, owner string, ownerErr error, s *settings.Settings) []string {
	if slices.ContainsFunc(records, Filter{Bundle: bundle}.Match) {
		return nil
	}
	lines := []string{fmt.Sprintf("%s is on %s.", bundle, owner)}
	if ownerErr != nil {
		lines[0] = fmt.Sprintf("The owner of %s cannot be read: %v", bundle, ownerErr)
	} else if owner == "" {
		return []string{bundle + " has no owner. Pulsar assigns one when a client looks up one of its topics."}
	}
	unmanaged := policy.Unmanaged(event.NamespaceOf(bundle), s.LoadBalancerSheddingExcludedNamespaces)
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
