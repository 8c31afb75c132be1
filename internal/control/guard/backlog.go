package guard

import (
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/outcome"
)

// largeBacklog keeps a bundle in place whose backlog would only make the clients of another broker wait instead. A
// relief cannot wait, so it also looks for other bundles if this cycle's backlogs are too large together.
func (c *check) largeBacklog(d *plan.Decision) (plan.Reason, bool) {
	why, refused := c.backlogsTogether(d)
	return why, refused && (c.relievesOverload(d) || !c.fitsWith(d, c.backlogOf(d)))
}

// backlogsTogether postpones a move whose destination already receives enough backlog in this cycle.
func (c *check) backlogsTogether(d *plan.Decision) (plan.Reason, bool) {
	backlog := c.backlogOf(d)
	if backlog.Idle() || mustLeave(*d) || d.Action == plan.Split {
		return pass()
	}
	to := c.receiver(d)
	if to < 0 || c.fitsWith(d, c.backlogs[to].Plus(backlog)) {
		return pass()
	}
	return outcome.CostlyStays.Because(plan.S("why", "its backlog would make the clients of "+c.snap.Brokers[to].ID+
		" wait")), true
}

// fitsWith reports whether the receiver of a move, which must be known, can carry its bundle and a backlog's traffic.
func (c *check) fitsWith(d *plan.Decision, backlog loadmodel.Traffic) bool {
	t, _ := c.trafficOf(d)
	to := c.receiver(d)
	return c.model().UtilizationAt(to, c.carried(to).Plus(t).Plus(backlog)) <= 1
}

// backlogOf returns the traffic with which the clients of a bundle would catch up after its move.
func (c *check) backlogOf(d *plan.Decision) loadmodel.Traffic {
	i := c.snap.BundleIndex(d.Bundle)
	if i < 0 || c.snap.History == nil || c.snap.History.Brokers[d.Source].CatchUp.Until < c.snap.Now {
		return loadmodel.Traffic{}
	}
	return c.model().Backlog(i)
}
