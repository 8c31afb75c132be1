package engine

import (
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
)

// overloadError refuses a drain that would overload a broker.
type overloadError struct{ hot plan.LeftOut }

func (e overloadError) Error() string {
	return "the other brokers lack the headroom for this drain: " + e.hot.Why.Readable() + " (" + e.hot.Why.Code + ")"
}

// MayOverload reports whether a broker's drain proceeds although it overloads others. The clients of a broker that is
// failing or about to stop have no better choice.
func (o DrainOrder) MayOverload(snap *balance.Snapshot, broker string) bool {
	i := snap.BrokerIndex(broker)
	if i < 0 || o.Terminating(snap.Now) || slices.Contains(o.Accept, plan.Overload) {
		return true
	}
	b := &snap.Brokers[i]
	return !b.CurrentHealth().IsZero() || !b.Stale.IsZero() || slices.Contains(failing(snap), broker)
}

// checkHeadroom refuses a new drain that needs the consent to overload. snap is nil before the first observation.
func (e *Engine) checkHeadroom(snap *balance.Snapshot, args DrainArgs) error {
	order := DrainOrder{Owner: args.Owner, Accept: args.Accept, Also: args.Also, Prefer: args.Prefer}
	before, draining := e.state.Drains[args.Broker]
	if snap == nil || order.MayOverload(snap, args.Broker) || draining && args.Owner != "" && before.Owner == "" {
		return nil
	}
	made := drain.Of(e.drainInput(e.projected(snap), snap, PolicyView(snap), args.Broker, order))
	if len(made.Hot) > 0 && len(made.Decisions) > 0 {
		return overloadError{made.Hot[0]}
	}
	return nil
}

// awaitHeadroom has all moves of a drain wait while it would overload a broker without consent.
func awaitHeadroom(made *drain.Plan, snap *balance.Snapshot, broker string, order DrainOrder) {
	if len(made.Hot) == 0 || order.MayOverload(snap, broker) {
		return
	}
	for _, d := range made.Decisions {
		made.Waiting = append(made.Waiting, plan.LeftOut{Bundle: d.Bundle, Broker: broker, Why: made.Hot[0].Why})
	}
	made.Decisions = nil
}
