package engine

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// ReviewState is the state of a plan that needs an operator's approval.
type ReviewState string

// The states of a review.
const (
	Waiting   ReviewState = "waiting"
	Approved  ReviewState = "approved"
	Discarded ReviewState = "discarded"
	Withdrawn ReviewState = "withdrawn" // the plan no longer applies
)

// Review is a plan that is executed only if an operator approves it.
type Review struct {
	ID        string          `json:"id"` // epoch-cycle
	State     ReviewState     `json:"state"`
	Cycle     int64           `json:"cycle"` // that planned it
	At        int64           `json:"at"`    // Unix ms when it was planned
	Decisions []plan.Decision `json:"decisions"`
	Brokers   []string        `json:"brokers"` // that were registered then
	By        string          `json:"by,omitempty"`
	Why       string          `json:"why,omitempty"`
}

// AwaitsReview is the outcome of a cycle that does not balance because an earlier plan is awaiting approval.
var AwaitsReview = plan.Code{ID: "AWAITS_REVIEW",
	Template: "plan {id} ({decisions} decisions) has been waiting {seconds}s for ballast approve or discard"}

// reviewed checks the plan that is awaiting approval. If it no longer applies, it is withdrawn and this cycle plans
// again. Otherwise it keeps waiting, and p.Review keeps the automatic planners from adding moves. It is not withdrawn
// during a pause, when the guard blocks all of its moves.
func (e *Engine) reviewed(p *planning) {
	r := e.state.Review
	if r == nil {
		return
	}
	why := "plans no longer need approval"
	if e.o.Review {
		why = e.changed(p.seen, r)
	}
	if why != "" && e.o.Manager != nil && (e.state.Pause == nil || !e.o.Review) {
		e.close(Withdrawn, "", why)
		return
	}
	p.Review = r
	p.Plan.Outcome = AwaitsReview.Because(plan.S("id", r.ID), plan.N("decisions", len(r.Decisions)),
		plan.N("seconds", (p.At-r.At)/1000))
}

// propose turns a cycle's allowed automatic decisions into a Review, if plans need approval.
func (e *Engine) propose(cy *Cycle) {
	waits := slices.DeleteFunc(slices.Clone(cy.Verdict.Run), plan.Decision.Ordered)
	if !e.o.Review || e.o.Mode != Govern || cy.Review != nil || len(waits) == 0 {
		return
	}
	cy.Review = &Review{ID: fmt.Sprintf("%d-%d", e.epoch, cy.N), State: Waiting, Cycle: cy.N, At: cy.At, Decisions: waits,
		Brokers: cy.Snapshot.BrokerIDs()}
}

// changed returns why a plan can no longer be executed as it was reviewed, or "".
func (e *Engine) changed(snap *balance.Snapshot, r *Review) string {
	if ids := snap.BrokerIDs(); !slices.Equal(ids, r.Brokers) {
		return registryChange(r.Brokers, ids)
	}
	if v := e.check(snap, r.Decisions, PolicyView(snap)); len(v.Refused) > 0 {
		return fmt.Sprintf("%s can no longer move: %s", v.Refused[0].Decision.Bundle, v.Refused[0].Why)
	}
	return ""
}

// registryChange names the brokers that have left and those that have joined.
func registryChange(before, now []string) string {
	var changes []string
	note := func(ids, others []string, verb string) {
		ids = slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return slices.Contains(others, id) })
		if len(ids) > 0 {
			changes = append(changes, strings.Join(ids, ", ")+verb)
		}
	}
	note(before, now, " left the cluster")
	note(now, before, " joined the cluster")
	return cmp.Or(strings.Join(changes, ", and "), "the registered brokers changed")
}

// close ends a review.
func (e *Engine) close(state ReviewState, by, why string) {
	r := *e.state.Review
	r.State, r.By, r.Why = state, by, why
	e.emit(Record{Kind: KindReview, Cycle: r.Cycle, Review: &r})
}

// named returns the plan awaiting approval, or an error if the command names another.
func (e *Engine) named(k Command) (*Review, error) {
	switch r := e.state.Review; {
	case r == nil:
		return nil, fmt.Errorf("cannot %s plan %q: no plan is awaiting approval", k.What, k.Plan)
	case r.ID != k.Plan:
		return nil, fmt.Errorf("plan %q is not pending: the pending plan is %s", k.Plan, r.ID)
	default:
		return r, nil
	}
}

// approve queues the plan awaiting approval exactly as it was reviewed, or withdraws it if the cluster has changed.
func (e *Engine) approve(k Command, snap *balance.Snapshot) (string, error) {
	r, err := e.named(k)
	switch {
	case err != nil:
		return "", err
	case e.state.Pause != nil:
		return "", fmt.Errorf("moves are paused (%s): run ballast resume first", e.state.Pause.Reason)
	}
	if why := e.changed(e.projected(snap), r); why != "" {
		e.close(Withdrawn, k.By, why)
		return "", fmt.Errorf("the cluster changed since the plan was made: %s; the next cycle plans again", why)
	}
	e.close(Approved, k.By, k.Reason)
	cy := &Cycle{N: r.Cycle, At: e.now.UnixMilli(), Mode: e.o.Mode, Snapshot: snap,
		Verdict: guard.Verdict{Run: r.Decisions}}
	cy.Plan = plan.Plan{At: r.At, Decisions: r.Decisions}
	e.cycles[r.Cycle] = &cycleLeft{cy, len(r.Decisions)}
	return fmt.Sprintf("Approved: %s will be executed now", units.Count(len(r.Decisions), "decision")), nil
}

// discard drops the plan awaiting approval.
func (e *Engine) discard(k Command) (string, error) {
	r, err := e.named(k)
	if err != nil {
		return "", err
	}
	e.close(Discarded, k.By, k.Reason)
	e.due = e.now
	return fmt.Sprintf("Discarded: %s will not be executed", units.Count(len(r.Decisions), "decision")), nil
}
