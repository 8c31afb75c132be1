package engine

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/control/drain"
)

// DrainOrder is a standing order to keep a broker empty, until it is ended.
type DrainOrder struct {
	Since  int64    `json:"since"` // Unix ms
	By     string   `json:"by,omitempty"`
	Reason string   `json:"reason,omitempty"`
	Also   []string `json:"also,omitempty"` // other brokers that receive nothing of it

	Owner        string `json:"owner,omitempty"`        // see DrainArgs; "" = an operator
	Decommission bool   `json:"decommission,omitempty"` // the broker will not return

	Prefer         []string `json:"prefer,omitempty"`         // see DrainArgs
	AllowTopicLoss bool     `json:"allowTopicLoss,omitempty"` // likewise

	Accept  []plan.Waiver `json:"accept,omitempty"`  // likewise
	Renewed int64         `json:"renewed,omitempty"` // Unix ms when the order was last repeated
	// TerminatingUntil is set in an operator's order when its pod terminates, in Unix ms.
	TerminatingUntil int64 `json:"terminatingUntil,omitempty"`
}

// Drained is how far a drain is.
type Drained struct {
	Broker string `json:"broker"`
	Leave  int    `json:"leave"` // bundles that leave now, or as soon as the budgets allow
	// bundles that may leave later: they are on their way, or not all is known about them
	Wait int `json:"wait"`
	Stay int `json:"stay"` // bundles that no other broker may take, or that are the broker's own
	// bundles that failed to leave again and again, if nothing else is left that may
	Stuck []string `json:"stuck,omitempty"`
	Gone  bool     `json:"gone,omitempty"` // the broker is not registered
}

// Empty says whether nothing is left on the broker that may leave.
func (d Drained) Empty() bool { return d.Gone || d.Leave+d.Wait == 0 }

// phrase says whether the broker is still draining.
func (d Drained) phrase() string {
	if d.Empty() {
		return d.Broker + " is drained"
	}
	return d.Broker + " is draining"
}

// stuckFrom is how often in a row the move of a bundle fails before a drain calls it stuck.
const stuckFrom = 5

// DrainStands says in each cycle that a broker is drained.
var DrainStands = plan.Code{ID: "DRAIN_STANDS",
	Template: "{broker} has an active drain since {since} by {by}; ballast undrain ends it. Reason: {reason}"}

// drained are the brokers that are drained, in order.
func (e *Engine) drained() []string { return slices.Sorted(maps.Keys(e.state.Drains)) }

// drain empties the brokers that are drained. It is an operator's order: neither a pause nor a plan that waits for
// review holds it up.
func (e *Engine) drain(p *planning) {
	for _, id := range e.drained() {
		order := e.state.Drains[id]
		by, reason := cmp.Or(order.By, "an operator"), cmp.Or(order.Reason, "no reason given")
		doubts := e.told(p, id)
		made := drain.Of(e.drainInput(p.snap, p.Snapshot, p.policies, id, order))
		e.keepUnloadable(&made, p.At)
		if e.stopsSafely(p.Snapshot, id, made) {
			leaveToShutdown(&made, p.snap, order)
		}
		harmed := holdBackHarms(&made, p.snap, order)
		awaitHeadroom(&made, p.snap, id, order)
		owners := map[string]string{}
		for i := range made.Decisions {
			d := &made.Decisions[i]
			d.Why.Text += fmt.Sprintf("; %s ordered it: %s", by, reason)
			owners[d.Bundle] = d.Destination
		}
		made.Waiting = append(made.Waiting, doubts...)
		p.Drains = append(p.Drains, Drained{Broker: id, Leave: len(made.Decisions), Wait: len(made.Waiting),
			Stay: len(made.Stay), Stuck: e.stuck(made, harmed), Gone: p.Snapshot.BrokerIndex(id) < 0})
		p.Plan.Decisions = append(p.Plan.Decisions, made.Decisions...)
		for _, hot := range made.Advice() {
			same := func(l plan.LeftOut) bool { return l.Broker == hot.Broker && l.Why.Code == hot.Why.Code }
			if !slices.ContainsFunc(p.Plan.Advice, same) {
				p.Plan.Advice = append(p.Plan.Advice, hot)
			}
		}
		p.LeftOut = append(p.LeftOut, order.Stands(id))
		p.LeftOut = slices.Concat(p.LeftOut, made.Stay, made.Waiting)
		if len(owners) > 0 {
			stays := p.snap.Stays
			p.snap = p.snap.WithOwners(owners) // the next broker's bundles are placed with these in mind
			p.snap.Stays = stays
		}
	}
	e.awaitMoves(p)
}

// drainInput describes a broker's drain beside the standing ones. snap is the observation with the moves in flight.
func (e *Engine) drainInput(snap, observed *balance.Snapshot, policies *policy.View, id string,
	order DrainOrder) drain.Input {
	return drain.Input{Snapshot: snap, Policies: policies, Broker: id, Prefer: order.Prefer,
		Others: order.Also, With: e.drained(), Deadline: order.Terminating(snap.Now), Untried: e.state.untried(observed),
		Failures: e.state.Guard.Failures, Points: e.o.Limits.DrainPoints, NoSpread: e.o.Limits.NoSpread}
}

// told takes in what a drained broker says itself, and returns what of that is in doubt: it is not empty until both
// agree.
func (e *Engine) told(p *planning, id string) []plan.LeftOut {
	told, asked := p.looked.Owned[id]
	switch {
	case !asked || p.snap.BrokerIndex(id) < 0:
		return nil
	case told.Err != nil:
		return []plan.LeftOut{{Broker: id, Why: drain.NotTold.Because(plan.S("broker", id),
			plan.S("error", told.Err.Error()))}}
	case e.o.Reported:
		p.seen, p.snap = drain.Told(p.seen, id, told.Bundles), drain.Told(p.snap, id, told.Bundles)
		return nil
	}
	return drain.Doubts(p.snap, id, told.Bundles)
}

// stuck are the bundles of a drain that failed to leave again and again, have no healthy destination or would be
// harmed, if nothing else is left. In an outage there are none, because the drain waits for its end.
func (e *Engine) stuck(made drain.Plan, harmed []string) (out []string) {
	if !e.local.Hold.Why.IsZero() {
		return nil
	}
	for _, l := range made.Waiting {
		if l.Why.Code == drain.NoHealthyBroker.ID || l.Why.Code == Unloadable.ID || slices.Contains(harmed, l.Bundle) {
			out = append(out, l.Bundle)
		}
	}
	for _, d := range made.Decisions {
		if e.state.Guard.Failures[d.Bundle] < stuckFrom {
			return nil
		}
		out = append(out, d.Bundle)
	}
	return out
}

func clockTime(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02 15:04:05 UTC") }
