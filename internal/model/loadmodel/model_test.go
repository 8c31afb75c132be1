package loadmodel_test

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// equal returns three brokers of 8 cores with two bundles each, which carry mb MB/s together.
func equal(mb float64) *loadtest.Cluster {
	c := loadtest.New(8, 8, 8)
	for i := range 6 {
		c.Add(fmt.Sprint("t/n", i%3), i%3, mb/2, 10)
	}
	return c
}

func near(t *testing.T, what string, got, want float64) {
	t.Helper()
	if !(math.Abs(got-want) < 0.006) {
		t.Errorf("%s is %.3f, want %.3f", what, got, want)
	}
}

func imbalance(snap *balance.Snapshot) float64 {
	x, _ := loadmodel.Of(snap).Imbalance()
	return x
}

func TestImbalanceAndUtilization(t *testing.T) {
	for _, tc := range []struct {
		name                   string
		mb                     float64
		change                 func(*loadtest.Cluster)
		imbalance, utilization float64 // the latter of the first broker
	}{
		{"equal", 80, func(*loadtest.Cluster) {}, 1, 0.4},
		{"fan-out", 40, func(c *loadtest.Cluster) {
			c.Bundles[0].Stats.MsgThroughputOut *= 9
			c.Bundles[0].Stats.MsgRateOut *= 9
		}, 1.8, 0.6},
		{"half the cores", 80, func(c *loadtest.Cluster) { c.Cores[0] = 4 }, 0.8 / 0.48, 0.8},
		{"slow NIC", 80, func(c *loadtest.Cluster) { c.NIC[0] = 4e5 }, 0.8 / 0.48, 0.8},
		{"background CPU", 80, func(c *loadtest.Cluster) { c.Background[0] = 240 }, 0.7 / 0.5, 0.7},
		{"noisy shared host", 0.5, func(c *loadtest.Cluster) { c.Background = []float64{638, 300, 450} }, 1, 0.8},
		{"system topics", 2, func(c *loadtest.Cluster) { c.Add("pulsar/system", 0, 8, 9) }, 1, 0.05},
		{"below the idle floor", 0, func(c *loadtest.Cluster) { c.Add("t/n", 0, 0.09, 1) }, 1, 0},
		{"above the idle floor", 0, func(c *loadtest.Cluster) { c.Add("t/n", 0, 0.11, 1) }, 3, 0},
	} {
		for _, manager := range []string{"Extensible", "Modular", "Simple"} {
			c := equal(tc.mb)
			tc.change(c)
			snap := reportAs(manager, c.Snapshot())
			near(t, tc.name+", "+manager+": imbalance", imbalance(snap), tc.imbalance)
			near(t, tc.name+", "+manager+": utilization", loadmodel.Of(snap).Utilization(0), tc.utilization)
		}
	}
}

// reportAs converts the reports to a load manager's wire format.
func reportAs(manager string, snap *balance.Snapshot) *balance.Snapshot {
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		usage, _ := b.Resources()
		var stats []event.NamedBundleStats
		for _, k := range b.Bundles {
			stats = append(stats, event.NamedBundleStats{Bundle: snap.Bundles[k].Name, Stats: snap.Bundles[k].Stats})
		}
		switch manager {
		case "Modular":
			b.Load, b.Local = nil, new(event.LocalBrokerData)
			load.UpdateLocal(b.Local, usage, stats)
		case "Simple":
			b.Load, b.Report = nil, &event.LoadReport{SystemResourceUsage: &usage, BundleStats: stats}
		}
	}
	return snap
}

func TestMovePredictsTheNextReports(t *testing.T) {
	c := equal(80)
	c.Cores[1] = 16
	before := c.Snapshot()
	moved := loadmodel.Of(before)
	moved.Move(0, 1)
	stale := loadmodel.Of(before.WithOwners(map[string]string{c.Bundles[0].Name: loadtest.ID(1)}))
	c.Bundles[0].Owner = loadtest.ID(1)
	for i, b := range c.Snapshot().Brokers {
		near(t, "predicted utilization", moved.Utilization(i), b.Load.WeightedMaxEMA)
		near(t, "utilization from stale reports", stale.Utilization(i), b.Load.WeightedMaxEMA)
	}
}

func TestBookieWritesMoveWithInboundTraffic(t *testing.T) {
	snap := equal(80).Snapshot()
	for _, b := range snap.Brokers {
		b.Load.BandwidthOut.Usage += 2 * b.Load.BandwidthIn.Usage
	}
	near(t, "outbound kbit/s per inbound kbit/s",
		loadmodel.NewScale(snap).Cost(loadmodel.Traffic{BytesIn: 125})[loadmodel.BandwidthOut], 2)
}

// A broker reports no usage in its first minute, and its first measurement can cover only part of the traffic.
func TestPricesFromAFirstMeasurement(t *testing.T) {
	c, tracker := equal(80), &loadmodel.Tracker{Delays: loadmodel.DelayRules{Copies: 1}}
	var snap *balance.Snapshot
	for _, covered := range []float64{0, 0.6} {
		c.Now += 5000
		snap = c.Snapshot()
		for _, b := range snap.Brokers {
			b.Load.BandwidthOut.Usage = covered * (b.Load.BandwidthOut.Usage + b.Load.BandwidthIn.Usage)
			b.Load.BandwidthIn.Usage *= covered
		}
		tracker.Observe(snap)
	}
	out := func(x loadmodel.Traffic) float64 { return loadmodel.NewScale(snap).Cost(x)[loadmodel.BandwidthOut] }
	near(t, "bookie writes / dispatch", out(loadmodel.Traffic{BytesIn: 1})/out(loadmodel.Traffic{BytesOut: 1}), 1)
}

// As on real brokers after a storage outage: clients resend so much that the NICs show 16 times the traffic, and the
// moves that follow freeze the averages.
func TestResentMessagesDoNotOutlastTheirReport(t *testing.T) {
	c, tracker := equal(80), new(loadmodel.Tracker)
	c.NIC = []float64{5e5, 5e5, 5e5}
	snap := c.Snapshot()
	for _, b := range snap.Brokers {
		b.Load.BandwidthIn.Usage *= 16
	}
	tracker.Observe(snap)
	near(t, "inbound kbit/s per kbit/s of traffic",
		loadmodel.NewScale(snap).Cost(loadmodel.Traffic{BytesIn: 125})[loadmodel.BandwidthIn], 1)

	c.Now += 60_000
	c.Bundles[0].Owner, c.Bundles[1].Owner, c.Bundles[2].Owner = loadtest.ID(1), loadtest.ID(2), loadtest.ID(0)
	snap = c.Snapshot()
	tracker.Observe(snap)
	near(t, "utilization of a broker that reports 64%", loadmodel.Of(snap).Utilization(0), 0.64)
}

// Captured from real brokers: after an outage, a NIC and a broker's totals included the resent messages.
func TestAReportAfterAnOutageIsNoOverloadUntilItLasts(t *testing.T) {
	c, tracker := equal(80), new(loadmodel.Tracker)
	c.NIC = []float64{7e5, 7e5, 7e5}
	for range 40 {
		tracker.Observe(c.Snapshot())
		c.Now += 5000
	}
	tracker.NoteOutage(c.Now)
	for seconds := 0; seconds < 300; seconds += 5 {
		snap := c.Snapshot()
		snap.Brokers[1].Load.BandwidthIn.Usage *= 16
		if seconds < 120 {
			snap.Brokers[1].Load.MsgThroughputIn *= 16
		}
		tracker.Observe(snap)
		if m := loadmodel.Of(snap); m.Overloaded(1) != (seconds >= 210) {
			t.Fatalf("%ds after the outage, the broker is at %.2f", seconds, m.Utilization(1))
		}
		c.Now += 5000
	}
}

func TestTopBundlesOnly(t *testing.T) {
	snap := equal(80).Snapshot()
	for i := range 3 {
		snap.Bundles[3+i].Known = false
		snap.Load[i].TopBundles = []event.BundleLoad{{BundleName: snap.Bundles[i].Name, Stats: snap.Bundles[i].Stats}}
	}
	near(t, "estimated MB/s", loadmodel.Of(snap).Bundle(3).Bytes()/1e6, 40)
	snap.Now += 1000
	moved := snap.WithOwners(map[string]string{snap.Bundles[0].Name: loadtest.ID(1)})
	near(t, "imbalance after a move", imbalance(moved), 1.5)

	idle := equal(0).Add("pulsar/system", 0, 0.25, 9).Snapshot()
	for i := range idle.Bundles {
		idle.Bundles[i].Known = false
	}
	if !loadmodel.Of(idle).Idle() {
		t.Error("unlisted system traffic counts as client traffic")
	}
}

func TestFairShareFollowsIsolationAndExclusion(t *testing.T) {
	snap := equal(20).Add("t/n0", 0, 60, 1).Snapshot()
	near(t, "imbalance", imbalance(snap), 2)
	near(t, "share without the busy broker", loadmodel.Of(snap).Exclude(loadtest.ID(0)).Share(1), 1)
	snap.Policies = policy.New([]policy.Isolation{{Name: "p", Namespaces: []string{"t/n0"}, Primary: []string{"b-0"},
		AutoFailover: policy.AutoFailover{MinLimit: 1}}}, nil, nil, nil)
	near(t, "imbalance with the busy broker isolated", imbalance(snap), 1)
}

func TestCapacityOverrides(t *testing.T) {
	for _, manager := range []string{"Extensible", "Modular", "Simple"} {
		snap := reportAs(manager, equal(80).Snapshot())
		original := *snap
		loadmodel.NewTracker(settings.DefaultBallast(),
			map[string]load.Capacity{loadtest.ID(0): {BandwidthIn: 4e5}, "*": {CPU: 1600}}).Observe(snap)
		near(t, manager+": named broker", loadmodel.Of(snap).Utilization(0), 0.8)
		near(t, manager+": other broker", loadmodel.Of(snap).Utilization(1), 0.2)
		near(t, manager+": original report", loadmodel.Of(&original).Utilization(0), 0.4)
	}
}

func TestBackgroundCPUIsAveragedAndMustLast(t *testing.T) {
	c, tracker := equal(80), new(loadmodel.Tracker)
	for minute, want := range [][2]float64{{0.4, 1}, {0.55, 1}, {0.625, 1}, {0.66, 1}, {0.68, 1}, {0.7, 1.4}} {
		snap := c.Snapshot()
		tracker.Observe(snap)
		near(t, fmt.Sprint("utilization in minute ", minute), loadmodel.Of(snap).Utilization(0), want[0])
		near(t, fmt.Sprint("imbalance in minute ", minute), imbalance(snap), want[1])
		c.Now, c.Background[0] = c.Now+60_000, 240
	}
}

func TestEstimatesInPercent(t *testing.T) {
	c := equal(80)
	c.NIC = []float64{5e5, 5e5, 5e5}
	estimated := func() *balance.Snapshot {
		snap := c.Snapshot()
		for i, b := range snap.Brokers {
			snap.Brokers[i].Estimated = true
			for _, u := range []*event.ResourceUsage{&b.Load.CPU, &b.Load.BandwidthIn, &b.Load.BandwidthOut} {
				*u = event.ResourceUsage{Usage: 100 * u.Usage / u.Limit, Limit: 100}
			}
		}
		return snap
	}
	var tracker loadmodel.Tracker
	for _, snap := range []*balance.Snapshot{estimated(), c.Snapshot()} {
		tracker.Observe(snap)
		m := loadmodel.Of(snap)
		near(t, "utilization", m.Utilization(0), 0.64)
		near(t, "utilization with half as much again", m.UtilizationWith(0, m.Bundle(1)), 0.96)
	}
	snap := estimated()
	loadmodel.NewTracker(nil, map[string]load.Capacity{loadtest.ID(0): {BandwidthIn: 4e5}}).Observe(snap)
	near(t, "utilization with an override", loadmodel.Of(snap).Utilization(0), 0.8)
}

// The first published reports often come with the first moves, and measure usage and traffic on either side of them.
func TestEstimatesAreConvertedAcrossAMove(t *testing.T) {
	c, tracker := equal(80), new(loadmodel.Tracker)
	estimated := c.Snapshot()
	for i, b := range estimated.Brokers {
		estimated.Brokers[i].Estimated, b.Load.CPU = true, event.ResourceUsage{Usage: 40, Limit: 100}
	}
	tracker.Observe(estimated)
	c.Now, c.Bundles[0].Owner = c.Now+5000, loadtest.ID(1)
	snap := c.Snapshot()
	snap.Brokers[0].Load.CPU.Usage, snap.Brokers[1].Load.CPU.Usage = 320, 320
	tracker.Observe(snap)
	near(t, "source", loadmodel.Of(snap).Utilization(0), 0.2)
	near(t, "destination", loadmodel.Of(snap).Utilization(1), 0.6)
}

func TestMismatches(t *testing.T) {
	triple := func(s *balance.Snapshot) { s.Brokers[0].Load.MsgThroughputOut *= 5 }
	for _, tc := range []struct {
		name          string
		change        func(*balance.Snapshot)
		first, lasted bool
	}{
		{"consistent", func(*balance.Snapshot) {}, false, false},
		{"bundles miss traffic", triple, true, true},
		{"bundles overstate traffic", func(s *balance.Snapshot) { s.Bundles[0].Stats.MsgThroughputIn *= 9 }, true, true},
		{"different windows", func(s *balance.Snapshot) { triple(s); s.Bundles[0].MeasuredAt = s.Now - 50_000 }, false, true},
		{"recent move", func(s *balance.Snapshot) {
			*s = *s.WithOwners(map[string]string{s.Bundles[0].Name: loadtest.ID(1), s.Bundles[3].Name: loadtest.ID(1)})
		}, false, false},
		{"top bundles only", func(s *balance.Snapshot) { s.Bundles[3].Known = false }, false, false},
		{"no statistics", func(s *balance.Snapshot) { s.Bundles[0].Known, s.Bundles[3].Known = false, false }, false, true},
	} {
		c, tracker := equal(80), new(loadmodel.Tracker)
		for step, want := range []bool{tc.first, tc.first, tc.lasted, false} {
			snap := c.Snapshot()
			if step < 3 {
				tc.change(snap)
			}
			tracker.Observe(snap)
			if got := loadmodel.Mismatches(snap); (len(got) > 0) != want {
				t.Errorf("%s, after %d s: %+v", tc.name, 90*step, got)
			}
			c.Now += 90_000
		}
	}
}

func TestCorruptReportsGiveFiniteResults(t *testing.T) {
	rnd, tracker := rand.New(rand.NewPCG(1, 1)), new(loadmodel.Tracker)
	bad := []float64{0, 0, -1, 5e-324, 1e-300, 1e14, 1e300, math.NaN(), math.Inf(1)}
	for round := range int64(3000) {
		snap := equal(float64(80 * (round % 2))).Snapshot()
		snap.Now += round * 5000
		for range rnd.IntN(20) {
			d, s := snap.Brokers[rnd.IntN(3)].Load, &snap.Bundles[rnd.IntN(6)].Stats
			fields := []*float64{&d.CPU.Usage, &d.CPU.Limit, &d.BandwidthOut.Usage, &d.BandwidthOut.Limit,
				&d.MsgThroughputIn, &d.MsgRateIn, &s.MsgThroughputOut, &s.MsgRateOut}
			*fields[rnd.IntN(len(fields))] = bad[rnd.IntN(len(bad))]
		}
		tracker.Observe(snap)
		m := loadmodel.Of(snap)
		level := m.Shortage(-1)
		results := []any{snap.History, level, m.Share(0), m.Utilization(0), 1 / m.Size(0)}
		if _, err := json.Marshal(results); err != nil {
			t.Fatalf("round %d: %v in %v", round, err, results)
		}
	}
}

func BenchmarkImbalance(b *testing.B) {
	for _, brokers := range []int{100, 1000} {
		c := loadtest.New(slices.Repeat([]float64{8}, brokers)...)
		for i := range 100 * brokers {
			c.Add("t/n", i%brokers, float64(i%7)/4, 10)
		}
		snap := c.Snapshot()
		b.Run(fmt.Sprint("brokers=", brokers), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				imbalance(snap)
			}
		})
	}
}

func TestReportedNICOverloadIsNotAveragedAway(t *testing.T) {
	c := loadtest.New(64, 64, 64).Add("t/n", 0, 230, 1).Add("t/n", 1, 50, 1).Add("t/n", 2, 50, 1)
	c.NIC = []float64{1e6, 1e6, 1e6}
	lagging := c.Snapshot() // the first broker's traffic has surged, and its usage is still that of the others
	hot, calm := lagging.Brokers[0].Load, lagging.Brokers[1].Load
	hot.BandwidthIn, hot.BandwidthOut = calm.BandwidthIn, calm.BandwidthOut
	c.Now += 5000
	snap := c.Snapshot()
	snap.History = loadmodel.Reconcile(&balance.Snapshot{History: loadmodel.Reconcile(nil, lagging)}, snap)
	if got := loadmodel.Of(snap).Utilization(0); math.Abs(got-0.92) > 0.01 {
		t.Errorf("utilization is %.2f, but the broker reports 0.92", got)
	}
}

// A burst can fill the readings of a few seconds, so they alone do not show that clients want more.
func TestSaturatedReadingsThrottleOnlyWithAReport(t *testing.T) {
	for reported, want := range map[float64]bool{500: false, 790: true} {
		snap := equal(20).Snapshot()
		b := &snap.Brokers[0]
		b.Load.CPU.Usage, b.CPUHeard = reported, snap.Now
		b.CPU = &loadstate.CPUReadings{Version: 1, Windows: []loadstate.CPUWindow{{Millis: 30_000, CPU: 790}}}
		if s := loadmodel.NewScale(snap); !s.Saturated(0) || s.Throttles(0) != want {
			t.Errorf("with a report of %v: saturated %v, throttles %v", reported, s.Saturated(0), s.Throttles(0))
		}
	}
}
