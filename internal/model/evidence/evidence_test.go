package evidence_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/evidence"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// began is the Unix ms of second 0.
const began = 1_800_000_000_000

var calm = balance.Delay{Probe: 2}

func waitingSince(second int64) balance.Delay {
	return balance.Delay{Probe: 2, State: balance.DelayWaiting, Since: began + 1000*second, Wait: 4000,
		Cause: loadstate.CauseStorage, Shared: true}
}

// observe follows three brokers for ten minutes, and returns the first one's delay at every fifth second.
func observe(delayAt func(second int64) balance.Delay) map[int64]balance.Delay {
	var tracker loadmodel.Tracker
	var w evidence.Watch
	seen := map[int64]balance.Delay{}
	for second := int64(0); second <= 600; second += 5 {
		snap := loadtest.New(8, 8, 8).Add("t/a", 0, 10, 1).Add("t/a", 1, 10, 1).Snapshot()
		snap.Now = began + 1000*second
		snap.Brokers[0].Delay, snap.Brokers[1].Delay, snap.Brokers[2].Delay = delayAt(second), calm, calm
		tracker.Observe(snap)
		w.Observe(snap, nil)
		seen[second] = snap.Brokers[0].Delay
	}
	return seen
}

func TestAWaitIsDoubtedForThreeTimesItsDurationAndAtMostTwoMinutes(t *testing.T) {
	for lasts, doubted := range map[int64]int64{10: 30, 30: 90, 300: 120} {
		seen := observe(func(second int64) balance.Delay {
			if second > 0 && second <= lasts {
				return waitingSince(0)
			}
			return calm
		})
		for second, d := range seen {
			if want := second > lasts && second < lasts+doubted; (d.Doubt == loadstate.DoubtWaited) != want {
				t.Errorf("%ds after a wait of %ds: doubt %q", second-lasts, lasts, d.Doubt)
			}
		}
	}
}

func TestDoubtsEndOnABurstyCluster(t *testing.T) {
	seen := observe(func(second int64) balance.Delay {
		if second%45 <= 15 {
			return waitingSince(second - second%45)
		}
		return calm
	})
	for second, d := range seen {
		if want := !d.Confirmed() && second < 120; (d.Doubt != "") != want {
			t.Errorf("at %ds: doubt %q", second, d.Doubt)
		}
	}
}

func TestWhichSignsAreDoubts(t *testing.T) {
	suspected := func(cause loadstate.Cause, stall float64) balance.Delay {
		return balance.Delay{Probe: 90, State: balance.DelaySuspected, Since: began, Cause: cause, Stall: stall}
	}
	for name, c := range map[string]struct {
		delay balance.Delay
		want  loadstate.Doubt
	}{
		"no sign":               {calm, ""},
		"no probe":              {balance.Delay{}, loadstate.DoubtUnchecked},
		"a slow probe alone":    {suspected(loadstate.CauseNone, 0), ""},
		"an application's wait": {suspected(loadstate.CauseApplication, 0), ""},
		"a full link":           {suspected(loadstate.CauseLink, 0), loadstate.DoubtSuspected},
		"late threads":          {suspected(loadstate.CauseNone, 100), loadstate.DoubtSuspected},
	} {
		seen := observe(func(int64) balance.Delay { return c.delay })
		if got := seen[115].Doubt; got != c.want {
			t.Errorf("%s: doubt %q, want %q", name, got, c.want)
		}
		if d := seen[120]; d.Doubt != "" || d.Unchecked != (c.delay.Probe == 0) {
			t.Errorf("%s: %+v after two minutes", name, d)
		}
	}
}

// On real brokers, the verdict was "Balanced" for the first 10s to 25s of a full CPU.
func TestOneReadingOfAFullCPUIsADoubt(t *testing.T) {
	for latest, want := range map[float64]loadstate.Doubt{24: "", 39.8: loadstate.DoubtSuspected} {
		snap := loadtest.New(0.4).Add("t/a", 0, 4, 1).Snapshot()
		b := &snap.Brokers[0]
		b.Delay, b.CPUHeard = calm, snap.Now
		b.CPU = &loadstate.CPUReadings{Windows: []loadstate.CPUWindow{{Millis: 11_000, CPU: 16}, {Millis: 5000, CPU: latest}}}
		new(loadmodel.Tracker).Observe(snap)
		new(evidence.Watch).Observe(snap, nil)
		if got := snap.Brokers[0].Delay.Doubt; got != want {
			t.Errorf("at %v%% of a core: doubt %q, want %q", latest, got, want)
		}
	}
}
