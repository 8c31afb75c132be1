package doctor

import (
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
)

// UnusedOverride is a capacity override that applies to no broker.
var UnusedOverride = plan.Code{ID: "CAPACITY_OVERRIDE_UNUSED",
	Template: "ballastCapacityOverridesFile names {broker}, which is not registered"}

// BrokerOverloaded is a broker above the overload threshold.
var BrokerOverloaded = plan.Code{ID: "BROKER_ABOVE_THRESHOLD",
	Template: "{resource} is at {utilization:%} (limit {limit:%})"}

func (c *checker) load() {
	for _, o := range c.Overloads {
		c.add(Load, Warning, o.Broker, BrokerOverloaded.Because(plan.S("resource", o.Resource),
			plan.N("utilization", o.Utilization), plan.N("limit", o.Limit)), o.Remedy.Text)
	}
	seen := map[[2]string]bool{}
	for _, why := range c.Blind {
		broker := ""
		if i := slices.IndexFunc(why.Numbers, func(n plan.Number) bool { return n.Name == "broker" }); i >= 0 {
			broker = why.Numbers[i].Text
		}
		if key := [2]string{why.Code, broker}; !seen[key] && c.Silent[broker] == "" {
			seen[key] = true
			c.add(Load, Error, broker, why,
				"check the brokers' logs and ballast brokers; Ballast cannot balance load that it cannot measure")
		}
	}
	for _, id := range c.Overridden {
		if id != "*" && !slices.ContainsFunc(c.Brokers, func(b balance.Broker) bool { return b.ID == id }) {
			c.add(Load, Warning, id, UnusedOverride.Because(plan.S("broker", id)),
				"use the id that ballast brokers -o wide prints; ignore this if the broker is temporarily down")
		}
	}
	if len(c.Blind) == 0 && len(c.Silent) == 0 && c.Outside == "" {
		c.fine(Load, "load data is readable and consistent, and no broker is overloaded")
	}
}
