package dashboard

import (
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/logtext"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
)

// sought says which decisions are wanted.
type sought struct {
	logtext.Filter
	Code  string // of any reason, or a part of what an operator gave as one
	Until int64  // Unix ms; 0 = now
}

func (s *sought) match(x *logtext.Item) bool {
	moved := slices.ContainsFunc(x.Outcomes, func(o engine.Outcome) bool {
		return s.Match(engine.Record{At: x.At, Cycle: x.Cycle, Outcome: &o})
	})
	if s.Until > 0 && x.At > s.Until || !moved && !s.Match(*x.Record) {
		return false
	}
	says := func(text string) bool { return strings.Contains(strings.ToLower(text), strings.ToLower(s.Code)) }
	return s.Code == "" || says(logtext.Line(*x.Record)) ||
		slices.ContainsFunc(reasons(x.AsCycle()), func(why plan.Reason) bool { return why.Code == s.Code || says(why.Text) })
}

// reasons are all reasons that a cycle gives.
func reasons(cy *engine.Cycle) []plan.Reason {
	out := slices.Concat(cy.Frozen, cy.Blind, []plan.Reason{cy.Plan.Outcome})
	for i := range cy.Plan.Decisions {
		out = append(out, cy.Plan.Decisions[i].Why)
	}
	for i := range cy.Verdict.Refused {
		out = append(out, cy.Verdict.Refused[i].Why)
	}
	for i := range cy.LeftOut {
		out = append(out, cy.LeftOut[i].Why)
	}
	return out
}

// entries are the decisions that are wanted, the newest first, at most so many. more says that there are older ones.
func entries(records []engine.Record, names terminal.Names, s sought, most int,
	render func(*logtext.Item, terminal.Names) status.Entry) (out []status.Entry, more bool) {
	for _, x := range slices.Backward(logtext.Fold(records)) {
		if !s.match(&x) {
			continue
		}
		e := render(&x, names)
		if last := len(out) - 1; last >= 0 && e.Code != "" && out[last].Code == e.Code {
			out[last].From, out[last].Times = e.From, out[last].Times+1
			continue
		}
		if len(out) == most {
			return out, true
		}
		out = append(out, e)
	}
	return out, false
}
