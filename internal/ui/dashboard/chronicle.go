package dashboard

import (
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/logtext"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
)

// keptRecords is how many records of the decision log are kept for the pages; older ones are in the log.
const keptRecords = 20_000

// keptLeftOut is how much of what a cycle passed over is kept: it is a long list.
const keptLeftOut = 200

// chronicle holds the newest records of the decision log, oldest first. Its methods may be called by several
// goroutines.
type chronicle struct {
	interval time.Duration // between two cycles

	mu      sync.Mutex
	records []engine.Record
	added   int         // how many there were in all
	leader  string      // who led last; "" = nobody, or not known
	epoch   int64       // highest seen
	heard   int64       // Unix ms of its newest record
	guard   guard.State // of the newest cycle
	drains  map[string]engine.DrainOrder
	pause   *engine.Pause  // in force
	review  *engine.Review // waits
}

func (c *chronicle) add(r engine.Record) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.State != nil {
		c.guard, c.drains, c.pause, c.review = r.State.Guard, r.State.Drains, r.State.Pause, r.State.Review
		r.State = nil // nobody looks at the rest here
	}
	if r.Kind == engine.KindPlan && r.Epoch > c.epoch { // the record of its election has expired
		c.leader = r.Instance
	}
	c.epoch = max(c.epoch, r.Epoch)
	if r.Leader != nil {
		c.leader = ""
		if r.Leader.What == engine.Leads {
			c.leader = r.Instance
		}
	}
	if r.Instance == c.leader {
		c.heard = r.At
	}
	if p := r.Pause; p != nil {
		if c.pause = nil; p.On {
			c.pause = p
		}
	}
	if x := r.Review; x != nil {
		if c.review = nil; x.State == engine.Waiting {
			c.review = x
		}
	}
	if more := len(r.LeftOut) - keptLeftOut; more > 0 {
		r.LeftOut, r.LeftOutMore = slices.Clone(r.LeftOut[:keptLeftOut]), r.LeftOutMore+more
	}
	if len(c.records) >= keptRecords {
		c.records = slices.Clone(c.records[keptRecords/10:])
	}
	c.records = append(c.records, r)
	c.added++
}

func (c *chronicle) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.records = nil
}

// count is how many records there were so far.
func (c *chronicle) count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.added
}

// all are the records so far. Nobody changes them.
func (c *chronicle) all() []engine.Record {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clip(c.records)
}

// standing is who leads, "" where nobody does, and which brokers are drained.
func (c *chronicle) standing() (leader string, drains map[string]engine.DrainOrder) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(time.UnixMilli(c.heard)) > status.Still(c.interval) {
		return "", c.drains
	}
	return c.leader, c.drains
}

// memory is what the guard of who leads remembers.
func (c *chronicle) memory() guard.State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.guard
}

// stands puts into a cycle what operators have said since.
func (c *chronicle) stands(cy *engine.Cycle) {
	c.mu.Lock()
	defer c.mu.Unlock()
	cy.Pause, cy.Review = c.pause, c.review
}

// recordOf is a cycle of a process that writes no log, as the log would have it. It holds on to nothing else of the
// cycle, whose snapshot is large.
func recordOf(cy *engine.Cycle, instance string) engine.Record {
	made, verdict := cy.Plan, cy.Verdict
	return engine.Record{
		Version:  engine.RecordVersion,
		Kind:     engine.KindPlan,
		At:       cy.At,
		Instance: instance,
		Cycle:    cy.N,
		Mode:     cy.Mode,
		Missing:  cy.Missing,
		Frozen:   cy.Frozen,
		Blind:    cy.Blind,
		Plan:     &made,
		Verdict:  &verdict,
		LeftOut:  cy.LeftOut,
	}
}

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
	for i := range records {
		r := &records[i]
		k, known := at[r.Cycle]
		switch {
		case r.Kind == engine.KindIntent, r.Kind == engine.KindCommand && twice(r.Command):
		case r.Kind == engine.KindOutcome && known:
			out[k].outcomes = append(out[k].outcomes, *r.Outcome)
		case r.Kind == engine.KindPlan:
			at[r.Cycle] = len(out)
			out = append(out, told{Record: r})
		default:
			out = append(out, told{Record: r})
		}
	}
	return out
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
