package guard

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

// SlowDestination is the guard's code for placement.Slow.
var SlowDestination = plan.Code{ID: "GUARD_SLOW_DESTINATION",
	Template: "destination {destination} is much slower than its peers: its publish latency is {latency} ms"}

// destination blocks moves because of a broker's condition (placement.Conditions):
//
//   - An unhealthy destination blocks every move, unless the decision waives its probation.
//   - A lesser obstacle, such as being slow, blocks all but drains and manual operations. A drain avoids such a broker
//     itself while it has a choice. A destination that is only flapping can still relieve an overload.
//   - A source that cannot shed blocks all but drains and manual operations. It blocks an evacuation only in
//     an outage.
func (c *check) destination(d *plan.Decision) (plan.Reason, bool) {
	to := c.snap.BrokerIndex(d.Destination)
	if to < 0 {
		return pass()
	}
	if c.conditions == nil {
		conditions := placement.Assess(c.snap, c.scale(), c.draining...)
		c.conditions = &conditions
	}
	if from := c.snap.BrokerIndex(d.Source); from >= 0 && !d.Ordered() {
		if why := c.conditions.CannotShed(from); !none(why) && (!d.Evacuates() || placement.IsOutage(why.Code)) {
			return why, true
		}
	}
	switch o := c.conditions.Of(to); {
	case o == placement.OnProbation && d.Waives(plan.DespiteProbation):
		return pass()
	case o == placement.None, o == placement.Silent, d.Ordered() && !o.Bars(): // see brokers for missing load data
		return pass()
	case c.conditions.OnlyFlaps(to) && c.relievesOverload(d):
		return pass()
	case o == placement.Slow:
		return SlowDestination.Because(plan.S("destination", d.Destination),
			plan.N("latency", c.snap.Brokers[to].PublishLatency)), true
	}
	return c.conditions.Reason(to), true
}

// Loss counts how often a broker has left the cluster or restarted without a drain.
type Loss struct {
	Times int   `json:"times"`
	At    int64 `json:"at"` // Unix ms of the last time
}

// noteLosses counts the brokers that have left or restarted since the last cycle, unless that was maintenance.
func (st *State) noteLosses(snap *balance.Snapshot) {
	st.Lost = maps.Clone(st.Lost)
	maps.DeleteFunc(st.Lost, func(_ string, l Loss) bool { return snap.Now-l.At > placement.LossMemory.Milliseconds() })
	for id, seen := range st.Seen {
		at := snap.BrokerIndex(id)
		restarted := at >= 0 && seen.Started > 0 && snap.Brokers[at].StartedAt > seen.Started
		_, drained := st.Draining[id]
		back, undrained := st.Back[id]
		// An undrain can arrive before the cycle that sees the restart.
		planned := drained || undrained && (back >= st.Round || restarted && snap.Brokers[at].StartedAt <= back)
		if (at < 0 || restarted) && !planned {
			st.Lost = with(st.Lost, id, Loss{st.Lost[id].Times + 1, snap.Now})
		}
	}
}

// WithLosses returns the snapshot with the brokers' Losses set. The snapshot itself is not changed.
func WithLosses(st State, snap *balance.Snapshot) *balance.Snapshot {
	if len(st.Lost) == 0 {
		return snap
	}
	out := *snap
	out.Brokers = slices.Clone(snap.Brokers)
	for i := range out.Brokers {
		b := &out.Brokers[i]
		b.Losses, b.LostAt = st.Lost[b.ID].Times, st.Lost[b.ID].At
	}
	return &out
}
