package replay

import (
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/sizing"
)

// Release 1.2.0 took scheduled messages on real brokers for full links. Its limits overloaded two of three brokers,
// closed the restart gate and raised the recommended count.
func TestLimitsOfRelease120LoadAsUnverified(t *testing.T) {
	snapshots := recordedSnapshots(t, "testdata/fc058520")
	stored := snapshots[len(snapshots)-1]
	harms := func(snap *balance.Snapshot) (overloaded, noRoom, brokers int) {
		m, gate := loadmodel.Of(snap), drain.Facts{Snapshot: snap, Policies: engine.PolicyView(snap)}
		for i, id := range snap.BrokerIDs() {
			if noRoom += len(gate.NoRoom(id)); m.Overloaded(i) {
				overloaded++
			}
		}
		r, _ := sizing.Needed(snap, 1, sizing.Goal{Target: 0.7})
		return overloaded, noRoom, r.Brokers
	}
	if overloaded, noRoom, brokers := harms(stored); overloaded == 0 || noRoom == 0 || brokers <= 3 {
		t.Fatalf("as stored: %d overloaded, %d reasons for a closed gate, %d brokers", overloaded, noRoom, brokers)
	}

	var tracker loadmodel.Tracker
	tracker.Adopt(stored.History)
	after := func(ms int64) *balance.Snapshot {
		snap := *stored
		snap.Now, snap.Brokers = snap.Now+ms, slices.Clone(snap.Brokers)
		for i := range snap.Brokers {
			snap.Brokers[i].Delay = balance.Delay{Probe: 1}
		}
		tracker.Observe(&snap)
		return &snap
	}
	snap := after(5000)
	if overloaded, noRoom, brokers := harms(snap); overloaded > 0 || noRoom > 0 || brokers != 3 {
		t.Errorf("%d overloaded, %d reasons for a closed gate, %d brokers", overloaded, noRoom, brokers)
	}
	later, presumed := after(9*60_000), 0
	for i, id := range snap.BrokerIDs() {
		first, last := loadmodel.Of(snap).ObservedLimit(i), loadmodel.Of(later).ObservedLimit(i)
		if first.Kind == loadstate.LimitPresumed {
			presumed++
		}
		if first.Kind != loadstate.LimitPresumed && first.Kind != "" || last.Kind != "" {
			t.Errorf("%s has the limit %+v, and nine minutes later %+v", id, first, last)
		}
	}
	if presumed == 0 {
		t.Error("no limit was loaded")
	}
}
