package whatif_test

import (
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/internal/ops/whatif"
)

func TestOnlyALostFollowerIsPlacedByBallast(t *testing.T) {
	snap := live(t, 1)
	followers := slices.DeleteFunc(snap.BrokerIDs(), func(id string) bool { return id == snap.Leader })
	lose := func(reassigns bool, ids ...string) whatif.Projection {
		return whatif.Of(snap, whatif.Scenario{Lose: ids, Reassigns: reassigns, Brief: true}, manager(), 0.85, 1, rnd())
	}
	ours, theirs := lose(true, followers[0]), lose(false, followers[0])
	if !ours.Reassigned || ours.Placements != nil || ours.Moved == 0 || ours.Moved != theirs.Moved ||
		ours.Then.Highest > theirs.Then.Highest {
		t.Errorf("Ballast moves %d bundles to %+v, and Pulsar %d to %+v", ours.Moved, ours.Then, theirs.Moved, theirs.Then)
	}
	if theirs.Reassigned || lose(true, snap.Leader).Reassigned || lose(true, followers[:3]...).Reassigned {
		t.Error("Ballast places bundles that it would leave to Pulsar")
	}
}
