package loadmodel_test

import (
	"fmt"
	"testing"

	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

// Captured from real brokers: reports understated NIC usage by a sixth, so a relief left its destination at 90% and its
// source at 60%.
func TestAFullLinkCorrectsThePriceOnOtherBrokers(t *testing.T) {
	for _, c := range []struct{ reported, sampled, want float64 }{
		{0.4, 25, 0.5},   // twice the traffic fills a NIC
		{0.45, 25, 0.45}, // within the error of a sample
		{0.25, 25, 0.25}, // nothing is written to bookies
		{0.45, 20, 0.45}, // the NIC is slower than reported
	} {
		r := newNICRig(50)
		for range 240 {
			r.Now += 5000
			snap := r.Snapshot()
			for i := range snap.Brokers {
				snap.Brokers[i].Load.BandwidthOut.Usage = 8e5 * c.reported
			}
			r.tracker.Observe(snap)
		}
		snap := r.waits(0, 3000, map[int]float64{0: c.sampled, 1: c.sampled})
		wantUtilization(t, fmt.Sprint(c), snap, 0, 1)
		price := loadmodel.Of(snap).NICPrices()
		if got := (price.Out + price.Bookies) / 4; got < c.want-0.02 || got > c.want+0.02 {
			t.Errorf("%v: another broker's traffic costs %.2f of its NIC", c, got)
		}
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
