package guard

import (
	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/admission"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/outcome"
	"github.com/ballast-lb/ballast/topics/event"
)

// Pinnable reports whether a decision is blocked in a pinned namespace: it is automatic and unloads a bundle, or it is
// a split whose only purpose is to move a part.
func Pinnable(d plan.Decision) bool {
	return !d.Ordered() && (d.Action != plan.Split || d.UnloadAfter || d.Is(plan.Preparation))
}

// pinned keeps the bundles of a pinned namespace in place, because an unload can lose a committed transaction or leave
// topics that cannot be loaded. It applies under every strategy, and overload is no exception.
func (c *check) pinned(d *plan.Decision) (plan.Reason, bool) {
	why, pinned := c.snap.Pinned[event.NamespaceOf(d.Bundle)]
	return why, pinned && Pinnable(*d)
}

// harms blocks a decision that package admission would refuse because of a known client impact. Drains are exempt,
// because the engine has applied the same test when it planned them.
func (c *check) harms(d *plan.Decision) (plan.Reason, bool) {
	if len(c.snap.Costs) == 0 || d.Is(plan.Drain) {
		return pass()
	}
	judged := *d
	if judged.Intent = d.Purpose(); !d.Ordered() && !d.Is(plan.Remedy) && c.relievesOverload(d) {
		judged.Intent.Urgency = plan.Urgent
	}
	why := admission.Objection(c.snap, judged)
	return why, !why.IsZero()
}

// slowToLoad blocks a balancing move of a bundle with a severe move cost, such as having been slow to load on two
// brokers. The bundle can still move to relieve an overload or to restore isolation.
func (c *check) slowToLoad(d *plan.Decision) (plan.Reason, bool) {
	if d.Ordered() || d.Is(plan.Failback) || d.Action == plan.Split && !d.UnloadAfter {
		return pass()
	}
	costs := c.snap.CostsOf(d.Bundle)
	if balance.LevelOf(costs) < balance.CostSevere || c.relievesOverload(d) {
		return pass()
	}
	return outcome.Avoided(costs), true
}

// stuckTopic blocks balancing moves of a bundle with a stuck topic. The move can leave its other topics unserved for a
// minute, and would destroy the evidence. A topic that is stuck on a message that no broker could deliver blocks
// nothing.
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

// largeBacklog blocks a move whose backlog would only make the destination's clients wait instead. Its scope is the
// bundle, so the strategy looks for another one. Relief of overload cannot wait for a later cycle, so it gets that
// scope also if only the sum of this cycle's backlogs is too large.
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

// ClientsAbsent blocks balancing moves of a broker whose load lacks the traffic of clients that are expected back.
var ClientsAbsent = plan.Code{ID: "GUARD_CLIENTS_ABSENT",
	Template: "clients have not reconnected to {broker} since a move {age:ms} ago, so its load is understated; " +
		"for {limit:ms} only overload is relieved"}

// absentHold (ms) is how long the traffic of absent clients is expected back.
const absentHold = 15 * 60_000

// absentClients blocks balancing moves to and from a broker with absent clients, whose missing traffic would be
// mistaken for an imbalance.
func (c *check) absentClients(d *plan.Decision) (plan.Reason, bool) {
	if len(c.st.Absent) == 0 || mustLeave(*d) || d.Action == plan.Split || c.relievesOverload(d) {
		return pass()
	}
	for _, id := range [...]string{d.Destination, d.Source} {
		if since, ok := c.st.Absent[id]; ok && c.snap.Now-since < absentHold {
			return ClientsAbsent.Because(plan.S("broker", id), plan.N("age", max(0, c.snap.Now-since)),
				plan.N("limit", absentHold)), true
		}
	}
	return pass()
}
