package engine

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
)

const (
	// Heartbeat is the default time between two brief records of a leader whose cycles are unchanged.
	Heartbeat = time.Minute
	// checkpointEvery bounds how much of the strategy's learning a crash loses while cycles are unchanged.
	checkpointEvery = 10 * time.Minute
)

// Recorded summarizes the cycle records so far, so that a cycle that repeats them need not be stored.
type Recorded struct {
	At         int64  `json:"at"`         // Unix ms of the last cycle record
	Checkpoint int64  `json:"checkpoint"` // Unix ms of the last record with the state
	Status     string `json:"status"`     // see status; "" = the next cycle is recorded
	// Verdicts has the result of verdictOf for the recent cycles under this status, each with its last time in Unix ms.
	// Alternating between two of them is therefore no change.
	Verdicts map[string]int64 `json:"verdicts,omitempty"`
	Model    edition          `json:"model,omitzero"` // of the load model in the last checkpoint
}

// record stores a cycle with a checkpoint if it starts a move or reports a change. To keep the log small, an unchanged
// cycle is stored in brief, and only if a heartbeat or a checkpoint is due, or for a reading of client impact, which
// no later cycle repeats.
func (e *Engine) record(cy *Cycle) {
	stored := cy.Plan
	stored.Triggers = nil
	r := Record{Kind: KindPlan, Cycle: cy.N, Plan: &stored, LeftOut: cy.LeftOut, Missing: cy.Missing, Frozen: cy.Frozen,
		Blind: cy.Blind, Drains: cy.Drains, Harm: cy.Harm, Pause: cy.Pause, Review: cy.Review}
	if len(cy.Plan.Decisions) > 0 {
		r.Verdict = &cy.Verdict
	}
	cy.Unchanged = !e.isNews(cy)
	r.Unchanged, r.Reports = cy.Unchanged, reportsOf(cy.Snapshot)
	last, now := &e.local.Recorded, e.now.UnixMilli()
	// Pulsar's strategies run once a minute and count cycles, so the next leader needs each of their states.
	slow := e.o.Interval >= e.o.Heartbeat
	switch {
	case !cy.Unchanged:
		e.emitCheckpoint(r)
	case slow || now-last.Checkpoint >= checkpointEvery.Milliseconds() || e.modelRevised(now):
		e.emitCheckpoint(r.brief())
	case now-last.At >= e.o.Heartbeat.Milliseconds() || now < last.At || cy.Harm != nil:
		e.emit(r.brief())
	default:
		e.state.Cycle, e.state.Planned = cy.N, now
		return
	}
	last.At = now
}

// emitCheckpoint writes a record together with the state after it.
func (e *Engine) emitCheckpoint(r Record) {
	e.keep()
	e.keepModel()
	e.emit(r)
	stored := &e.out.Store[len(e.out.Store)-1]
	stored.State, stored.Reports = e.state.checkpoint(), nil
	e.local.Recorded.Checkpoint = e.now.UnixMilli()
}

// brief returns the record of an unchanged cycle: its outcome, and counts in place of lists.
func (r Record) brief() Record {
	if r.DecisionsMore = len(r.Plan.Decisions); r.Verdict != nil {
		r.RefusedMore = len(r.Verdict.Refused)
	}
	r.Plan = &plan.Plan{Strategy: r.Plan.Strategy, At: r.Plan.At, Outcome: r.Plan.Outcome, Advice: r.Plan.Advice,
		Decisions: []plan.Decision{}}
	r.LeftOutMore, r.LeftOut, r.Verdict = len(r.LeftOut), nil, nil
	return r
}

// isNews reports whether a cycle differs from those on record, and remembers it.
func (e *Engine) isNews(cy *Cycle) bool {
	last, now := &e.local.Recorded, e.now.UnixMilli()
	acts := e.o.Mode == Govern && len(cy.Verdict.Run) > 0
	if status := e.status(cy); acts || status != last.Status {
		last.Status, last.Verdicts = status, map[string]int64{}
	}
	verdict := verdictOf(cy)
	_, known := last.Verdicts[verdict]
	last.Verdicts[verdict] = now
	maps.DeleteFunc(last.Verdicts, func(_ string, at int64) bool { return now-at > checkpointEvery.Milliseconds() })
	return !known
}

// status summarizes what readers of the log must learn of at once.
func (e *Engine) status(cy *Cycle) string {
	codes := e.state.stuckStatus()
	for _, why := range slices.Concat(cy.Frozen, cy.Blind) {
		codes = append(codes, why.Code)
	}
	if memory, ok := e.memory.(interface{ CheckpointKey() string }); ok {
		codes = append(codes, memory.CheckpointKey())
	}
	return fmt.Sprintln(codes, cy.Missing, cy.Drains, cy.Review != nil, e.local.Registered, e.state.Fallback,
		e.state.ExpectedBrokers(cy.At))
}

// verdictOf summarizes a cycle's conclusions by their reason codes. Their numbers change in every cycle.
func verdictOf(cy *Cycle) string {
	var codes []string
	for _, r := range cy.Verdict.Refused {
		codes = append(codes, r.Why.Code)
	}
	for _, d := range cy.Verdict.Run { // in a mode that only advises, relieving another broker is news
		codes = append(codes, string(d.Action)+d.Source)
	}
	for _, l := range cy.Plan.Advice {
		codes = append(codes, l.Why.Code+l.Broker+l.Bundle)
	}
	slices.Sort(codes)
	return fmt.Sprintln(cy.Plan.Outcome.Code, slices.Compact(codes))
}
