package replay

import (
	"errors"
	"math"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/internal/sim/drive"
	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/modular"
)

// outcome is seconds of overload and topics moved.
type outcome struct{ overload, topics float64 }

func outcomeOf(r Result) outcome {
	return outcome{60 * r.MomentaryOverloadMinutes, float64(r.TopicsMoved)}
}

// within reports whether a prediction is within 25%, or within the resolution of a replay.
func (o outcome) within(truth outcome, topicsInBundle float64) bool {
	return math.Abs(o.overload-truth.overload) <= max(0.25*truth.overload, 2*fineStep.Seconds()) &&
		math.Abs(o.topics-truth.topics) <= max(0.25*truth.topics, topicsInBundle)
}

// threeBrokers has 33 bundles of two topics, and brokers at 45% of their CPU. change alters it.
func threeBrokers(seed uint64, change func(*scenario.Scenario)) scenario.Scenario {
	x := scenario.Scenario{Settle: 5 * time.Minute, Duration: 10 * time.Minute, Every: time.Second,
		Config: simulate.Config{Seed: seed, System: -1, Brokers: simulate.Brokers(3, simulate.Broker{Cores: 1}),
			Namespaces: []simulate.Namespace{{Name: "tenant/ns"}}}}
	for i := range 33 {
		x.Config.Namespaces[0].Bundles = append(x.Config.Namespaces[0].Bundles, simulate.Bundle{NumTopics: 2,
			Owner: simulate.BrokerID(1 + i%3), Traffic: simulate.Messages(204.5, 1000)})
	}
	change(&x)
	return x
}

func unbatched(x *scenario.Scenario) {
	for i := 0; i < 33; i += 3 {
		x.Config.Namespaces[0].Bundles[i].Traffic.CPU = 4.6
	}
}

func costlyBundle(x *scenario.Scenario) { x.Config.Namespaces[0].Bundles[9].Traffic.CPU = 48 }

func busyHost(x *scenario.Scenario) { x.Config.Brokers[0].Background.CPU = 50 }

// surges takes each broker in turn to 108% of its NIC, at different moments of the minute.
func surges(length time.Duration) func(*scenario.Scenario) {
	return func(x *scenario.Scenario) {
		x.Duration = 14 * time.Minute
		for i := range x.Config.Brokers {
			x.Config.Brokers[i].Cores, x.Config.Brokers[i].NICKbit = 4, 80_000
			var owned []string
			scale := func(c *simulate.Cluster, by float64) (err error) {
				for _, name := range owned {
					err = errors.Join(err, c.Scale(name, by))
				}
				return err
			}
			factor, at := 0.0, 90*time.Second+time.Duration(i)*260*time.Second
			x.Changes = append(x.Changes, scenario.Change{After: at, Do: func(c *simulate.Cluster) error {
				for _, b := range c.Snapshot().Bundles {
					if b.Owner == x.Config.Brokers[i].ID {
						owned = append(owned, b.Name)
					}
				}
				factor = 1.08 / c.Sample(simulate.Usage).Loads[i]
				return scale(c, factor)
			}}, scenario.Change{After: at + length, Do: func(c *simulate.Cluster) error { return scale(c, 1/factor) }})
		}
	}
}

// recordScenario runs Ballast on a simulated cluster, and returns the recording and what really happened.
func recordScenario(t *testing.T, x scenario.Scenario, kind simulate.Kind) (string, outcome) {
	dir := t.TempDir()
	start := recording.Start{Program: "test", Cluster: "test", PulsarVersion: "4.2.4", LoadManager: extensible.Class}
	if kind == simulate.Modular {
		start.LoadManager = modular.Class
	}
	w, err := recording.NewWriter(recording.Options{Dir: dir, Start: start})
	check(t, err)
	run, err := drive.Shipped{Kind: kind, Stepped: (&Recorder{Writer: w}).Stepped}.Run(t.Context(), x)
	check(t, errors.Join(err, w.Close()))
	var truth outcome
	for _, s := range run.Samples {
		if s.Peak > scoreboard.Overloaded {
			truth.overload++
		}
	}
	for _, m := range run.Cluster.Moves() {
		truth.topics += float64(m.Topics)
	}
	return dir, truth
}

func expectPrediction(t *testing.T, dir string, truth outcome, o Options) {
	t.Helper()
	c := compare(t, dir, o)
	t.Logf("recorded %+.0f, simulated %+.0f, happened %+.0f", outcomeOf(c.Recorded), outcomeOf(c.Simulated), truth)
	if !outcomeOf(c.Recorded).within(truth, 0) || !outcomeOf(c.Simulated).within(truth, 2) {
		t.Error("the replay is more than 25% off")
	}
}

func TestReplayFindsWhatCostsCPU(t *testing.T) {
	for name, change := range map[string]func(*scenario.Scenario){"unbatched": unbatched, "costly bundle": costlyBundle,
		"busy host": busyHost} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, truth := recordScenario(t, threeBrokers(1, change), simulate.Modular)
			expectPrediction(t, dir, truth, Options{})
		})
	}
}

// Each surge lasts less than a statistics period. Only the traffic samples show how high it was.
func TestSamplesShowShortSurges(t *testing.T) {
	t.Parallel()
	x := threeBrokers(1, surges(50*time.Second))
	x.Duration, x.Changes = 4*time.Minute, x.Changes[:2]
	dir, truth := recordScenario(t, x, simulate.Extensible)
	if expectPrediction(t, dir, truth, Options{}); truth.overload <= 2*fineStep.Seconds() || truth.topics == 0 {
		t.Errorf("only %+v happened, which tests nothing", truth)
	}
}

// This is TestSurgesAreRelieved on Pulsar 4.2.4, which measured the truth from the traffic sent. It aims each surge at
// the bundles that a broker really owns, so later surges miss a simulated broker that chose other bundles to shed.
func TestReplayPredictsRealSurges(t *testing.T) {
	afterThird := time.Date(2026, 12, 26, 13, 1, 15, 0, time.UTC)
	expectPrediction(t, "testdata/surges-extensible", outcome{27 + 23 + 21, 3 * 8}, Options{until: afterThird.UnixMilli()})
}

// This is the import of TestImportedReportPredictsBallast/CPU on Pulsar 4.2.4, under Pulsar's shedder. The brokers then
// reported 56 s of overload for the same surge under Ballast, which moved 12 topics. Nothing else ran on their CPUs.
func TestImportCoversARealCPUSurge(t *testing.T) {
	c := compare(t, "testdata/imported-cpu-surge", Options{})
	for actual, r := range map[float64]Range{56.0 / 60: c.Expected.OverloadMinutes, 12: c.Expected.TopicsMoved} {
		if actual < r.Low || actual > r.High {
			t.Errorf("the range for %.1f is %v", actual, r)
		}
	}
	if c.OverloadByRemedy[Moves] != c.Recorded.OverloadMinutes {
		t.Errorf("moves ended the overload, but the remedies are %v", c.OverloadByRemedy)
	}
}
