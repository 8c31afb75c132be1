package replay

import (
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/sizing"
)

// Release 1.2.0 took scheduled messages on real brokers for full links. Its limits overloaded two of three brokers,
// closed the restart gate and raised the recommended count.
func TestUnverifiedLimitsOfRelease120AreDropped(t *testing.T) {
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
	snap := new(*stored)
	snap.Now, snap.Brokers = snap.Now+5000, slices.Clone(snap.Brokers)
	for i := range snap.Brokers {
		snap.Brokers[i].Delay = balance.Delay{Probe: 1}
	}
	tracker.Observe(snap)
	if overloaded, noRoom, brokers := harms(snap); overloaded > 0 || noRoom > 0 || brokers > 3 {
		t.Errorf("%d overloaded, %d reasons for a closed gate, %d brokers", overloaded, noRoom, brokers)
	}
	for i, id := range snap.BrokerIDs() {
		if l := loadmodel.Of(snap).ObservedLimit(i); l.Kind != "" {
			t.Errorf("%s has the limit %+v", id, l)
		}
	}
}
