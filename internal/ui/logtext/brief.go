package logtext

import (
	"fmt"
	"slices"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/status/brief"
)

// Brief is Line without the evidence and the caveats. The error of a failed move stays, because it is the answer.
func Brief(r engine.Record) string {
	if o := r.Outcome; o != nil && o.Unreachable {
		what := "bundle"
		if engine.ClientCheckOf(o.Decision).Canary {
			what = "the trial move of"
		}
		return fmt.Sprintf("%s %s was taken back, because its clients could not reach %s", what, o.Decision.Bundle, o.Faulty)
	}
	if r.Plan != nil {
		p := *r.Plan
		p.Outcome = brief.Of(p.Outcome)
		r.Plan = &p
	}
	r.Frozen, r.Blind = r.Frozen[:min(1, len(r.Frozen))], r.Blind[:min(1, len(r.Blind))]
	return Line(r)
}

// Gist returns what consecutive records must share to be shown as one, or "" for a record that always stands alone.
func Gist(r engine.Record) string {
	switch {
	case r.Outcome != nil && r.Outcome.Result == engine.Skipped:
		return r.Outcome.Why
	case len(r.Frozen) > 0:
		return r.Frozen[0].Code
	case r.Plan != nil && len(r.Plan.Decisions)+r.DecisionsMore == 0:
		return drained(r) + append(slices.Clip(r.Blind), r.Plan.Outcome)[0].Code
	}
	return ""
}
