package drive_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/sizing"
	"github.com/ballast-lb/ballast/internal/sim/drive"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// fourCores is a broker that 100 MB/s saturate.
func fourCores(n int) simulate.Broker {
	return simulate.Broker{ID: simulate.BrokerID(n), Cores: 4, HeapMiB: 4096, DirectMiB: 4096, NICKbit: 1e7}
}

// zipfCluster spreads mb MB/s over bundles of 16 unequal topics, dealt out to the first few brokers.
func zipfCluster(brokers, owners, bundles int, mb float64, shape simulate.Shape) scenario.Scenario {
	s := scenario.Scenario{Settle: 10 * time.Minute, Measure: simulate.Usage, Config: simulate.Config{Seed: 1, System: -1,
		Settings: settings.Defaults(), Cost: simulate.Cost{CPUPerMB: 4, HeapFloor: 0.2, HeapCeiling: 0.9},
		Namespaces: []simulate.Namespace{{Name: "public/default"}}}}
	for i := range brokers {
		s.Config.Brokers = append(s.Config.Brokers, fourCores(i))
	}
	ns := &s.Config.Namespaces[0]
	for i, share := range simulate.ZipfShares(bundles, 0.3) {
		ns.Bundles = append(ns.Bundles, simulate.Bundle{NumTopics: 16, Shares: simulate.ZipfShares(16, 0.4), Shape: shape,
			Traffic: simulate.Messages(share*mb*500, 1000), Owner: simulate.BrokerID(i % owners)})
	}
	return s
}

func TestFourBundlesAreSplitUntilBalanced(t *testing.T) {
	for _, tc := range []struct {
		brokers, maxSplits int
		mb, imbalance      float64
	}{{3, 4, 3, 1.05}, {3, 4, 90, 1.05}, {6, 8, 90, 1.1}} {
		s, splits := zipfCluster(tc.brokers, 1, 4, tc.mb, nil), 0
		s.Duration = 20 * time.Minute
		run, err := drive.Shipped{Ended: func(cy *engine.Cycle) {
			for _, o := range cy.Outcomes {
				if o.Decision.Action == plan.Split {
					splits++
				}
			}
		}}.Run(t.Context(), s)
		if err != nil {
			t.Fatal(err)
		}
		worst := 0.0
		for _, sample := range run.Samples {
			if sample.At-run.Samples[0].At >= 180_000 {
				worst = max(worst, sample.MaxMean)
			}
		}
		if worst > tc.imbalance || splits == 0 || splits > tc.maxSplits {
			t.Errorf("%+v: imbalance up to %.3f after three minutes, with %d splits", tc, worst, splits)
		}
	}
}

func TestUnequalBrokersAreBalancedByUtilization(t *testing.T) {
	for name, handicap := range map[string]func(*simulate.Broker){
		"fewer cores":    func(b *simulate.Broker) { b.Cores = 2 },
		"slower NIC":     func(b *simulate.Broker) { b.NICKbit = 200_000 },
		"background CPU": func(b *simulate.Broker) { b.Background.CPU = 160 },
	} {
		s := zipfCluster(3, 3, 60, 130, nil)
		s.Duration = 15 * time.Minute
		handicap(&s.Config.Brokers[2])
		run, err := drive.Shipped{}.Run(t.Context(), s)
		if err != nil {
			t.Fatal(err)
		}
		if last := run.Samples[len(run.Samples)-1]; last.MaxMean > 1.07 {
			t.Errorf("%s: utilization ends at %.2f", name, last.Loads)
		}
	}
}

func TestFollowingTheRecommendedBrokerCount(t *testing.T) {
	day := followRecommendation(t, 1, 0)
	t.Logf("%+v", day)
	if day.forPeak != 12 { // 750 MB/s need 11 brokers at 70%, and one spare
		t.Errorf("%d brokers at the peak, want 12", day.forPeak)
	}
	if day.saved < 0.25 || day.peak > 0.85 || day.extraSteps != 0 {
		t.Error("want at least 25% saved, no overload, and a single rise and fall")
	}
}

func BenchmarkAutoscaledDay(b *testing.B) {
	for _, noise := range []float64{0, 0.1, 0.3} {
		for seed := range uint64(3) {
			b.Run(fmt.Sprintf("noise=%v/seed=%d", noise, seed+1), func(b *testing.B) {
				for b.Loop() {
					day := followRecommendation(b, seed+1, noise)
					b.ReportMetric(100*day.saved, "%saved")
					b.ReportMetric(100*day.peak, "%peak")
					b.ReportMetric(24*float64(day.forPeak)*(1-day.saved), "broker-hours")
					b.ReportMetric(float64(day.forPeak), "brokers")
					b.ReportMetric(float64(day.extraSteps), "extra-steps")
				}
			})
		}
	}
}

type autoscaledDay struct {
	forPeak    int     // the highest broker count
	saved      float64 // fraction of the broker-hours that forPeak brokers use
	peak       float64 // the highest utilization of any broker
	extraSteps int     // changes of the count beyond a single rise and fall
}

// followRecommendation runs an autoscaler every five minutes through a day with a threefold swing. It stops brokers
// without draining them. Every minute, each bundle deviates from the curve by up to the fraction noise.
func followRecommendation(t testing.TB, seed uint64, noise float64) autoscaledDay {
	s := zipfCluster(5, 5, 96, 750, nil)
	s.Config.Seed = seed
	for i := range s.Config.Namespaces[0].Bundles {
		s.Config.Namespaces[0].Bundles[i].Shape = simulate.Product{simulate.Daily{High: 1, Low: 1.0 / 3},
			simulate.Noise{Seed: seed<<16 + uint64(i), Amplitude: noise, Every: time.Minute}}
	}
	s.Duration, s.Every, s.Config.Grid = 24*time.Hour, time.Minute, time.Minute
	var recommender sizing.Recommender
	var counts []int
	wanted, running, created := 5, 5, 5
	scale := func(c *simulate.Cluster) (err error) {
		switch {
		case running > wanted:
			running--
			err = c.Stop(simulate.BrokerID(running))
		case running < min(wanted, created):
			err = c.Restart(simulate.BrokerID(running))
			running++
		case running < wanted:
			err = c.AddBroker(fourCores(running))
			running, created = running+1, created+1
		}
		counts = append(counts, running)
		return err
	}
	for at := 5 * time.Minute; at < s.Duration; at += 5 * time.Minute {
		s.Changes = append(s.Changes, scenario.Change{After: at, What: "autoscaler", Do: scale})
	}
	run, err := drive.Shipped{Ended: func(cy *engine.Cycle) {
		if r, ok := recommender.Next(cy.Snapshot, sizing.GoalOf(settings.DefaultBallast())); ok {
			wanted = r.Brokers
		}
	}}.Run(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	sum, peak := 0, 0.0
	for _, n := range counts {
		sum += n
	}
	for _, sample := range run.Samples {
		peak = max(peak, sample.Peak)
	}
	forPeak := slices.Max(counts)
	saved, steps := 1-float64(sum)/float64(forPeak*len(counts)), slices.Compact(counts)
	oneWave := 2*forPeak - steps[0] - steps[len(steps)-1] + 1
	return autoscaledDay{forPeak, saved, peak, len(steps) - oneWave}
}
