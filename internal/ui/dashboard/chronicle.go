package dashboard

import (
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/ui/logtext"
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
	added   int    // how many there were in all
	leader  string // who led last; "" = nobody, or not known
	epoch   int64  // highest seen
	heard   int64  // Unix ms of its newest record

	orders   engine.State    // of the newest checkpoint, with what later records say of it
	storedAt int64           // Unix ms of its load model
	begun    []engine.Record // intents that have no outcome yet
}

func (c *chronicle) add(r engine.Record) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.orders.Absent = c.orders.Absent.After(&r)
	if r.State != nil {
		model := c.orders.Model
		if c.orders = *r.State; c.orders.Model == nil {
			c.orders.Model = model
		} else {
			c.storedAt = r.At
		}
		r.State = nil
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
	switch {
	case r.Kind == engine.KindIntent && r.Decision != nil:
		c.begun = append(c.begun, r)
	case r.Outcome != nil:
		c.begun = slices.DeleteFunc(c.begun, func(x engine.Record) bool {
			return x.Decision.Bundle == r.Outcome.Decision.Bundle
		})
	}
	for len(c.begun) > 0 && r.At-c.begun[0].At > longestMove.Milliseconds() {
		c.begun = c.begun[1:]
	}
	if r.Instance == c.leader {
		c.heard = r.At
	}
	if r.Answer != nil && r.Answer.Expected > 0 {
		c.orders.Expected = &engine.Expected{Brokers: r.Answer.Expected, At: r.At}
	}
	if p := r.Pause; p != nil {
		if c.orders.Pause = nil; p.On {
			c.orders.Pause = p
		}
	}
	if x := r.Review; x != nil {
		if c.orders.Review = nil; x.State == engine.Waiting {
			c.orders.Review = x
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
	c.records, c.begun = nil, nil
}

// longestMove is when a move whose outcome was never logged stops counting as in flight.
const longestMove = 5 * time.Minute

// inFlight returns the unfinished moves that were started before a cycle.
func (c *chronicle) inFlight(cycle int64) (out []plan.Decision) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.begun {
		if r.Cycle < cycle && time.Since(time.UnixMilli(r.At)) < longestMove {
			out = append(out, *r.Decision)
		}
	}
	return out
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

// explain is logtext.Explain. The records are kept without their checkpoints, so a bundle's cost is added here.
func (c *chronicle) explain(records []engine.Record, f logtext.Filter) []string {
	c.mu.Lock()
	cost := logtext.Cost([]engine.Record{{At: c.storedAt, State: &c.orders}}, f.Bundle)
	c.mu.Unlock()
	recent := withRecentPlans(records, f)
	lines := logtext.Explain(recent, f)
	if cost != "" {
		lines = slices.Insert(lines, 0, cost)
	}
	if len(recent) < len(records) {
		lines = append(lines, "Older plans are left out. Run ballast explain with the cluster's address for all.")
	}
	return lines
}

// withRecentPlans drops the plans before those that name a subject keptRecords times. Each time can become a line, and
// every plan can name a broker hundreds of times.
func withRecentPlans(records []engine.Record, f logtext.Filter) []engine.Record {
	named := 0
	for i, r := range slices.Backward(records) {
		if r.Plan == nil {
			continue
		}
		for k := range r.Plan.Decisions {
			if f.Match(engine.Record{Decision: &r.Plan.Decisions[k]}) {
				named++
			}
		}
		for k := range r.LeftOut {
			if f.Match(engine.Record{LeftOut: r.LeftOut[k : k+1]}) {
				named++
			}
		}
		if named > keptRecords {
			older := slices.DeleteFunc(slices.Clone(records[:i+1]), func(r engine.Record) bool { return r.Plan != nil })
			return append(older, records[i+1:]...)
		}
	}
	return records
}

// leading returns who leads, or "" if nobody does.
func (c *chronicle) leading() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(time.UnixMilli(c.heard)) > status.Still(c.interval) {
		return ""
	}
	return c.leader
}

// state returns the leader's state as far as the log tells it. Nobody changes what it refers to.
func (c *chronicle) state() *engine.State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return new(c.orders)
}

// expectedBrokers returns how many brokers must be registered after a recent scale-in, or 0 if there was none.
func (c *chronicle) expectedBrokers(registered []string) int {
	orders := c.state()
	if n := orders.ExpectedBrokers(time.Now().UnixMilli()); n > 0 {
		return n + orders.Leaving(registered)
	}
	return 0
}

// stands puts into a cycle what operators have said since.
func (c *chronicle) stands(cy *engine.Cycle) {
	orders := c.state()
	cy.Pause, cy.Review = orders.Pause, orders.Review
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
