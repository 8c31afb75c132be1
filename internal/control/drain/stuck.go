package drain

import (
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// restartEffects is how long before and after a broker's start a symptom can come from its drain or its restart.
const restartEffects = 10 * time.Minute

// leftStuck lists the topics that a broker has stopped serving, and those whose consumers were lost around a
// restart. It lists none if the restart may fix one. One that nobody repairs closes the gate for no longer than Lately.
func (f *Facts) leftStuck() (out []plan.LeftOut) {
	for _, t := range stuck.All(f.Snapshot) {
		restarted := slices.ContainsFunc(f.Snapshot.Brokers, func(b balance.Broker) bool {
			return max(t.Since-b.StartedAt, b.StartedAt-t.Since) <= restartEffects.Milliseconds()
		})
		switch {
		case f.Snapshot.Now-t.Since > Lately.Milliseconds():
		case t.Broker == f.Next && t.OfBroker():
			return nil
		case t.OfBroker(), restarted && t.Kind == loadstate.StuckClients:
			out = append(out, plan.LeftOut{Bundle: t.Bundle, Broker: t.Broker, Why: t.Reason()})
		}
	}
	return out
}
