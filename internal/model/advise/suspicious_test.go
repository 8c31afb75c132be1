package advise_test

import (
	"testing"

	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

func TestUsageIsNotComparedWithTrafficJustAfterAMove(t *testing.T) {
	c := loadtest.New(80)
	c.NIC = []float64{8e5}
	snap := c.Add("t/ns", 0, 50, 1).Snapshot()
	snap.Brokers[0].Load.BandwidthIn.Usage /= 10
	for movedAt, want := range map[int64]int{0: 1, snap.Now: 0} {
		snap.History = &loadstate.History{Brokers: map[string]loadstate.BrokerHistory{loadtest.ID(0): {MovedAt: movedAt}}}
		if got := advise.Suspicious(snap); len(got) != want {
			t.Errorf("moved at %d: %v, want %d findings", movedAt, got, want)
		}
	}
}
