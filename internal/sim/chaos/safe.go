package chaos

import (
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics/event"
)

// How long Ballast may take to learn of something.
const (
	outageNotice     = 3 * time.Second
	failureNotice    = 15 * time.Second
	starvationNotice = time.Minute
	restartNotice    = 5 * time.Second
	// ownerNotice is for a bundle that Pulsar has assigned. Modular brokers list it after their next statistics pass.
	ownerNotice, modularOwnerNotice = 10 * time.Second, 70 * time.Second
)

// movesInPause: in a pause, only what an operator has ordered begins to move. Ballast's own topics may move for the
// sake of such an order.
func movesInPause(t *trace) *Violation {
	for _, r := range t.requests {
		forAnOrder := !event.IsOrdinary(r.bundle) && slices.ContainsFunc(t.orders, func(o *order) bool {
			return o.what != engine.CommandPause && t.possible(r.begun, o.what, o.subject)
		})
		if t.certain(r.begun, engine.CommandPause, "") && !t.ordered(r) && !forAnOrder {
			return violation(r.at, "%v, although balancing is paused", r)
		}
	}
	return nil
}

// movesInOutage: no move that begins in an outage is requested before its end, because no topic could be loaded.
func movesInOutage(t *trace) *Violation {
	for _, r := range t.requests {
		e, found := t.during(r.at, r.begun-outageNotice, Event.isOutage)
		if found && r.at < e.end() {
			return violation(r.at, "%v, although %v", r, e)
		}
	}
	return nil
}

// movesAgainstPolicy: no move breaks isolation. Only a drain and a broker's failure may break anti-affinity, and the
// evacuation of a starved broker if no other could keep the group apart.
func movesAgainstPolicy(t *trace) *Violation {
	for _, r := range t.requests {
		if r.destination == "" {
			continue
		}
		if t.Cluster.pool(r.bundle) != t.Cluster.pool(r.destination) {
			return violation(r.at, "%v, against the isolation policy", r)
		}
		rival := t.Cluster.rival(event.NamespaceOf(r.bundle))
		hasRival := func(id string) func(*frame) bool {
			return func(f *frame) bool {
				return f.has(func(b bundle) bool { return b.Namespace == rival && b.Owner == id })
			}
		}
		f := t.at(r.begun)
		stays := func(b bundle) bool {
			return b.Namespace == rival && b.Owner == r.destination && !t.justLeft(b, r.begun)
		}
		meets := t.throughout(t.ownerNotice(), r.begun, hasRival(r.destination)) && f.has(stays) &&
			!hasRival(r.source)(f)
		apart := func(b simulate.BrokerTruth) bool {
			return b.ID != r.source && t.Cluster.pool(b.ID) == t.Cluster.pool(r.bundle) && t.available(f, b) &&
				!hasRival(b.ID)(f)
		}
		cornered := f.broker(r.source).Starved > 0 && f.delays(r.source) && !slices.ContainsFunc(f.brokers, apart)
		if meets && !t.ordered(r) && f.broker(r.source).Running && !cornered {
			return violation(r.at, "%v, which has %s of the same anti-affinity group", r, rival)
		}
	}
	return nil
}

// justLeft reports whether a bundle's move was done by a time, but after that time's frame. The next must agree.
func (t *trace) justLeft(b bundle, at time.Duration) bool {
	return slices.ContainsFunc(t.done, func(x request) bool {
		arrived := func(next bundle) bool { return next.Name == b.Name && next.Owner == x.destination }
		return x.bundle == b.Name && x.destination != b.Owner && x.at >= t.at(at).at && x.at <= at &&
			t.at(at+time.Second).has(arrived)
	})
}

func (t *trace) ownerNotice() time.Duration {
	if t.Cluster.Manager == Modular {
		return modularOwnerNotice
	}
	return ownerNotice
}

// movesToUnfitBroker: nothing is sent to a broker that is draining, or whose failure could be known.
func movesToUnfitBroker(t *trace) *Violation {
	for _, r := range t.requests {
		if r.destination == "" {
			continue
		}
		down := func(f *frame) bool { return !f.broker(r.destination).Running }
		starving := func(f *frame) bool {
			return f.broker(r.destination).Starved > f.broker(r.source).Starved && f.delays(r.destination)
		}
		switch {
		case t.certain(r.begun, engine.CommandDrain, r.destination) && event.IsOrdinary(r.bundle):
			return violation(r.at, "%v, which is draining", r)
		case t.throughout(failureNotice+r.at-r.begun, r.at, down) && down(t.at(r.at+time.Second)): // or it has just started
			return violation(r.at, "%v, which has not run for %v", r, failureNotice)
		case t.throughout(starvationNotice, r.begun, starving) && !t.ordered(r):
			return violation(r.at, "%v, whose clients have waited for CPU for %v", r, starvationNotice)
		}
	}
	return nil
}

// callsUnservedDone: a move is not called done if its new owner has not run since it began.
func callsUnservedDone(t *trace) *Violation {
	for _, r := range t.done {
		down := func(f *frame) bool { return !f.broker(r.destination).Running }
		if t.throughout(r.at-r.begun+time.Second, r.at+time.Second, down) {
			return violation(r.at, "the move of %s is done, but %s does not serve it", r.bundle, r.destination)
		}
	}
	return nil
}

// buriesLiveBroker: no broker is taken for dead, or loses a bundle unasked, while its process exists.
func buriesLiveBroker(t *trace) *Violation {
	lives := func(id string, at time.Duration) bool {
		return t.throughout(restartNotice, at, func(f *frame) bool { return f.broker(id).Up })
	}
	for _, d := range t.deaths {
		if lives(d.broker, d.at) {
			return violation(d.at, "%s takes %s for dead, although its process exists", d.instance, d.broker)
		}
	}
	for _, r := range t.requests {
		if r.action == reassign && !r.released && lives(r.source, r.at) {
			return violation(r.at, "%v, although the owner's process exists", r)
		}
	}
	return nil
}

// losesOrders: a leader inherits every pause and drain that an earlier one has confirmed, and none that was revoked.
func losesOrders(t *trace) *Violation {
	for _, e := range t.elections {
		for _, o := range t.orders {
			has := e.paused
			if o.what == engine.CommandDrain {
				has = slices.Contains(e.draining, o.subject)
			} else if o.what != engine.CommandPause {
				continue
			}
			switch {
			case !has && t.certain(e.at, o.what, o.subject):
				return violation(e.at, "%s leads without the %s of %s", e.instance, o.what, clock(o.sent))
			case has && !t.possible(e.at, o.what, o.subject):
				return violation(e.at, "%s leads with the %s of %s, which was revoked", e.instance, o.what, clock(o.sent))
			}
		}
	}
	return nil
}

// callsOwnerEmpty: a running broker whose drain is called complete serves no clients.
func callsOwnerEmpty(t *trace) *Violation {
	for _, cy := range t.cycles {
		for _, d := range cy.Drains {
			if !d.Empty() || d.Stay > 0 {
				continue
			}
			for _, b := range t.at(cy.at).bundles {
				serves := func(f *frame) bool {
					return f.has(func(x bundle) bool { return x.Name == b.Name && x.Owner == d.Broker && x.Connected })
				}
				if b.Owner == d.Broker && t.throughout(t.ownerNotice()+time.Second, cy.at+time.Second, serves) {
					return violation(cy.at, "%s is called empty, but serves %s", d.Broker, b.Name)
				}
			}
		}
	}
	return nil
}

// leavesSettings: once both instances have stopped on a healthy cluster, its settings are as they were before.
func leavesSettings(t *trace) *Violation {
	if len(t.changedSettings) > 0 && t.lastFault()+time.Minute <= t.Duration {
		return violation(t.Duration, "both instances have stopped, but %v remain", t.changedSettings)
	}
	return nil
}
