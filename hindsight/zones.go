package hindsight

import (
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
)

// zoneWait is how long the brokers of a returning zone are given to join one after the other.
const zoneWait = 15 * time.Second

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
	st.zones, st.zoneBack = zones, st.zoneReturned(zones, quiet)
}

// zoneReturned reports whether the recent losses were one outage of a whole zone, which has brokers again. A rolling
// restart never empties a zone of several brokers, and one that goes zone by zone is recognized at the second.
func (st *State) zoneReturned(zones []string, quiet time.Duration) bool {
	lost := st.lostWithin(st.Changed, 2*quiet)
	if len(lost) < 2 || st.stopping != "" {
		return false
	}
	zone, whole := st.Lost[lost[0]].Zone, false
	for _, id := range lost {
		l := st.Lost[id]
		if whole = whole || l.Last; l.Zone != zone || l.Times > 1 {
			return false
		}
	}
	return whole && slices.Contains(zones, zone)
}
