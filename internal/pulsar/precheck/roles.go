package precheck

import (
	"context"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// The roles that Pulsar 5 elects. They belong to no bundle, and a broker gives them up only when it stops.
var (
	ControllersStay = plan.Code{ID: "TOPIC_CONTROLLERS_STAY",
		Template: "it controls {topics} until it stops: stream consumers then register with another broker, " +
			"and keep reading meanwhile"}
	ElectedCoordinatorsStay = plan.Code{ID: "ELECTED_COORDINATORS_STAY",
		Template: "a broker keeps any coordinators of v5 transactions until it stops: commits then wait until " +
			"clients reach the successor, which needs a proxy or a service URL that lists it"}
)

// roles returns warnings about the elected roles that drains leave on their brokers. No API shows who holds a
// coordinator. Controllers take a scrape, so those of a rollout's brokers are counted only by each drain.
func (c *Cluster) roles(ctx context.Context, brokers []string) (out []plan.LeftOut) {
	if c.Runtime["scalableTopicsEnabled"] != "true" {
		return nil
	}
	if c.Runtime[advise.TransactionsKey] == "true" && c.Runtime["transactionCoordinatorScalableTopicsEnabled"] == "true" {
		out = append(out, plan.LeftOut{Why: ElectedCoordinatorsStay.Because()})
	}
	if len(brokers) != 1 {
		return out
	}
	ctx, cancel := context.WithTimeout(ctx, effectsLimit)
	defer cancel()
	n, err := c.Admin.Controllers(ctx, brokers[0])
	if n > 0 {
		out = append(out, plan.LeftOut{Broker: brokers[0],
			Why: ControllersStay.Because(plan.S("topics", units.Count(n, "scalable topic")))})
	}
	return append(out, incomplete(err)...)
}
