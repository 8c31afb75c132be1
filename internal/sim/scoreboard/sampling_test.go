package scoreboard

import (
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/sim/drive"
	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

func TestSamplingRelievesSurgesSooner(t *testing.T) {
	perSurge := func(kind simulate.Kind, layers ...settings.Layer) float64 {
		run, err := drive.Shipped{Kind: kind, Layers: layers}.Run(t.Context(), surges(1))
		if err != nil {
			t.Fatal(err)
		}
		var s Score
		s.integrate(run.Samples)
		return 60 * s.Overload / surgeCount
	}
	for _, kind := range []simulate.Kind{simulate.Extensible, simulate.Modular} {
		off := settings.Layer{Origin: settings.OriginFlag, Entries: []settings.Entry{{Key: "ballastSurgeSampling",
			Text: "false"}}}
		if with, without := perSurge(kind), perSurge(kind, off); with > 30 || without < 50 {
			t.Errorf("%v: a surge overloads a broker for %.0fs, and for %.0fs without sampling", kind, with, without)
		}
	}
}

// Five bundles of one or two topics surge, and their bytes cost no CPU, so that only their counters can show it.
func TestSurgesOfQuietTopicsAreRelieved(t *testing.T) {
	for _, kind := range []simulate.Kind{simulate.Extensible, simulate.Modular} {
		s := surgesOf(1, func(owned []string) []string { return owned[:5] })
		s.Config.Cost.CPUPerMB, s.Config.Cost.CPUPerMsg = 0, 0
		run, err := drive.Shipped{Kind: kind}.Run(t.Context(), s)
		if err != nil {
			t.Fatal(err)
		}
		var score Score
		score.integrate(run.Samples)
		seconds := 60 * score.Overload / surgeCount
		if t.Logf("%v: %.0fs of overload per surge", kind, seconds); seconds > 45 {
			t.Errorf("%v: want at most 45s", kind)
		}
	}
}

// The first broker's producers send for 10s of every 31s, which takes it to 93%. They begin after Ballast's first
// minute, in which short statistics count as they stand.
func TestBurstsAreNotChased(t *testing.T) {
	for interval, most := range map[int64]int{60: 0, 15: 5, 10: 5} { // over 20 if each reading counted as it stands
		s := town{seed: 1, sizes: alike(3), bundles: 30, load: 0.3, length: 30 * time.Minute,
			change: func(bundles []simulate.Bundle, total float64) {
				for i := range bundles {
					bundles[i] = simulate.Bundle{Owner: simulate.BrokerID(i % 3), NumTopics: 2, Traffic: carrying(total / 30)}
					if i%3 == 0 {
						bundles[i].Shape = burstsAfter(settle + 2*time.Minute)
					}
				}
			}}.scenario()
		s.Config.Settings.StatsUpdateFrequencyInSecs, s.Config.Grid = interval, time.Second
		if moves := movesOf(t, s); moves > most {
			t.Errorf("with statistics every %ds, %d bundles moved", interval, moves)
		}
	}
}

type burstsAfter time.Duration

func (b burstsAfter) Factor(elapsed time.Duration) float64 {
	if elapsed < time.Duration(b) {
		return 1
	}
	return simulate.Square{Period: 31 * time.Second, Duty: 10.0 / 31, High: 3.1}.Factor(elapsed)
}

func movesOf(t *testing.T, s scenario.Scenario) int {
	run, err := drive.Shipped{}.Run(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	return len(run.Cluster.Moves())
}
