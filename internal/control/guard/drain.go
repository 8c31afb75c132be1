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
	// ms that a drain keeps the rest of the cluster as it is: a forgotten one does not do so for ever
	plannedWork = 60 * 60_000
	backFor     = 10 * 60_000 // ms after the end of its drain in which a broker may still come back, and is no new one
)

// Drain returns the state in which a broker receives nothing any more, whoever decides it.
func Drain(st State, broker string, now int64) State {
	st.dropAbandonedRollout(now)
	if _, already := st.Draining[broker]; !already {
		st.More = max(0, st.More-1)
	}
	st.Draining = with(st.Draining, broker, now)
	return st
}

// Follow returns the state in which so many more brokers are drained after those so far. Each further Drain counts one
// of them.
func Follow(st State, more int) State {
	st.More = max(0, more)
	return st
}

// Away says what planned work goes on, in order: which brokers are drained, and whose drain was ended before they are
// registered again. Where there are none, but more follow, it says how many. Until there is nothing,
// what a strategy would move now would have to be moved again.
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

// Undrain ends Drain at a time (Unix ms). The broker is no new one when it comes back, and what moved and went to and
// fro meanwhile is forgotten: its cause was the work, and everything is to be evened out at once.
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

// planned says whether a broker has come back from planned work lately.
func (c *check) planned(id string) bool {
	at, ok := c.st.Back[id]
	return ok && c.snap.Now-at < backFor
}

// DrainShare: what is left of a cluster while brokers are drained stays spread.
var DrainShare = plan.Code{ID: "GUARD_DRAIN_SHARE",
	Template: "{destination} would have {after} of {all} {measure}; while {drained} is draining the limit is {limit}, " +
		"an equal share among {serving} brokers plus {points} points"}

// drainShare: while a broker is drained no other may get much more than an even part of all topics, whatever its load:
// when the drained one is restarted, or the next one fails, that is how many clients come back at once. Orders are not
// held up: a drain heeds the limit by itself, where it can (drain.Of). Nor is the relief of an overloaded broker.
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

// sharing says whether the rule holds, and counts the topics if so, with what was let through so far.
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

// shareLimit is what a broker may have while others are drained.
func (c *check) shareLimit() shares.Limit {
	lim := shares.Limit{Points: c.lim.DrainPoints}
	for i := range c.snap.Brokers {
		if _, drained := c.st.Draining[c.snap.Brokers[i].ID]; !drained {
			lim.Serving++
		}
	}
	return lim
}

// overs is what each of two brokers, by index, has more than it may; the zero value for one that has not.
func (c *check) overs(a, b int) (out [2]shares.Over) {
	if c.sharing() {
		out[0], _ = c.shares.Has(a, c.shareLimit())
		out[1], _ = c.shares.Has(b, c.shareLimit())
	}
	return out
}

// swapSpreads says whether a swap that is counted leaves neither broker above the limit that was not as far above it
// before.
func (c *check) swapSpreads(before [2]shares.Over, a, b int) bool {
	for k, over := range c.overs(a, b) {
		if over.After > before[k].After || over.Measure != "" && over.Measure != before[k].Measure {
			return false
		}
	}
	return true
}
