package dashboard

import (
	"slices"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/logtext"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
)

// sought says which decisions are wanted.
type sought struct {
	logtext.Filter
	Code  string // of any reason
	Until int64  // Unix ms; 0 = now
}

func (s *sought) match(r *engine.Record) bool {
	if s.Until > 0 && r.At > s.Until || !s.Filter.Match(*r) {
		return false
	}
	return s.Code == "" || slices.ContainsFunc(reasons(r), func(w plan.Reason) bool { return w.Code == s.Code })
}

// reasons are all reasons that a record gives.
func reasons(r *engine.Record) []plan.Reason {
	out := slices.Concat(r.Frozen, r.Blind)
	if r.Plan != nil {
		out = append(out, r.Plan.Outcome)
		for i := range r.Plan.Decisions {
			out = append(out, r.Plan.Decisions[i].Why)
		}
	}
	if r.Verdict != nil {
		for i := range r.Verdict.Refused {
			out = append(out, r.Verdict.Refused[i].Why)
		}
	}
	for i := range r.LeftOut {
		out = append(out, r.LeftOut[i].Why)
	}
	return out
}

// cyclesOf puts what came of a plan beside it. Records that are about no plan come as they are.
func cyclesOf(records []engine.Record) (out []told) {
	at := map[int64]int{}
	var blocked *guard.Verdict // of the last cycle that had blocked moves
	for i := range records {
		r := &records[i]
		k, known := at[r.Cycle]
		switch {
		case r.Kind == engine.KindIntent, r.Kind == engine.KindCommand && twice(r.Command):
		case r.Kind == engine.KindOutcome && known:
			out[k].outcomes = append(out[k].outcomes, *r.Outcome)
		case r.Kind == engine.KindPlan:
			if r.Verdict != nil && len(r.Verdict.Refused) > 0 {
				blocked = r.Verdict
			}
			if r.Unchanged && r.RefusedMore > 0 && blocked != nil {
				r = withBlocked(*r, blocked.Refused)
			}
			at[r.Cycle] = len(out)
			out = append(out, told{Record: r})
		default:
			out = append(out, told{Record: r})
		}
	}
	return out
}

// withBlocked restores the blocked moves of a heartbeat, which stores only their count.
func withBlocked(r engine.Record, blocked []guard.Refusal) *engine.Record {
	var p plan.Plan
	if r.Plan != nil {
		p = *r.Plan
	}
	p.Decisions = make([]plan.Decision, len(blocked))
	for i := range blocked {
		p.Decisions[i] = blocked[i].Decision
	}
	r.Plan, r.Verdict = &p, &guard.Verdict{Refused: blocked}
	return &r
}

// twice says whether a command has a record of its own that says the same.
func twice(c *engine.Command) bool {
	return c == nil ||
		slices.Contains([]string{engine.CommandPause, engine.CommandResume, engine.CommandApprove, engine.CommandDiscard},
			c.What)
}

// told is a record, and of a plan what came of it.
type told struct {
	*engine.Record
	outcomes []engine.Outcome
}

// cycle is a plan as the cycle that made it.
func (t *told) cycle() *engine.Cycle {
	cy := &engine.Cycle{
		N:        t.Cycle,
		At:       t.At,
		Mode:     t.Mode,
		Missing:  t.Missing,
		Frozen:   t.Frozen,
		Blind:    t.Blind,
		Drains:   t.Drains,
		LeftOut:  t.LeftOut,
		Outcomes: t.outcomes,
	}
	if t.Plan != nil {
		cy.Plan = *t.Plan
	}
	if t.Verdict != nil {
		cy.Verdict = *t.Verdict
	}
	return cy
}

func (t *told) entry(names terminal.Names) status.Entry {
	if t.Kind != engine.KindPlan {
		return status.Entry{Kind: string(t.Kind), From: t.At, To: t.At, Times: 1, Text: names.In(logtext.Line(*t.Record))}
	}
	cy := t.cycle()
	e := entry(cy)
	e.Moves, e.Text, e.Held = status.Groups(cy.Plan.Decisions, names), names.In(e.Text), names.In(e.Held)
	return e
}

// entries are the decisions that are wanted, the newest first, at most so many. more says that there are older ones.
func entries(records []engine.Record, names terminal.Names, s sought, most int) (out []status.Entry, more bool) {
	all := cyclesOf(records)
	for i := len(all) - 1; i >= 0; i-- {
		t := &all[i]
		if !s.match(t.Record) && !slices.ContainsFunc(t.outcomes, func(o engine.Outcome) bool {
			return s.match(&engine.Record{At: t.At, Cycle: t.Cycle, Outcome: &o})
		}) {
			continue
		}
		e := t.entry(names)
		if last := len(out) - 1; last >= 0 && e.Code != "" && out[last].Code == e.Code &&
			(out[last].Held == "") == (e.Held == "") {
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
