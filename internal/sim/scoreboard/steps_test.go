package scoreboard

import (
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/sim/drive"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// Six surges beyond a broker's CPU, of which its readings show only 100%. A sample needs 22s of each.
func TestCPUSurgesAreRelievedInSteps(t *testing.T) {
	for _, c := range []struct{ usual, peak, seeds, seconds, topics float64 }{
		{0.45, 1.1, 1, 30, 16}, {0.57, 1.1, 1, 45, 16}, {0.45, 1.2, 4, 32, 20},
	} {
		seconds, topics := 0.0, 0.0
		for seed := range uint64(c.seeds) {
			r, err := drive.Shipped{}.Run(t.Context(), withRealCPU(surgesBetween(seed+1, trafficFor(c.usual),
				trafficFor(c.peak), everyBundle)))
			if err != nil {
				t.Fatal(err)
			}
			for _, s := range r.Samples {
				if s.Peak > Overloaded {
					seconds += 2 / (surgeCount * c.seeds)
				}
			}
			for _, m := range r.Cluster.Moves() {
				topics += float64(m.Topics)
			}
		}
		topics /= surgeCount * c.seeds // once, so that rounding errors do not add up
		t.Logf("from %v to %v: %.0fs of overload and %.2f topics per surge", c.usual, c.peak, seconds, topics)
		if seconds > c.seconds || topics > c.topics {
			t.Errorf("want at most %vs and %v topics", c.seconds, c.topics)
		}
	}
}

func TestCPUReliefDoesNotStall(t *testing.T) {
	for name, c := range map[string]struct {
		usual, peak, level float64
		seconds            int
	}{
		// Real CPU varies by several points within seconds, so a broker that is left at 84% is overloaded half of the time.
		"a small surge ends well below the threshold": {0.35, 0.9, 0.81, 60},
		// The cluster has room for the surge only if every broker ends near 80%. A destination's CPU rises by less than
		// the bundles cost on their source, so the later steps must not look too expensive.
		"a tight surge is relieved": {0.57, 1.1, Overloaded, 45},
	} {
		for seed := range uint64(3) {
			r, err := drive.Shipped{}.Run(t.Context(), withRealCPU(surgesBetween(seed+1, trafficFor(c.usual),
				trafficFor(c.peak), everyBundle)))
			if err != nil {
				t.Fatal(err)
			}
			seconds := 0
			for _, s := range r.Samples {
				if s.Peak <= c.level {
					seconds = 0
				} else if seconds += 2; seconds > c.seconds {
					t.Fatalf("%s, seed %d: a broker stays above %v for more than %ds; the loads are %.2f", name, seed+1,
						c.level, c.seconds, s.Loads)
				}
			}
		}
	}
}

// The first broker's workload would overload the others too, so most of it stays, and Ballast says why.
func TestSpreadingStopsBeforeItOverloadsOthers(t *testing.T) {
	x := withRealCPU(town{seed: 1, sizes: alike(3), bundles: 36, load: trafficFor(0.6), length: 10 * time.Minute,
		change: func(bundles []simulate.Bundle, total float64) {
			for i := range bundles {
				bundles[i].Traffic = carrying(total / 36)
				if i%3 == 0 {
					bundles[i].Traffic.CPU = 4 * 150 / 12
				}
			}
		}}.scenario())
	said := false
	r, err := drive.Shipped{Ended: func(cy *engine.Cycle) {
		said = said || strings.Contains(cy.Plan.Outcome.Text, "spreading its bundles further would cost")
	}}.Run(t.Context(), x)
	if err != nil {
		t.Fatal(err)
	}
	if end := r.Samples[len(r.Samples)-1].Loads; !said || max(end[1], end[2]) > Overloaded {
		t.Errorf("the brokers end at %.2f after %d moves; explained: %v", end, len(r.Cluster.Moves()), said)
	}
}

// The hosts slow down together, as when they share a machine.
func TestASharedRiseMovesNothing(t *testing.T) {
	x := withRealCPU(town{seed: 1, sizes: alike(3), bundles: 36, load: trafficFor(0.6), length: 10 * time.Minute,
		change: func(bundles []simulate.Bundle, total float64) {
			for i := range bundles {
				bundles[i].Traffic = carrying(total / 36)
			}
		}, after: []scenario.Change{{After: 3 * time.Minute, What: "slow hosts", Do: func(c *simulate.Cluster) error {
			var all []simulate.Broker
			for i := range 3 {
				all = append(all, machine(i, 1))
				all[i].Background.CPU = 4 * 28
			}
			c.SetBackgrounds(all)
			return nil
		}}}}.scenario())
	r, err := drive.Shipped{}.Run(t.Context(), x)
	if err != nil {
		t.Fatal(err)
	}
	if end := r.Samples[len(r.Samples)-1].Peak; end < Overloaded || len(r.Cluster.Moves()) > 0 {
		t.Errorf("the peak is %.2f after %d moves, want an overload and none", end, len(r.Cluster.Moves()))
	}
}

// Every broker is near 95%, so moves can only level the load. Release 1.0.0 did that with a mean of 11 topics.
func TestAFullClusterDoesNotPassBundlesAround(t *testing.T) {
	for seed := range uint64(3) {
		if s := mustRun(t, Ballast(), findScenario("all-full").build(seed+1)); s.Topics > 30 {
			t.Errorf("seed %d: %.0f topics moved, want at most 30", seed+1, s.Topics)
		}
	}
}
