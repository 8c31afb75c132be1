package guard

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

// Cooldowns.
var (
	CoolDown    = plan.Code{ID: "GUARD_COOL_DOWN", Template: "the bundle moved {age:ms} ago; its cooldown is {limit:ms}"}
	BrokerRests = plan.Code{ID: "GUARD_BROKER_COOL_DOWN",
		Template: "{broker} shed or received a bundle {age:ms} ago; its cooldown is {limit:ms}"}
	FailedRecently = plan.Code{ID: "GUARD_FAILED_RECENTLY",
		Template: "a move of the bundle failed {age:ms} ago; it can be retried after {limit:ms}"}
)

// failedRests is the cooldown, in ms, of a bundle whose move failed or ended on another broker than its destination.
// It doubles with each further failure, up to Limits.FailureCoolDown.
const failedRests = 10_000

// recoveryFactor lengthens the cooldown after a failed move, so that clients can catch up: a strategy waits this many
// times as long as the bundle was unserved. A bundle that must leave waits only as long as it was unserved.
const recoveryFactor = 4

// bundleCooldown blocks a bundle after a recent move, successful or not.
func (c *check) bundleCooldown(d *plan.Decision) (plan.Reason, bool) {
	why, _ := c.bundleRests(d)
	return why, !none(why)
}

// brokerCooldown blocks the brokers of a recent move. After several slow moves it blocks all moves for balance.
func (c *check) brokerCooldown(d *plan.Decision) (plan.Reason, bool) {
	if mustLeave(*d) {
		return pass()
	}
	if why := DefersBalancing(c.st, c.snap.Now); !none(why) && !c.relievesOverload(d) {
		return why, true
	}
	for _, id := range [...]string{d.Source, d.Destination} {
		if at, ok := c.st.Brokers[id]; ok && c.snap.Now-at < c.lim.BrokerCoolDown {
			return BrokerRests.Because(plan.S("broker", id), plan.N("age", c.snap.Now-at),
				plan.N("limit", c.lim.BrokerCoolDown)), true
		}
	}
	return pass()
}

// bundleRests returns why a bundle is in cooldown and until when (Unix ms), or the zero reason.
func (c *check) bundleRests(d *plan.Decision) (why plan.Reason, until int64) {
	if why, until := c.orphanRests(d); !none(why) {
		return why, until
	}
	recovery := c.st.Unserved[d.Bundle]
	if d.Is(plan.Rescue) {
		recovery = 0 // its clients cannot catch up where it is
	} else if !mustLeave(*d) {
		recovery *= recoveryFactor
	}
	limit := min(c.lim.FailureCoolDown, max(recovery, longer(failedRests, c.st.Failures[d.Bundle]-1)))
	if at, ok := c.st.Failed[d.Bundle]; ok && c.snap.Now-at < limit {
		return FailedRecently.Because(plan.N("age", c.snap.Now-at), plan.N("limit", limit)), at + limit
	}
	if at, ok := c.st.Moved[d.Bundle]; ok && c.snap.Now-at < c.lim.BundleCoolDown && !mustLeave(*d) && !c.undone(d) &&
		!c.passesOn(d) {
		limit := c.coolDown(d.Source)
		if c.urgent(d) {
			limit = min(limit, c.shortestCooldown())
		}
		if d.Is(plan.Relief) && d.Purpose().Urgency == plan.Delayed { // a sample has measured it by then
			limit = min(limit, delay.ReceiveTime)
		}
		if age := c.snap.Now - at; age < limit {
			return CoolDown.Because(plan.N("age", age), plan.N("limit", limit)), at + limit
		}
	}
	return plan.Reason{}, 0
}

// shortestCooldown is the time, in ms, until a bundle's new owner has measured it for a whole interval.
func (c *check) shortestCooldown() int64 { return 2 * loadmodel.Interval(c.snap.Settings) }

// coolDown returns how long a moved bundle must stay on a broker, in ms. The further the broker's load is above the
// median, the shorter that is, down to shortestCooldown.
func (c *check) coolDown(broker string) int64 {
	i, m := c.snap.BrokerIndex(broker), c.model()
	if i < 0 || !m.Known(i) {
		return c.lim.BundleCoolDown
	}
	if c.medianLoad == 0 {
		var loads []float64
		for k := range c.snap.Brokers {
			if m.Known(k) {
				loads = append(loads, m.LoadAt(k, m.AllTraffic(k)))
			}
		}
		slices.Sort(loads)
		c.medianLoad = max(loads[(len(loads)-1)/2], 1e-12)
	}
	above := m.LoadAt(i, c.carried(i))/c.medianLoad - 1
	rest := float64(c.lim.BundleCoolDown) * placement.Patience(above)
	return min(max(int64(rest), c.shortestCooldown()), c.lim.BundleCoolDown)
}

// Resting returns a function that reports why a cooldown or a flapping hold keeps a bundle of the snapshot from
// balancing moves, and until when (Unix ms). The reason is zero if neither does.
func Resting(snap *balance.Snapshot, st State, lim Limits) func(*balance.Bundle) (why plan.Reason, until int64) {
	c := &check{snap: snap, st: st, lim: lim}
	return func(b *balance.Bundle) (why plan.Reason, until int64) {
		why, until = c.bundleRests(&plan.Decision{Bundle: b.Name, Source: b.Owner})
		if lim.watchesTurns() {
			if turns, end := c.bundleTurns(b.Name); end > until {
				return turns, end
			}
		}
		return why, until
	}
}

// undone reports whether something else has moved a bundle away from where Ballast last put it. The bundle is then
// exempt from its cooldown, unless Ballast had put it on that broker before: two balancers would keep reversing each
// other's moves.
func (c *check) undone(d *plan.Decision) bool {
	trail := c.st.Trails[d.Bundle]
	if len(trail) == 0 || trail[len(trail)-1].To == d.Source {
		return false
	}
	last := trail[len(trail)-1]
	return !slices.ContainsFunc(trail[:len(trail)-1], func(h Hop) bool { return h.To == last.To })
}

// orphanCooldown is how long, in ms, a dead broker's bundle stays on its new owner. Its clients have just been
// interrupted, and its statistics include their catch-up.
const orphanCooldown = 300_000

// orphanRests returns why a bundle that was reassigned from a dead broker is in cooldown, and until when (Unix ms).
// The cooldown does not apply if its clients are waiting again, or if an overload outlasts their catch-up.
func (c *check) orphanRests(d *plan.Decision) (why plan.Reason, until int64) {
	at, reassigned := c.st.Reassigned[d.Bundle]
	age, limit := c.snap.Now-at, min(orphanCooldown, c.lim.BundleCoolDown)
	if !reassigned || age >= limit || mustLeave(*d) || d.Purpose().Urgency == plan.Delayed ||
		age >= c.shortestCooldown() && c.relievesOverload(d) {
		return plan.Reason{}, 0
	}
	return CoolDown.Because(plan.N("age", age), plan.N("limit", limit)), at + limit
}

// noteReassigned starts the cooldown of a reassigned bundle, and forgets those that have ended. A drain ends them all,
// because they were placed for a set of brokers that an operator is changing.
func (st *State) noteReassigned(o Outcome) {
	if o.Decision.Is(plan.Drain) {
		st.Reassigned = nil
	} else if len(st.Reassigned) > 0 {
		st.Reassigned = fresh(st.Reassigned, o.At-orphanCooldown)
	}
	if o.Moved && o.Decision.Is(plan.Reassignment) {
		st.Reassigned = with(st.Reassigned, o.Decision.Bundle, o.At)
	}
}

// forgetFailures replaces the maps of failures with copies that lack the expired entries. A single failure is kept
// beyond its cooldown and any backoff. Repeated ones are kept for a day, so that a drain keeps reporting the bundle as
// stuck.
func (st *State) forgetFailures(now int64, lim Limits) {
	failed, failures := map[string]int64{}, map[string]int{}
	for bundle, at := range st.Failed {
		age := now - max(at, min(st.Pace.BackOffUntil, at+maxBackOff))
		if n := st.Failures[bundle]; age < 2*max(lim.FailureCoolDown, firstBackOff) || n > 1 && age < maxPause {
			failed[bundle], failures[bundle] = at, n
		}
	}
	st.Failed, st.Failures, st.Unserved = failed, failures, maps.Clone(st.Unserved)
	maps.DeleteFunc(st.Unserved, func(bundle string, _ int64) bool { return failures[bundle] == 0 })
}

// forgetVanished drops the failures of bundles that were split or deleted. It waits for the end of the cooldown,
// because a failed move can also leave its bundle out of a snapshot.
func (st *State) forgetVanished(snap *balance.Snapshot, lim Limits) {
	for bundle, at := range st.Failed {
		if snap.Now-at >= lim.FailureCoolDown && snap.BundleIndex(bundle) < 0 {
			st.Failed, st.Failures = without(st.Failed, bundle), without(st.Failures, bundle)
			st.Unserved = without(st.Unserved, bundle)
		}
	}
}
