package guard

import (
	"maps"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/shares"
	"github.com/ballast-lb/ballast/internal/util/units"
)

const (
	// plannedWork is how long, in ms, a drain defers balancing. It is limited so that a forgotten drain does not defer it
	// forever.
	plannedWork = 60 * 60_000
	// backFor is how long after an undrain, in ms, the broker is expected back. It does not count as new in that time.
	backFor = 10 * 60_000
)

// Drain returns the state with a broker draining since now (Unix ms). No decision can then have it as its destination.
func Drain(st State, broker string, now int64) State {
	st.dropAbandonedRollout(now)
	if _, already := st.Draining[broker]; !already {
		st.More = max(0, st.More-1)
	}
	st.Draining = with(st.Draining, broker, now)
	return st
}

// Follow returns the state with a number of further drains announced, as in a rollout. Draining another broker
// decrements that number.
func Follow(st State, more int) State {
	st.More = max(0, more)
	return st
}

// Away describes the maintenance in progress, as sorted phrases: the brokers that are draining, and those whose drain
// has ended but which are not registered yet. If there are neither, it gives the number of drains still announced.
// Balancing should wait until the result is empty, because its moves would have to be made again.
func Away(st State, snap *balance.Snapshot) []string {
	var out []string
	for id, since := range st.Draining {
		if snap.Now-since < plannedWork {
			out = append(out, id+" is drained")
		}
	}
	for id, at := range st.Back {
		if _, drained := st.Draining[id]; !drained && snap.Now-at < backFor && snap.BrokerIndex(id) < 0 {
			out = append(out, id+" is not registered yet")
		}
	}
	if len(out) == 0 && st.More > 0 {
		last := int64(0)
		for _, at := range st.Back {
			last = max(last, at)
		}
		if snap.Now-last < backFor {
			out = append(out, units.Count(st.More, "broker")+" to follow")
		}
	}
	slices.Sort(out)
	return out
}

// Undrain returns the state after a broker's drain has ended at now (Unix ms). The broker does not count as new when
// it returns. The cooldowns of moved bundles and the flapping history are cleared for the whole cluster, so that it
// can rebalance at once.
func Undrain(st State, broker string, now int64) State {
	st.dropAbandonedRollout(now)
	st.Draining = maps.Clone(st.Draining)
	delete(st.Draining, broker)
	st.Back = with(st.Back, broker, now)
	st.Moved, st.Trails, st.Swings, st.Rests = nil, nil, nil, nil
	return st
}

// dropAbandonedRollout stops expecting further drains once all maintenance has timed out.
func (st *State) dropAbandonedRollout(now int64) {
	if len(fresh(st.Draining, now-plannedWork))+len(fresh(st.Back, now-backFor)) == 0 {
		st.More = 0
	}
}

// planned reports whether a broker's drain has ended within backFor.
func (c *check) planned(id string) bool {
	at, ok := c.st.Back[id]
	return ok && c.snap.Now-at < backFor
}

// DrainShare blocks a move that would concentrate topics on one broker during a drain.
var DrainShare = plan.Code{ID: "GUARD_DRAIN_SHARE",
	Template: "{destination} would have {after} of {all} {measure}; while {drained} is draining the limit is {limit}, " +
		"an equal share among {serving} brokers plus {points} points"}

// drainShare keeps topics spread while a broker is draining, because a broker's topic count determines how many
// clients reconnect at once when it restarts or fails. No destination can get much more than an equal share of all
// topics, whatever its load.
//
// Relief of overload and bundles that must leave are exempt. A drain observes the limit itself where it can
// (drain.Of), and a swap is checked as a whole by swapSpreads.
func (c *check) drainShare(d *plan.Decision) (plan.Reason, bool) {
	if c.swapping || d.Destination == "" || mustLeave(*d) || d.Action == plan.Split || !c.sharing() {
		return pass()
	}
	over, yes := c.shares.Beyond(c.snap.BrokerIndex(d.Destination), c.snap.BundleIndex(d.Bundle), c.shareLimit())
	if !yes || c.relievesOverload(d) {
		return pass()
	}
	return DrainShare.Because(plan.S("destination", d.Destination), plan.N("after", over.After), plan.N("all", over.All),
		plan.S("measure", over.Measure), plan.N("limit", over.Limit), plan.N("serving", c.shareLimit().Serving),
		plan.S("drained", strings.Join(slices.Sorted(maps.Keys(c.st.Draining)), ", ")),
		plan.N("points", c.lim.DrainPoints*100)), true
}

// sharing reports whether drainShare applies. If so, c.shares is set and includes the moves allowed so far.
func (c *check) sharing() bool {
	if !(c.lim.DrainPoints > 0) || len(c.st.Draining) == 0 {
		return false
	}
	if c.shares == nil {
		c.shares = shares.Of(c.snap)
		for bundle, to := range c.owners {
			c.shares.Move(c.snap.BundleIndex(bundle), c.snap.BrokerIndex(to))
		}
	}
	return true
}

// shareLimit returns the limit on one broker's share while others are draining.
func (c *check) shareLimit() shares.Limit {
	lim := shares.Limit{Points: c.lim.DrainPoints}
	for i := range c.snap.Brokers {
		if _, drained := c.st.Draining[c.snap.Brokers[i].ID]; !drained {
			lim.Serving++
		}
	}
	return lim
}

// overs returns how each of two brokers, given by index, exceeds its share limit. An entry is zero if it does not.
func (c *check) overs(a, b int) (out [2]shares.Over) {
	if c.sharing() {
		out[0], _ = c.shares.Has(a, c.shareLimit())
		out[1], _ = c.shares.Has(b, c.shareLimit())
	}
	return out
}

// swapSpreads reports whether a swap that has been counted pushes neither broker over its share limit, or further over
// it. before is the result of overs without the swap.
func (c *check) swapSpreads(before [2]shares.Over, a, b int) bool {
	for k, over := range c.overs(a, b) {
		if over.After > before[k].After || over.Measure != "" && over.Measure != before[k].Measure {
			return false
		}
	}
	return true
}
