package placement_test

import (
	"testing"

	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

func TestABrokerReceivesNothingJustAfterAStall(t *testing.T) {
	for evidence, want := range map[loadstate.Evidence]string{loadstate.EvidenceStall: "BROKER_RECOVERING",
		loadstate.EvidenceQueue: ""} {
		snap := loadmodel.Reconciled(loadtest.New(8, 8).Add("t/n", 0, 10, 1).Snapshot())
		h := snap.History.Brokers[loadtest.ID(1)]
		h.Delay.Episode = loadstate.Episode{State: loadstate.EpisodeRecovering, Evidence: evidence}
		snap.History.Brokers[loadtest.ID(1)] = h
		c := placement.Assess(snap, loadmodel.NewScale(snap))
		if got := c.Reason(1).Code; got != want || len(c.Faults()) > 0 {
			t.Errorf("after the evidence %q: got %q and the faults %v, want %q", evidence, got, c.Faults(), want)
		}
	}
}
