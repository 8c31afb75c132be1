package hindsight

import (
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

// The brokers of a returning zone are filled together: one that is filled early gets too much, and must keep it for a
// cooldown. Both waits count from the latest join.
const (
	zoneWait      = 15 * time.Second // once all are back
	stragglerWait = time.Minute      // while some are still away
)

// noteZones records the zone of each broker that has just been lost, and whether a zone is returning. before are the
// brokers of the last cycle.
func (st *State) noteZones(snap *balance.Snapshot, before *history, quiet time.Duration) {
	zones := make([]string, len(snap.Brokers))
	for i := range zones {
		zones[i] = snap.Brokers[i].Zone
	}
	for i := 0; before != nil && i < min(len(st.zones), len(before.brokers)); i++ {
		if l, lost := st.Lost[before.brokers[i]]; lost && l.At == snap.Now && st.zones[i] != "" {
			l.Zone, l.Last = st.zones[i], !slices.Contains(zones, st.zones[i])
			st.Lost[before.brokers[i]] = l // miss has cloned the map
		}
	}
	lost, returned := st.zoneOutage(snap.Now, quiet), 0
	for i := range snap.Brokers { // a broker can return before its zone is known, or under another name
		if len(lost) > 0 && (zones[i] == st.Lost[lost[0]].Zone || slices.Contains(lost, snap.Brokers[i].ID)) {
			returned = min(returned+1, len(lost))
		}
	}
	if before != nil && returned > st.returned { // after a long outage, meet takes this for a scale-out
		st.Changed = snap.Now
	}
	st.zones, st.returned = zones, returned
	st.zoneBack = returned > 0 && (returned == len(lost) || snap.Now-st.Changed >= stragglerWait.Milliseconds())
}

// zoneOutage returns the brokers that left last, if that was one outage of a whole zone. A rolling restart never
// empties a zone of several brokers, and one that goes zone by zone is recognized at the second.
func (st *State) zoneOutage(now int64, quiet time.Duration) (lost []string) {
	var last int64
	for _, l := range st.Lost {
		last = max(last, l.At)
	}
	if lost = st.lostWithin(last, 2*quiet); len(lost) < 2 || st.stopping != "" ||
		now-last > placement.LossMemory.Milliseconds() {
		return nil
	}
	zone, whole := st.Lost[lost[0]].Zone, false
	for _, id := range lost {
		l := st.Lost[id]
		if whole = whole || l.Last; l.Zone != zone || l.Times > 1 {
			return nil
		}
	}
	if !whole {
		return nil
	}
	return lost
}
