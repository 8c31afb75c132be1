package whatif_test

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/ops/whatif"
)

// Extensible brokers place orphaned bundles at random, so one trial says little about the next failure.
func TestALossShowsTheMedianPlacementAndTheRange(t *testing.T) {
	c := loadtest.New(8, 8, 8, 8, 8, 8)
	for i := range 36 { // among equally loaded brokers, Pulsar prefers none
		c.Add("t/n", i%6, 10, 1)
	}
	snap := c.Snapshot()
	snap.Settings.LoadManagerClassName = extensible.Class
	for i := range snap.Brokers {
		snap.Brokers[i].LoadManager, snap.Brokers[i].Version = extensible.Class, "4.2.4"
	}
	s := whatif.Scenario{Lose: snap.BrokerIDs()[:2], Brief: true}
	first := whatif.Of(snap, s, manager(), 0.85, 3, rnd())
	r := first.Placements
	if r == nil || !(r.Low <= first.Then.Highest && first.Then.Highest < r.High) {
		t.Fatalf("the highest utilization is %.2f, and its range %+v; unplaced: %v", first.Then.Highest, r, first.Nowhere)
	}
	for seed := range uint64(5) {
		p := whatif.Of(snap, s, manager(), 0.85, 3, rand.New(rand.NewPCG(seed, 7)))
		if math.Abs(p.Then.Highest-first.Then.Highest) > 0.051 { // one bundle
			t.Errorf("seed %d gives %.2f instead of %.2f; the range is %+v", seed, p.Then.Highest, first.Then.Highest, r)
		}
	}
}
