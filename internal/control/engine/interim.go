package engine

import (
	"fmt"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/outcome"
)

// An interim cycle runs while moves are queued or a canary is overdue. It observes like any other, but plans only what
// cannot wait for those, such as a new drain, or the relief of an overload that the queued moves do not end.

// InProgress is the outcome of an interim cycle that has nothing to add.
var InProgress = plan.Code{ID: "PLAN_IN_PROGRESS",
	Template: "an earlier plan is running: {queued} moves are queued and {flying} in flight"}

// interimAt is when the next interim cycle is due.
func (e *Engine) interimAt() time.Time {
	if last := time.UnixMilli(e.state.Planned); !last.After(e.now) { // else another leader's clock was ahead
		if e.local.Hurried {
			return last.Add(min(e.o.Interval, suspectedInterval))
		}
		return last.Add(e.o.Interval)
	}
	return e.now
}

// lateOutcomes returns the moves that ended after an observation began, which it may therefore not show. Their
// Destination is their actual owner. Only an interim cycle plans on such an observation, because it cannot wait until
// no move ends during one.
func (e *Engine) lateOutcomes(began time.Time) (late []plan.Decision) {
	for _, m := range e.local.Ended {
		if m.At >= began.UnixMilli() {
			late = append(late, m.Decision)
		}
	}
	return late
}

// noteEnded remembers an outcome for lateOutcomes if an observation is in flight.
func (e *Engine) noteEnded(out Outcome) {
	if d := out.Decision; e.looking && out.Result != Skipped {
		d.Destination = out.Owner
		e.local.Ended = append(slices.Clip(e.local.Ended), Moved{Decision: d, At: e.now.UnixMilli()})
	}
}

// trackOverload notes which brokers are overloaded or delayed. Queued moves to one that has just become overloaded were
// planned without knowing that, and are dropped unless an operator ordered them or their broker stops soon.
func (e *Engine) trackOverload(p *planning) {
	before := e.local.Overloaded
	e.local.Overloaded, e.local.Delayed = nil, nil
	if e.o.Mode != Govern || e.o.Manager == nil {
		return
	}
	m := loadmodel.Of(p.seen)
	for i, id := range p.seen.BrokerIDs() {
		if _, drained := e.state.Drains[id]; !drained && m.Known(i) && m.Utilization(i) > m.Threshold {
			e.local.Overloaded = append(e.local.Overloaded, id)
		}
		if relief := delay.ReliefOf(p.seen, i); relief == loadstate.ReliefDue || relief == loadstate.ReliefCatchUp {
			e.local.Delayed = append(e.local.Delayed, id)
		}
	}
	for _, t := range e.state.Queue {
		d := t.Decision
		if slices.Contains(e.local.Overloaded, d.Destination) && !slices.Contains(before, d.Destination) &&
			!d.Is(plan.Manual) && !e.state.hasDeadline(d) && !e.urgent(t) && e.queued(t) {
			e.conclude(t, Outcome{Decision: d, Result: Skipped,
				Why: fmt.Sprintf("not started: %s has become overloaded", d.Destination)})
		}
	}
}

// deferDrains reconciles the planned drains with the queue:
//
//   - A drain adds no moves while those of any drain are queued, so that the budgets and the order of moves hold.
//   - A broker is not reported as empty on an observation that may predate its drain or one of its moves.
//   - A drain that can start replaces the queued balancing moves.
func (e *Engine) deferDrains(p *planning) {
	for i := range p.Drains {
		x := &p.Drains[i]
		from := func(d plan.Decision) bool { return d.Source == x.Broker }
		late := slices.ContainsFunc(p.late, from)
		queued := slices.ContainsFunc(e.state.Queue, func(t Task) bool {
			return t.Decision.Is(plan.Drain) || from(t.Decision) && !e.replaceable(t)
		})
		if late || queued {
			p.Plan.Decisions = slices.DeleteFunc(p.Plan.Decisions, from)
		}
		_, asked := p.looked.Owned[x.Broker]
		if x.Empty() && (late || queued || p.Interim && !asked) {
			x.Wait = 1
		}
	}
	if p.Interim && len(p.Plan.Decisions) > 0 && len(e.check(p.seen, p.Plan.Decisions, p.policies).Run) > 0 {
		e.dropReplaceable("", "a drain takes priority")
	}
}

// relieve plans an interim cycle. If a broker would stay overloaded after the queued moves that cannot be replaced,
// the strategy plans its relief, and that replaces the queued balancing moves.
func (e *Engine) relieve(p *planning) {
	p.Plan.Outcome = InProgress.Because(plan.N("queued", len(e.state.Queue)), plan.N("flying", len(e.state.Begun)))
	if len(e.local.Overloaded) == 0 || e.state.Fallback || p.Review != nil {
		return
	}
	kept := slices.Clone(p.Plan.Decisions)
	for _, t := range e.state.Queue {
		if !e.replaceable(t) {
			kept = append(kept, t.Decision)
		}
	}
	snap := withMoves(p.seen, kept)
	m := loadmodel.Of(snap)
	if !slices.ContainsFunc(e.local.Overloaded, func(id string) bool {
		return m.Utilization(snap.BrokerIndex(id)) > m.Threshold
	}) {
		return
	}
	p.seen = withMoves(p.seen, kept[len(p.Plan.Decisions):]) // the guard has yet to judge this cycle's drains
	made := e.planRelief(p, snap)
	p.Plan.Advice = append(p.Plan.Advice, made.Advice...)
	run := e.check(p.seen, made.Decisions, p.policies).Run
	if !slices.ContainsFunc(run, func(d plan.Decision) bool { return e.urgent(Task{Decision: d}) }) {
		if class := outcome.ClassOf(made.Outcome); class == outcome.Urgent || class == outcome.Blocked {
			p.Plan.Outcome = made.Outcome
		}
		return
	}
	made.Decisions, made.Advice = append(p.Plan.Decisions, made.Decisions...), p.Plan.Advice
	p.Plan = made
	e.dropReplaceable("", "the relief of an overloaded broker takes priority")
}

// planRelief has the strategy plan as during maintenance, when it only relieves overload.
func (e *Engine) planRelief(p *planning, snap *balance.Snapshot) plan.Plan {
	memory := e.remembered()
	e.state.Draws++
	closed := slices.Concat(e.drained(), failing(snap), p.closed)
	return e.planAround(p, e.inMaintenance(LeavingPinned(snap).Undrained(closed)), memory)
}
