package guard

import (
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// stuckTopic keeps balancing away from a bundle with a stuck topic, whose move can leave its other topics unserved for
// a minute, and would destroy the evidence. A message that no broker could deliver keeps no bundle in place.
func (c *check) stuckTopic(d *plan.Decision) (plan.Reason, bool) {
	if i := c.snap.BrokerIndex(d.Source); i >= 0 && !mustLeave(*d) {
		for _, f := range stuck.On(&c.snap.Brokers[i]) {
			if f.Bundle == d.Bundle && (f.OfBroker() || f.Kind == loadstate.StuckClients) {
				f.Next = "balancing leaves its bundle in place"
				return f.Reason(), true
			}
		}
	}
	return pass()
}
