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

// Three links of 800 Mbit/s carry 76%, and two bundles of 18% each surge on the first. Only 94% on both others ends the
// waiting, which is 97% of what the first was seen to carry.
func TestAReliefFillsAnObservedLimitButNotAStatedSpeed(t *testing.T) {
	for observed, want := range map[bool]int{true: 2, false: 0} {
		c := loadtest.New(80, 80, 80)
		if c.NIC = []float64{7.75e5, 7.75e5, 7.75e5}; observed {
			c.NIC = []float64{1e7, 1e7, 1e7}
		}
		for i := range 12 {
			c.Add("t/steady", i%3, 38, 3)
		}
		snap := loadmodel.Reconciled(c.Add("t/sale", 0, 36, 2).Add("t/sale", 0, 36, 2).Snapshot())
		snap.Maintenance = true // as during any delay
		for i, id := range snap.BrokerIDs() {
			h := snap.History.Brokers[id]
			if observed {
				h.Delay.Limit = loadstate.ObservedLimit{Kind: loadstate.LimitMeasured, Resource: loadmodel.BandwidthOut,
					Value: 7.75e5, Reported: 1e7}
			}
			if i == 0 {
				h.Delay.Relief = loadstate.ReliefDue
			}
			snap.History.Brokers[id] = h
		}
		made, _ := (&hindsight.Strategy{Rules: hindsight.DefaultRules()}).Shed(snap, nil, nil)
		if len(made.Decisions) != want {
			t.Errorf("observed limit: %v; %d bundles move, want %d: %v", observed, len(made.Decisions), want, made.Outcome)
		}
	}
}
