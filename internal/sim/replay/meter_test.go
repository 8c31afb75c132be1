package replay

import (
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
)

// These brokers ran Pulsar 4.2.4 on a quarter of a core each. Their traffic was constant while their host slowed down.
func TestRecordedOverloadIsWhatRealBrokersReported(t *testing.T) {
	c := compare(t, "testdata/cpu-extensible", Options{})
	if was := c.Recorded; math.Round(60*was.OverloadMinutes) != 183 || math.Round(100*was.PeakUtilization) != 94 {
		t.Errorf("recorded %v minutes at %v, want 3m3s at 94%%", was.OverloadMinutes, was.PeakUtilization)
	}
	if b := c.BusiestBrokers; len(b) != 3 || b[1].Broker != "10.61.0.1:18081" || b[1].Resource != "cpu" ||
		b[1].PeakUtilization != c.Recorded.PeakUtilization || math.Round(60*b[1].OverloadMinutes) != 116 {
		t.Errorf("busiest brokers = %+v", b)
	}
	if r := c.Expected.OverloadMinutes; r.Low > 3.05 || r.High < 3.05 {
		t.Errorf("Ballast was running, but the expected overload is %v", r)
	}
}

func TestIdleCPUIsNotPricedAsTraffic(t *testing.T) {
	c := compare(t, synthesize(t, 5*time.Minute, func(at time.Duration) *recording.Sample {
		s := sampleOf(at, 3, []recording.Bundle{bundle(0, 0, 3600), bundle(1, 0, 3600), bundle(2, 1, 1500),
			bundle(3, 2, 1500)})
		for i := range s.Brokers {
			s.Brokers[i].CPU.Usage += 24
		}
		return s
	}), Options{})
	near(t, "recorded peak", c.Recorded.PeakUtilization, 0.84)
	near(t, "simulated peak", c.Simulated.PeakUtilization, 0.84)
	near(t, "final utilization", final(c.Simulated).Utilization, 0.48)
	if c.Recorded.OverloadMinutes > 0 || c.Expected.OverloadMinutes != (Range{}) {
		t.Errorf("%v minutes recorded, %v expected", c.Recorded.OverloadMinutes, c.Expected.OverloadMinutes)
	}
}

func TestNoSavingIsClaimedForLoadThatTrafficDoesNotExplain(t *testing.T) {
	dir := synthesize(t, 12*time.Minute, func(at time.Duration) *recording.Sample {
		s := sampleOf(at, 3, spread(3))
		if at > 4*time.Minute {
			s.Brokers[1].CPU.Usage += 120
		}
		return s
	})
	kept := compare(t, dir, Options{Strategy: scoreboard.NoBalancer()})
	near(t, "overload with the recorded owners", kept.Simulated.OverloadMinutes, 8)
	near(t, "the least that is expected with them", kept.Expected.OverloadMinutes.Low, 8)
	c := compare(t, dir, Options{})
	near(t, "unexplained utilization", c.Episodes[0].Unexplained, 0.6)
	if !c.Unexplained() || c.Expected.OverloadMinutes.High < c.Recorded.OverloadMinutes-1e-6 {
		t.Errorf("%v minutes unexplained, %v expected", c.UnexplainedMinutes, c.Expected.OverloadMinutes)
	}
}

func TestCPUThatIsAlwaysTooHighIsPointedOut(t *testing.T) {
	c := compare(t, synthesize(t, 8*time.Minute, func(at time.Duration) *recording.Sample {
		s := sampleOf(at, 3, spread(3))
		s.Brokers[1].CPU.Usage += 120
		return s
	}), Options{Strategy: scoreboard.NoBalancer()})
	if len(c.Episodes) != 1 || c.Episodes[0].Unexplained < 0.3 {
		t.Errorf("episodes = %+v", c.Episodes)
	}
}

func TestIsolationPoolThatIsFullNeedsMoreBrokers(t *testing.T) {
	c := compare(t, synthesize(t, 2*time.Minute, func(at time.Duration) *recording.Sample {
		s := hotStart(at)
		s.Policies.Isolation = []recording.Isolation{{Name: "p", Namespaces: []string{"tenant/.*"},
			Primary: []string{"broker-100"}}}
		return s
	}), Options{})
	if len(c.Episodes) != 1 || c.Episodes[0].Remedy != Brokers || c.Episodes[0].BrokersToAdd != 1 {
		t.Errorf("episodes = %+v", c.Episodes)
	}
}

// The pairs are the real and predicted seconds of overload and topics moved in surges on real brokers.
func TestRangesCoverTheMeasuredErrors(t *testing.T) {
	for _, x := range [][2]outcome{{{136, 48}, {130, 50}}, {{113, 48}, {130, 40}}, {{177, 78}, {245, 42}},
		{{144, 46}, {105, 30}}, {{127, 56}, {105, 30}}, {{203, 92}, {220, 52}}, {{105, 33}, {85, 30}},
		{{0, 8}, {64, 8}}} {
		e := expect(&Comparison{To: time.Time{}.Add(time.Hour),
			Simulated: Result{OverloadMinutes: x[1].overload / 60, TopicsMoved: int(x[1].topics)}}, 0, 0)
		for value, r := range map[float64]Range{x[0].overload / 60: e.OverloadMinutes, x[0].topics: e.TopicsMoved} {
			if value < r.Low || value > r.High || r.High > max(2*r.Low, r.Low+1)+1e-9 {
				t.Errorf("%v: the range for %v is %v", x, value, r)
			}
		}
	}
}

func TestDamagedListOfTopicsIsAGap(t *testing.T) {
	dir := synthesize(t, time.Minute, hotStart)
	for _, text := range []string{"{", `{"at":1,"bundle":"b","topic":"t","share":7}`} {
		check(t, os.WriteFile(filepath.Join(dir, "largest-topics.jsonl"), []byte(text), 0o600))
		if c := compare(t, dir, Options{}); len(c.Gaps) != 1 || c.Gaps[0].File != "largest-topics.jsonl" {
			t.Errorf("%s: gaps = %v", text, c.Gaps)
		}
	}
}
