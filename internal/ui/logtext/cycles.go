package logtext

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/util/brokername"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Item is a record of the decision log, and for a plan what came of it.
type Item struct {
	*engine.Record
	Outcomes []engine.Outcome
	endedAt  int64 // Unix ms of the last one
}

// Fold puts the outcomes of each plan beside it. It leaves out intents, and commands that have a record of their own.
func Fold(records []engine.Record) (out []Item) {
	at := map[int64]int{}
	var blocked []guard.Refusal // of the last cycle that had any
	repeated := []string{engine.CommandPause, engine.CommandResume, engine.CommandApprove, engine.CommandDiscard}
	for i := range records {
		r := &records[i]
		k, known := at[r.Cycle]
		switch {
		case r.Kind == engine.KindIntent:
			continue
		case r.Kind == engine.KindCommand && (r.Command == nil || slices.Contains(repeated, r.Command.What)):
			continue
		case r.Kind == engine.KindOutcome && known:
			out[k].Outcomes, out[k].endedAt = append(out[k].Outcomes, *r.Outcome), r.At
			continue
		case r.Kind != engine.KindPlan:
		case r.Verdict != nil && len(r.Verdict.Refused) > 0:
			blocked = r.Verdict.Refused
		case r.Unchanged && r.RefusedMore > 0 && blocked != nil:
			r = withBlocked(*r, blocked[:min(len(blocked), r.RefusedMore)])
		}
		if r.Kind == engine.KindPlan {
			at[r.Cycle] = len(out)
		}
		out = append(out, Item{Record: r})
	}
	return out
}

// withBlocked restores the blocked moves of a heartbeat, which stores only their count.
func withBlocked(r engine.Record, blocked []guard.Refusal) *engine.Record {
	p := *cmp.Or(r.Plan, new(plan.Plan))
	p.Decisions = nil
	for _, x := range blocked {
		p.Decisions = append(p.Decisions, x.Decision)
	}
	r.Plan, r.Verdict = &p, &guard.Verdict{Refused: blocked}
	r.DecisionsMore, r.RefusedMore = max(0, r.DecisionsMore-len(blocked)), max(0, r.RefusedMore-len(blocked))
	return &r
}

// AsCycle returns a plan as the cycle that made it.
func (x *Item) AsCycle() *engine.Cycle {
	return &engine.Cycle{N: x.Cycle, At: x.At, Mode: x.Mode, Missing: x.Missing, Frozen: x.Frozen, Blind: x.Blind,
		Drains: x.Drains, LeftOut: x.LeftOut, Outcomes: x.Outcomes, Plan: *cmp.Or(x.Plan, new(plan.Plan)),
		Verdict: *cmp.Or(x.Verdict, new(guard.Verdict))}
}

// Entry tells an item in one line: what it has moved, or else what ballast log says of it.
func (x *Item) Entry(names brokername.Names) status.Entry {
	e := x.Headline(names)
	if x.Kind == engine.KindPlan {
		e.Moves = status.Groups(x.AsCycle().Plan.Decisions, names)
	}
	return e
}

// Headline is Entry without the moves.
func (x *Item) Headline(names brokername.Names) status.Entry {
	e := status.Entry{Kind: string(x.Kind), From: x.At, To: x.At, Times: 1, Text: names.In(Line(*x.Record))}
	if x.Kind != engine.KindPlan {
		return e
	}
	cy, r := x.AsCycle(), *x.Record
	r.Unchanged = false
	e.Kind, e.Cycle, e.Text = "", x.Cycle, names.In(Brief(r))
	if e.Code = Gist(r); len(cy.Verdict.Refused) > 0 {
		e.Held = "blocked: " + names.In(cy.Verdict.Refused[0].Why.Readable())
		if len(cy.Verdict.Run) == 0 {
			e.Code = cy.Plan.Outcome.Code + cy.Verdict.Refused[0].Why.Code
		}
	}
	if done := work(x.Outcomes); done != "" {
		e.Text, e.Code = names.In(done), ""
	}
	if x.Review != nil && x.endedAt != 0 { // it ran when it was approved
		e.From, e.To = x.endedAt, x.endedAt
	}
	return e
}

// work summarizes the successful moves and splits of a cycle, and its canary. It is empty if there were none.
func work(outcomes []engine.Outcome) string {
	var moved status.Moved
	splits, canary := 0, ""
	for _, o := range outcomes {
		if moved.Add(&o); o.Moved() && o.Decision.Action == plan.Split {
			splits++
		}
		switch {
		case !engine.ClientCheckOf(o.Decision).Canary:
		case o.Faulty != "" && o.Owner != o.Faulty:
			canary = "a trial move was taken back from " + o.Faulty
		case o.Arrived > 0:
			canary = cmp.Or(canary, "a trial move passed on "+o.Owner)
		}
	}
	var parts []string
	if moved.Bundles > 0 {
		parts = append(parts, moved.String())
	}
	if splits > 0 {
		parts = append(parts, units.Count(splits, "bundle")+" split")
	}
	if canary != "" {
		parts = append(parts, canary)
	}
	return strings.Join(parts, "; ")
}
