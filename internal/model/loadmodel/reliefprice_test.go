package loadmodel_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

func TestADelayWithAnotherCauseKeepsThePrice(t *testing.T) {
	for name, c := range map[string]struct {
		in, out, nic, growth float64 // bytes/s of a bundle, and the reported utilization
		cpuIsFull            bool
	}{
		"non-persistent topics with three subscriptions": {10e6, 30e6, 0.6, 1.15, false},
		"a full CPU": {12.5e6, 12.5e6, 0.4, 2, true},
	} {
		r := &nicRig{Cluster: loadtest.New(80, 80, 80)}
		r.NIC = []float64{8e5, 8e5, 8e5}
		for i := range 6 {
			stats := &r.Add("t/ns", i/2, 25, 1).Bundles[i].Stats
			stats.MsgThroughputIn, stats.MsgThroughputOut = c.in, c.out
		}
		next := func() *balance.Snapshot {
			r.Now += 5000
			snap := r.Snapshot()
			for _, b := range snap.Brokers {
				b.Load.BandwidthIn.Usage, b.Load.BandwidthOut.Usage = 2*8e-3*c.in, 8e5*c.nic
			}
			return snap
		}
		for range 240 {
			r.tracker.Observe(next())
		}
		snap, rates := next(), [3]float64{c.growth * c.in, c.growth * c.out, 25_000}
		b := &snap.Brokers[0]
		b.Delay = fullLink(r.Now-10_000, 3000)
		b.Sample, b.SampleHeard = &loadstate.TrafficSample{Windows: []loadstate.SampleWindow{{Millis: 5000,
			Bundles: map[string][3]float64{r.Bundles[0].Name: rates, r.Bundles[1].Name: rates}}}}, r.Now
		if c.cpuIsFull {
			b.Load.CPU.Usage = b.Load.CPU.Limit
		}
		r.tracker.Observe(snap)
		wantUtilization(t, name, snap, 1, c.nic)
	}
}

// Captured from real brokers with slow links: after a relief, the destinations' totals were almost twice their traffic.
// Prices fell by more than half, and a full link seemed half empty.
func TestTheBacklogOfAReliefIsNeitherCheapNorDemand(t *testing.T) {
	r := newNICRig(0.5)
	r.NIC = []float64{8e3, 8e3, 8e3}
	r.run(600)
	r.waits(0, 2000, map[int]float64{0: 0.5, 1: 0.5})
	r.Bundles[0].Owner, r.Bundles[1].Owner = r.Bundles[2].Owner, r.Bundles[4].Owner
	wantUtilization(t, "after the relief", r.run(10), 1, 0.75)
	r.Now += 5000
	snap := r.Snapshot()
	for _, b := range snap.Brokers[1:] {
		b.Load.BandwidthIn.Usage, b.Load.BandwidthOut.Usage = 5e3, 5e3
		b.Load.MsgThroughputIn, b.Load.MsgThroughputOut = 1.4e6, 1.4e6
	}
	r.tracker.Observe(snap)
	wantUtilization(t, "with its backlog", snap, 1, 0.75)
}
