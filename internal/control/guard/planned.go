package guard

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/util/units"
)

const (
	// ms that a drain keeps the rest of the cluster as it is: a forgotten one does not do so for ever
	plannedWork = 60 * 60_000
	backFor     = 10 * 60_000 // ms after the end of its drain in which a broker may still come back, and is no new one
)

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
