package engine

import (
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/topics/event"
)

// RolloutOwner is the Owner of a rollout's drains. It is stored, so it must not change.
const RolloutOwner = "rollout"

// stopsSafely reports whether a drained broker is about to stop, and no brokers will race for the bundles that
// its shutdown releases. A broker leaves the registry first, and Modular's leader then gives every lookup of a bundle
// the same answer. While that leader stops, and always on Simple, each broker answers by itself.
func (e *Engine) stopsSafely(snap *balance.Snapshot, id string, made drain.Plan) bool {
	order := e.state.Drains[id]
	p := e.o.Protection
	// A stray hint can still lose a commit. That takes consent, but is less likely than a race in a drain.
	restarts := order.Owner == RolloutOwner && (!p.StrayHints || slices.Contains(order.Accept, plan.CommitLoss))
	if !p.Detected || p.Simple || !restarts && !order.Terminating(snap.Now) {
		return false
	}
	if slices.ContainsFunc(made.Stay, func(l plan.LeftOut) bool { return event.IsSystem(l.Bundle) }) {
		return false // it may hold a coordinator
	}
	// Pulsar knows of no drain, and could assign the bundles to another broker that is about to stop.
	alone := len(order.Also) == 0 && !slices.ContainsFunc(e.drained(), func(other string) bool {
		return other != id && snap.BrokerIndex(other) >= 0
	})
	return alone && snap.Leader != id && snap.Leader != ""
}

// Left reports whether a finding about the drained broker says that this order, since it was last repeated, has left a
// bundle to the shutdown.
func (o DrainOrder) Left(c balance.MoveCost) bool {
	return c.Kind == balance.CostAtShutdown && c.At >= max(o.Since, o.Renewed)
}

// leaveToShutdown lets a drain's bundles stay if they use transactions. Each is first planned like any other, so that
// it is checked for other harms and its readers are protected. The mover then reports that it has left it in place.
func leaveToShutdown(made *drain.Plan, snap *balance.Snapshot, order DrainOrder) {
	var moves []plan.Decision
	for _, d := range made.Decisions {
		costs := snap.Costs.Of(d.Bundle)
		i := slices.IndexFunc(costs, func(c balance.MoveCost) bool {
			return c.Broker == d.Source && order.Left(c)
		})
		if i < 0 {
			moves = append(moves, d.Waiving(plan.AtShutdown))
		} else {
			made.Stay = append(made.Stay, plan.LeftOut{Bundle: d.Bundle, Broker: d.Source, Why: costs[i].Reason()})
		}
	}
	made.Decisions = moves
}
