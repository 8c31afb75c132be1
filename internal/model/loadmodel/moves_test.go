package loadmodel_test

import (
	"math"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

func TestConstantMovesDoNotHideUsageForever(t *testing.T) {
	c := loadtest.New(8, 8, 8).Add("t/n", 0, 100, 1).Add("t/n", 1, 100, 1).Add("t/n", 2, 100, 1).
		Add("t/n", 0, 4, 1)
	var tracker loadmodel.Tracker
	utilization := map[int]float64{8: 0.5, 22: 0.8} // by minute: held at first, then as reported
	for minute := range 23 {
		if c.Now += 60_000; minute >= 5 {
			c.Bundles[3].Owner, c.Background[1] = loadtest.ID(minute%2), 240
		}
		snap := c.Snapshot()
		tracker.Observe(snap)
		got := loadmodel.Of(snap).Utilization(1)
		if want, ok := utilization[minute]; ok && math.Abs(got-want) > 0.01 {
			t.Errorf("minute %d: utilization is %.2f, want %.2f", minute, got, want)
		}
	}
}

// A real broker had twice the traffic of two others at the same CPU, and was modelled at 0% once most of that had left.
func TestADiscountLeavesWithTheTraffic(t *testing.T) {
	c := loadtest.New(8, 8, 8).Add("t/a", 0, 30, 1).Add("t/a", 0, 90, 1).Add("t/a", 1, 60, 1).Add("t/a", 2, 60, 1)
	c.Background[0] = -240
	var tracker loadmodel.Tracker
	tracker.Observe(c.Snapshot())
	c.Now, c.Bundles[1].Owner = c.Now+5000, loadtest.ID(1)
	snap := c.Snapshot()
	snap.Brokers[0].Load.CPU.Usage = 240 // not measured again yet
	tracker.Observe(snap)
	if got := loadmodel.Of(snap).Utilization(0); got < 0.07 || got > 0.08 {
		t.Errorf("utilization with a quarter of the traffic = %.3f, want a quarter of 0.3", got)
	}
}

// A real surge began just before a broker's reports covered its last move, and 110% was modelled as 61%.
func TestASurgeOutlastsTheEndOfSettling(t *testing.T) {
	for begins := 60; begins <= 130; begins += 10 { // seconds after the move
		c := loadtest.New(8, 8, 8).Add("t/a", 0, 70, 1).Add("t/a", 1, 10, 1).Add("t/a", 1, 80, 1).Add("t/a", 2, 80, 1)
		var tracker loadmodel.Tracker
		tracker.Observe(c.Snapshot())
		c.Bundles[1].Owner = loadtest.ID(0)
		var snap *balance.Snapshot
		for second := 0; second <= begins+10; second += 10 {
			if c.Now += 10_000; second == begins {
				c.Bundles[0].Stats = loadtest.New(8).Add("t/a", 0, 210, 1).Bundles[0].Stats
			}
			for i := range c.Bundles {
				c.Bundles[i].MeasuredAt = c.Now
			}
			snap = c.Snapshot()
			snap.Brokers[0].Load.CPU.Usage = 320 // measured once a minute
			tracker.Observe(snap)
		}
		if got := loadmodel.Of(snap).Utilization(0); got < 0.9 {
			t.Errorf("a surge to 1.1, %ds after a move, is modelled as %.2f", begins, got)
		}
	}
}

// Ballast was stopped for some minutes, and another workload with costly bundles has replaced the one that it knew.
func TestOldAveragesDoNotPriceANewWorkload(t *testing.T) {
	workload := func(namespace string, mb, excess float64) *balance.Snapshot {
		c := loadtest.New(8, 8, 8)
		for i := range 12 {
			c.Add(namespace, i%3, mb/4, 1)
		}
		c.Background[0] = excess
		return c.Snapshot()
	}
	before, snap := loadmodel.Reconciled(workload("t/old", 60, 480)), workload("t/new", 100, 320)
	before.History.At -= 240_000
	var tracker loadmodel.Tracker
	tracker.Adopt(before.History)
	tracker.Observe(snap)
	if m := loadmodel.Of(snap); math.Abs(m.Traffic(0).CPU-320) > 10 || m.Traffic(1).CPU != 0 {
		t.Errorf("CPU beyond traffic: %.0f and %.0f, want 320 and 0", m.Traffic(0).CPU, m.Traffic(1).CPU)
	}
}

// On noisy tweets, such false excesses spread until traffic had no price, and saturated brokers went unrelieved.
func TestAShortLullIsNoExcess(t *testing.T) {
	c := loadtest.New(8, 8, 8).Add("t/a", 0, 170, 1).Add("t/a", 1, 10, 1).Add("t/a", 1, 80, 1).Add("t/a", 2, 80, 1)
	var tracker loadmodel.Tracker
	for second := 0; second <= 200; second += 10 {
		if c.Now += 10_000; second == 10 {
			c.Bundles[1].Owner = loadtest.ID(0)
		}
		mb := 170.0
		if second == 130 { // as the reports come to cover the move
			mb = 150
		}
		c.Bundles[0].Stats, c.Background[0] = loadtest.New(8).Add("t/a", 0, mb, 1).Bundles[0].Stats, 4*(170-mb)
		snap := c.Snapshot()
		snap.Settings.StatsUpdateFrequencyInSecs = 10
		if tracker.Observe(snap); len(snap.History.Bundles) > 0 {
			t.Fatalf("after %ds, CPU is attributed: %v", second, snap.History.Bundles)
		}
	}
}
