package source_test

import (
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/modular"
	"github.com/ballast-lb/ballast/simple"
)

// What Modular and Simple clusters move by themselves is seen in their reports, compared with the plan of their own
// strategies on the same data, and explained. What an operator moves is not taken for theirs.
func TestObserveExplainsReportedMoves(t *testing.T) {
	threshold := func() balance.Manager {
		m, err := modular.New(modular.ThresholdShedder{}, modular.LeastResourceUsageWithWeight{}, modular.Options{})
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	for _, tc := range []struct {
		name    string
		kind    simulate.Kind
		manager func() balance.Manager
		moves   int     // at least so many
		percent float64 // at least so much agreement
	}{
		{"Modular", simulate.Modular, threshold, 3, 75},
		{"Simple", simulate.Simple, func() balance.Manager { return &simple.Manager{} }, 3, 75},
	} {
		t.Run(tc.name, func(t *testing.T) {
			brokers := []string{"broker-1:8080", "broker-2:8080", "broker-3:8080"}
			r := modularCluster(t, func(cfg *simulate.Config) {
				*cfg = simtest.HotStart(1, simulate.Messages(1000, 5000), 0.95, func(set *settings.Settings) {
					set.LoadBalancerBundleUnloadMinThroughputThreshold = 0
					set.StatsUpdateFrequencyInSecs = 15
					set.LoadBalancerSheddingEnabled = false
					set.LoadBalancerBrokerOverloadedThresholdPercentage, set.LoadBalancerBrokerComfortLoadLevelPercentage = 50, 40
				}).Config
				cfg.Kind, cfg.Manager, cfg.System = tc.kind, tc.manager(), -1
			})
			sheds := func(value string) {
				t.Helper()
				if err := r.SetDynamicConfig(t.Context(), "loadBalancerSheddingEnabled", value); err != nil {
					t.Fatal(err)
				}
			}
			planning := *r.settings()
			planning.LoadBalancerSheddingEnabled = true
			v, m := r.views(nil, func(o *source.ReportedOptions) { o.Settings, o.Balancer = &planning, true }), tc.manager()
			observer := engine.New(engine.Options{Mode: engine.Observe, Manager: engine.OnReports(m),
				Explain: engine.Explaining{Manager: m}})
			step := func() *engine.Cycle {
				t.Helper()
				for range 12 {
					r.pass(5 * time.Second)
					r.report(brokers...)
				}
				look := r.look(v)
				if len(look.Frozen) > 0 {
					t.Fatal(look.Frozen)
				}
				return observer.Step(r.Now(), engine.Looked{Began: r.Now(), Look: look}).Planned[0]
			}
			made := func() (n int) {
				t.Helper()
				if err := r.With(t.Context(), func(cl *simulate.Cluster) {
					for _, m := range cl.Moves() {
						if m.Cause == simulate.Shed && m.From != m.To {
							n++
						}
					}
				}); err != nil {
					t.Fatal(err)
				}
				return n
			}
			step()
			step()
			begun := made()
			sheds("true")
			var all []extensible.Explained
			var last *engine.Cycle
			take := func(cycles int) {
				t.Helper()
				for range cycles {
					if last = step(); last.Observed != nil {
						all = append(all, last.Observed.Moves...)
					}
				}
			}
			take(8)
			sheds("false")
			take(3)
			t.Logf("%+v", *last.Agreement)
			for _, m := range all {
				if m.Why.Text == "" {
					t.Errorf("the move of %s is not explained", m.Move.Bundle)
				}
				if m.Verdict != extensible.Same {
					t.Logf("%s %s -> %s: %s, %s", m.Move.Bundle, m.Move.Source, m.Move.Destination, m.Verdict, m.Why)
				}
			}
			if n := made() - begun; n < tc.moves || len(all) != n || last.Agreement.Moves != n {
				t.Fatalf("the cluster made %d moves, %d were seen, %d are in the score", n, len(all), last.Agreement.Moves)
			}
			if last.Agreement.Percent < tc.percent {
				t.Errorf("agreement %.0f %%: the cluster runs the same strategy on the same data", last.Agreement.Percent)
			}

			i := slices.IndexFunc(last.Snapshot.Bundles, func(b balance.Bundle) bool { return b.Owner == brokers[1] })
			bundle := last.Snapshot.Bundles[i].Name
			moved := false
			for i := 0; i < 30 && !moved; i++ {
				if err := r.Unload(t.Context(), bundle, brokers[2]); err != nil {
					t.Fatal(err)
				}
				r.pass(time.Second)
				o, err := v.Owner(t.Context(), bundle)
				if err != nil {
					t.Fatal(err)
				}
				moved = o.Owner != "" && o.Owner != brokers[1]
			}
			if !moved && tc.kind == simulate.Modular { // Simple places where it likes
				t.Fatalf("%s does not leave %s", bundle, brokers[1])
			}
			all = nil
			take(3)
			if moved && (len(all) != 1 || all[0].Move.Bundle != bundle || all[0].Move.Source != brokers[1] ||
				all[0].Verdict == extensible.Same) {
				t.Errorf("an operator's move: %+v", all)
			}

			if err := r.With(t.Context(), func(cl *simulate.Cluster) {
				if err := cl.Kill(brokers[2]); err != nil {
					t.Error(err)
				}
			}); err != nil {
				t.Fatal(err)
			}
			brokers, all = brokers[:2], nil
			take(3)
			if len(all) > 0 {
				t.Errorf("the bundles of a dead broker were taken for moves: %+v", all)
			}
		})
	}
}
