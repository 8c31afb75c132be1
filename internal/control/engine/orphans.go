package engine

import (
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/model/outcome"
)

// An orphan is a bundle of a dead broker. Its clients are already disconnected, and Pulsar would move it anyway, so the
// guard's budgets, cooldowns and windows do not apply. Policies, drains, a pause and an outage do.

// CrashCatchUp is the outcome of a cycle that only relieves overload because orphans have just been reassigned.
var CrashCatchUp = plan.Code{ID: "CRASH_CATCH_UP",
	Template: "balancing is deferred while the clients of a dead broker catch up on other brokers"}

const (
	orphanInterval = time.Second     // between two cycles while orphans may be left
	orphanRetry    = 3 * time.Second // after a failed move of one
)

// orphansDue reports whether a cycle is due because of a dead broker.
func (e *Engine) orphansDue() bool {
	return e.o.Manager != nil && !e.local.OrphansDue.IsZero() && !e.now.Before(e.local.OrphansDue)
}

// leftToPulsar says why no orphan is reassigned now, or returns "".
func (e *Engine) leftToPulsar() string {
	switch {
	case e.o.Manager == nil || e.o.Review:
		return "moves need an operator"
	case e.state.Pause != nil:
		return "moves are paused"
	case !e.local.Hold.Why.IsZero():
		return "other brokers fail their health check"
	}
	return ""
}

// planOrphans places the orphans, and lets the cycle's other planners see them at their destinations.
func (e *Engine) planOrphans(p *planning) {
	dead := slices.DeleteFunc(slices.Clone(p.looked.Look.Dead), func(id string) bool { return p.snap.BrokerIndex(id) < 0 })
	action, why := "Ballast reassigns its bundles", e.leftToPulsar()
	if why != "" {
		action = "its bundles are left to Pulsar, because " + why
	}
	for _, id := range dead {
		p.Plan.Advice = append(p.Plan.Advice,
			plan.LeftOut{Broker: id, Why: outcome.Dead.Because(plan.S("broker", id), plan.S("action", action))})
		e.skipMovesOn(id, "is dead", func(t Task) bool { return t.Decision.Destination == id || !reassigns(t) })
	}
	if len(dead) == 0 || why != "" {
		return
	}
	e.dropReplaceable("", "a dead broker's bundles take priority")
	var queued []plan.Decision
	for _, t := range e.state.Queue {
		if reassigns(t) {
			queued = append(queued, t.Decision)
		}
	}
	snap := withMoves(p.snap, queued)
	made := drain.Orphans(drain.Input{Snapshot: snap, Policies: p.policies, Others: e.leaving(snap),
		Untried: e.state.untried(p.Snapshot), Points: e.o.Limits.DrainPoints, NoSpread: e.o.Limits.NoSpread}, dead)
	leaves := func(t Task) bool { return !reassigns(t) && slices.Contains(dead, t.Decision.Source) }
	if len(made.Decisions)+len(made.Waiting) > 0 || slices.ContainsFunc(e.state.Begun, leaves) {
		e.local.OrphansDue = e.now.Add(orphanInterval)
	}
	p.orphans = slices.DeleteFunc(made.Decisions, func(d plan.Decision) bool {
		return snap.Stays[d.Bundle] || p.At-e.state.Guard.Failed[d.Bundle] < orphanRetry.Milliseconds()
	})
	p.LeftOut = slices.Concat(p.LeftOut, made.Stay, made.Waiting)
	p.seen = withMoves(snap, p.orphans)
	p.snap = p.seen
}

// admitOrphans puts the orphans ahead of the moves that the guard has allowed.
func admitOrphans(p *planning) {
	if len(p.orphans) > 0 {
		p.Plan.Decisions = slices.Concat(p.orphans, p.Plan.Decisions)
		p.Verdict.Run = slices.Concat(p.orphans, p.Verdict.Run)
		fit(&p.Verdict)
	}
}

func reassigns(t Task) bool { return t.Decision.Is(plan.Reassignment) }

// beginOrphans starts all queued reassignments, unless an operator has limited the moves in flight. They do not count
// towards the rate limit.
func (e *Engine) beginOrphans() {
	limit := maxDecisions
	if e.o.Limits.EvacuateAtOnce == 0 {
		limit = max(e.o.Limits.MovesAtOnce, 1)
	}
	pace := e.pace
	for _, t := range e.state.Queue {
		if reassigns(t) && len(e.state.Begun) < limit && !e.state.underWay(t.Decision.Bundle) {
			e.start(t, true)
		}
	}
	e.pace = pace
}

// recovering reports whether orphans are arriving, or their dead broker is still registered. Once it has left,
// Hindsight waits for its return by itself.
func (e *Engine) recovering(p *planning) bool {
	return len(p.looked.Look.Dead) > 0 && e.leftToPulsar() == "" || slices.ContainsFunc(e.state.Begun, reassigns)
}

// planRecovery relieves overload once the orphans have arrived, and leaves all other imbalance for later.
func (e *Engine) planRecovery(p *planning) {
	p.Plan.Outcome = CrashCatchUp.Because()
	if slices.ContainsFunc(e.state.Begun, reassigns) || !e.overloadedInMaintenance(p) {
		e.local.Splits.Interrupt()
		return
	}
	p.snap = e.inMaintenance(p.snap)
	e.rebalance(p)
}
