package whatif_test

import (
	"math"
	"testing"

	"github.com/ballast-lb/ballast/hindsight"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/sizing"
	"github.com/ballast-lb/ballast/internal/ops/whatif"
)

// Four brokers use 75% of their NICs, so that three would use 100%, whatever part of that the NICs report.
func TestEveryPredictionSharesTheUpperView(t *testing.T) {
	for _, c := range []struct {
		reported float64
		limited  bool
	}{{1, false}, {0.55, false}, {0.44, false}, {0.44, true}} {
		cluster := loadtest.New(800, 800, 800, 800)
		cluster.NIC = []float64{8e5, 8e5, 8e5, 8e5}
		for i := range 4 * 30 {
			cluster.Add("t/ns", i%4, 5, 1)
		}
		snap := cluster.Snapshot()
		for _, b := range snap.Brokers {
			b.Load.BandwidthIn.Usage *= c.reported
			b.Load.BandwidthOut.Usage *= c.reported
		}
		snap = loadmodel.Reconciled(snap)
		if h := snap.History.Brokers[loadtest.ID(1)]; c.limited {
			h.Delay.Limit = loadstate.ObservedLimit{Kind: loadstate.LimitMeasured, Resource: loadmodel.BandwidthOut,
				Value:    8e5 - 1,
				Reported: 8e5, Verified: true}
			snap.History.Brokers[loadtest.ID(1)] = h
		}
		lost, policies := loadtest.ID(0), engine.PolicyView(snap)
		own := hindsight.New(manager(), hindsight.DefaultRules())
		var drained, projected float64
		for _, b := range drain.Of(drain.Input{Snapshot: snap, Policies: policies, Broker: lost}).After {
			drained += b.After / 3
		}
		for _, b := range whatif.Of(snap, whatif.Scenario{Lose: []string{lost}}, own, 0.85, 3, rnd()).After {
			projected += b.Usage / 3
		}
		gate := drain.Facts{Snapshot: snap, Policies: policies}
		count, _ := sizing.Needed(snap, 1, goal)
		if math.Abs(drained-1) > 0.01 || math.Abs(projected-1) > 0.01 || len(gate.NoRoom(lost)) == 0 || count.Brokers != 6 {
			t.Errorf("%+v: the drain predicts %.2f, what-if %.2f, the gate says %v, and %d brokers are recommended", c,
				drained, projected, gate.NoRoom(lost), count.Brokers)
		}
	}
}
