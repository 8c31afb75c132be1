package scoreboard

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/sim/drive"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

func findScenario(name string) Scenario {
	all := Scenarios()
	return all[slices.IndexFunc(all, func(s Scenario) bool { return s.Name == name })]
}

func named(name string, length time.Duration) scenario.Scenario {
	x := findScenario(name).build(1)
	x.Duration = length
	return x
}

func mustRun(t *testing.T, s Strategy, x scenario.Scenario) Score {
	t.Helper()
	score, err := s.Run(t.Context(), x)
	if err != nil {
		t.Fatal(err)
	}
	return score
}

// These run through source, engine and guard, with the cluster's own placement.
func TestShippedBallastBalances(t *testing.T) {
	const short = 16 * time.Minute
	three := town{seed: 1, sizes: alike(3), bundles: 48, load: 0.4, skew: 0.3, length: short}
	busyHost, unequalNICs := three.scenario(), three.scenario()
	busyHost.Config.Brokers[0].Background.CPU = 160
	unequalNICs.Config.Cost.CPUPerMB = 0.1
	for i, kbit := range []float64{180e3, 450e3, 450e3} {
		unequalNICs.Config.Brokers[i].NICKbit = kbit
	}
	three.bundles, three.load, three.owner = 32, 0.007, first(1)
	for name, c := range map[string]struct {
		scenario    scenario.Scenario
		end, topics float64
	}{
		"hot start, nearly idle": {three.scenario(), 1.03, 85},
		"background CPU":         {busyHost, 1.05, 60},
		"unequal NICs":           {unequalNICs, 1.05, 45},
		"unequal CPUs":           {named("sizes", short), 1.05, 130},
		"plain restart":          {named("plain-restart", 20*time.Minute), 1.1, 80},
		"rolling restart":        {named("rolling-restart", 50*time.Minute), 1.1, 160},
	} {
		if s := mustRun(t, Ballast(), c.scenario); s.End > c.end || s.Topics > c.topics || s.Overload > 1 {
			t.Errorf("%s: %+v, want an imbalance of at most %v for %v topics", name, s, c.end, c.topics)
		}
	}
}

func TestShippedBallastDoesNotChase(t *testing.T) {
	for name, c := range map[string]struct{ settled, end time.Duration }{
		"catch-up":     {10 * time.Minute, 50 * time.Minute},
		"hourly-batch": {150 * time.Minute, 270 * time.Minute},
	} {
		early, late := mustRun(t, Ballast(), named(name, c.settled)), mustRun(t, Ballast(), named(name, c.end))
		if late.Topics > early.Topics || late.Overload > early.Overload {
			t.Errorf("%s: after %v %+v, after %v %+v", name, c.settled, early, c.end, late)
		}
	}
}

func TestBurstyProducersCauseNoMoves(t *testing.T) {
	x := town{sizes: alike(3), bundles: 30, length: 10 * time.Minute}.scenario()
	for i := range x.Config.Namespaces[0].Bundles {
		b := &x.Config.Namespaces[0].Bundles[i]
		if b.Traffic = carrying(3e6); i%3 == 0 {
			b.Shape = simulate.Square{Period: 30 * time.Second, Duty: 1.0 / 3, High: 3}
		}
	}
	if s := mustRun(t, Ballast(), x); s.Moves > 0 {
		t.Errorf("%v bundles move although every minute is balanced", s.Moves)
	}
}

func TestGuardAndMoveCostAreMeasured(t *testing.T) {
	x := named("one-of-three", 2*time.Minute)
	if s := mustRun(t, NoBalancer(), x); math.Abs(s.Overload-2) > 1e-9 || s.Topics != 0 {
		t.Errorf("a broker at 90%% for two minutes: %+v", s)
	}
	x.Config.Cost.MoveCPUPerTopic = 20 * time.Second
	s := mustRun(t, Ballast(connect.Given(map[string]string{"ballastMaxBundlesPerCycle": "1"}, "test")), x)
	if s.Moves < 5 || s.Cycles != s.Moves || s.Peak < 1 || math.Abs(s.TopicsPerDay-720*s.Topics) > 1e-6 {
		t.Errorf("one expensive move per cycle: %+v", s)
	}
}

func TestImbalanceThatASplitCouldFixCounts(t *testing.T) {
	x := named("four-bundles", 0)
	x.Settle = 10 * time.Second
	splittable := mustRun(t, NoBalancer(), x).End
	x.Config.Settings.LoadBalancerAutoBundleSplitEnabled = false
	if whole := mustRun(t, NoBalancer(), x).End; splittable < 1.5 || whole > 1.001 {
		t.Errorf("the imbalance is %.2f with splits and %.2f without", splittable, whole)
	}
}

// Most bundles are in cooldown when the true demand of a saturated broker shows, so swaps have a blocked half.
func TestCooldownNeverLeavesHalfASwap(t *testing.T) {
	x := town{seed: 2, sizes: alike(3), bundles: 32, load: 0.6, skew: 0.6, owner: first(1),
		length: 12 * time.Minute}.scenario()
	r, err := drive.Shipped{}.Run(t.Context(), x)
	if err != nil {
		t.Fatal(err)
	}
	const settled = 18 // samples: three minutes
	for _, s := range r.Samples[settled:] {
		if before := r.Samples[settled].Over; s.Over > before+0.01 {
			t.Fatalf("steady traffic, but the imbalance rose from %.2f to %.2f at %s", before, s.Over, r.Time(s.At))
		}
	}
}

// Backlog reads start at minutes 15 and 35. Without a checkpoint, plan and the next leader would take them for lasting
// skew.
func TestToleratedSkewIsCheckpointed(t *testing.T) {
	stored, previous := 0, ""
	_, err := drive.Shipped{Ended: func(cy *engine.Cycle) {
		if code := cy.Plan.Outcome.Code; code != "EVEN" && code == previous && !cy.Unchanged {
			stored++
		}
		previous = cy.Plan.Outcome.Code
	}}.Run(t.Context(), named("catch-up", 45*time.Minute))
	if err != nil || stored < 1 || stored > 8 {
		t.Errorf("%d records while the outcome stayed the same, want one per change of the skew: %v", stored, err)
	}
}

func TestShippedBallastReactsInTime(t *testing.T) {
	for _, c := range []struct {
		name, scenario        string
		minutes               time.Duration
		overload, end, topics float64 // at most
	}{
		{"a broker with false statistics receives nothing", "nonsense", 25, 0, 1.1, 110},
		{"an overloaded broker's split does not wait", "four-bundles", 12, 0.5, 1.1, 40},
		{"a reshuffle does not hide the next overload", "case-A7", 25, 0.5, 1.1, 90},
		{"a step in traffic is planned at its new level", "hot-topic", 26, 0, 1.06, 85},
		{"near capacity a restarted broker is refilled at once", "plain-restart", 16, 0, 1.05, 55},
		{"a rolling restart is rebalanced once", "case-A24", 26, 0.1, 1.05, 80},
	} {
		s := mustRun(t, Ballast(), named(c.scenario, c.minutes*time.Minute))
		if s.Overload > c.overload || s.End > c.end || s.Topics > c.topics {
			t.Errorf("%+v: got %.2f min of overload, imbalance %.3f, %v topics", c, s.Overload, s.End, s.Topics)
		}
	}
}

// Broker totals lag behind splits, and with seed 4 Pulsar splits a bundle too. Neither may undo the progress.
func TestUnmeasuredPartsCauseNoWrongMoves(t *testing.T) {
	for seed := range uint64(8) {
		x := town{seed: seed, sizes: alike(6), bundles: 4, load: 0.4, skew: 0.6, shape: flicker, change: manyTopics,
			length: 4 * time.Minute}.scenario()
		r, err := drive.Shipped{}.Run(t.Context(), x)
		if err != nil {
			t.Fatal(err)
		}
		best := math.Inf(1)
		for _, s := range r.Samples {
			if best = min(best, s.Over); s.Over > 1.12*best {
				t.Errorf("seed %d: the imbalance rose from %.2f to %.2f at %s", seed, best, s.Over, r.Time(s.At))
				break
			}
		}
	}
}
