package engine

import (
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/topics/event"
)

// CoordinatorsFirst holds back a drain's move of a bundle that takes part in transactions.
var CoordinatorsFirst = plan.Code{ID: "DRAIN_COORDINATORS_FIRST",
	Template: "it uses transactions, so it moves after the broker's transaction coordinators"}

// movesCoordinator reports whether a decision moves a coordinator that a drain is waiting for. The check before a move
// finds those, and enters their bundles into the account of costs.
func (e *Engine) movesCoordinator(d plan.Decision) bool {
	return e.o.Protection.Detected && event.IsSystem(d.Bundle) &&
		slices.ContainsFunc(e.state.Costs.Of(d.Bundle), func(c balance.MoveCost) bool {
			return c.Kind == balance.CostTransactions && c.Scope != event.NamespaceOf(d.Bundle)
		})
}

// awaitsCoordinators returns a test for the planned moves that must follow those of their source's coordinators. A
// coordinator that has failed to move twice delays nothing.
func (e *Engine) awaitsCoordinators(p *planning) func(plan.Decision) bool {
	hosts := map[string]bool{}
	note := func(d plan.Decision) {
		if e.movesCoordinator(d) && e.state.Guard.Failures[d.Bundle] < 2 {
			hosts[d.Source] = true
		}
	}
	for _, d := range p.Plan.Decisions {
		note(d)
	}
	for _, t := range e.state.Begun {
		note(t.Decision)
	}
	return func(d plan.Decision) bool {
		return hosts[d.Source] && event.IsOrdinary(d.Bundle) &&
			!e.o.Protection.Pins(e.state.Costs, event.NamespaceOf(d.Bundle)).IsZero()
	}
}
