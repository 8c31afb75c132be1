package hindsight_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/hindsight"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// Captured from real brokers: the owner of the load topics was starved, so a broker's totals came later than its bundle
// statistics. It was the only destination, and clients waited another minute for the two to agree.
func TestASampledBrokerRelievesDespiteItsStatistics(t *testing.T) {
	for _, sampled := range []bool{true, false} {
		c := loadtest.New(80, 80)
		c.NIC = []float64{8e5, 8e5}
		for range 10 {
			c.Add("t/ns", 0, 18, 1)
		}
		snap := c.Add("t/ns", 1, 20, 1).Snapshot()
		source, peer := &snap.Brokers[0], &snap.Brokers[1]
		source.Delay = balance.Delay{State: balance.DelayWaiting, Since: snap.Now - 10_000, Probe: 100, Wait: 5000,
			Cause: loadstate.CauseLink}
		peer.Load.MsgThroughputIn *= 3
		if sampled {
			rates := map[string][3]float64{snap.Bundles[peer.Bundles[0]].Name: {10e6, 10e6, 20_000}}
			peer.Sample = &loadstate.TrafficSample{Windows: []loadstate.SampleWindow{{Millis: 5000, Bundles: rates}}}
			peer.SampleHeard = snap.Now
		}
		snap = loadmodel.Reconciled(snap)
		made, _ := (&hindsight.Strategy{Rules: hindsight.DefaultRules()}).Shed(snap, nil, nil)
		if state := snap.History.Brokers[peer.ID].State; state != loadstate.Contradictory ||
			len(made.Decisions) > 0 != sampled {
			t.Errorf("sampled: %v; the peer is %q, and %d bundles move: %v", sampled, state, len(made.Decisions), made.Outcome)
		}
	}
}
