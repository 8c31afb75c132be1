package hindsight

import (
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/topics/event"
)

// noteScaleIn schedules one rebalance for just after the drains of a scale-in, which place only the bundles that leave
// (TestScaleInLeavesNoSkew). Once no leaving broker has bundles left to place, it has the short wait of a zone that has
// returned. The operator has chosen the cluster's size, so it does not wait for a broker that crashed earlier, but it
// does wait for the end of a rolling restart.
//
// fewer means that a broker has begun to leave since the last cycle, and changed that this cycle has set Changed.
func (st *State) noteScaleIn(snap *balance.Snapshot, fewer, changed bool, quiet time.Duration) {
	unplaced := 0
	for i := 0; len(snap.Drained) > 0 && i < len(snap.Bundles); i++ {
		if b := &snap.Bundles[i]; slices.Contains(snap.Drained, b.Owner) && event.IsOrdinary(b.Name) {
			unplaced++
		}
	}
	st.ScaledIn = st.ScaledIn && !changed
	draining := st.ScaledIn && len(snap.Drained) > 0 &&
		(unplaced < st.unplaced || len(st.moved) > 0 && st.Planned < st.Changed)
	rolling := len(st.lostWithin(snap.Now, quiet)) > 1 && !st.zoneBack || changed && st.stopping != ""
	if (fewer || draining) && !rolling && !snap.Maintenance {
		st.Changed, st.ScaledIn, st.Open, st.stopping = snap.Now, true, 0, ""
	}
	if st.unplaced = unplaced; st.ScaledIn {
		st.zoneBack = unplaced == 0
	}
}
