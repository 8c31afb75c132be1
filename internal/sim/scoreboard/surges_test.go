package scoreboard

import "testing"

func TestSurgesMoveFewTopics(t *testing.T) {
	const seeds = 3
	for interval, most := range map[int64]struct{ topics, seconds float64 }{10: {8, 30}, 60: {8, 40}} {
		var mean Score
		for seed := range uint64(seeds) {
			x := Scenario{make: surges}.build(seed + 1)
			x.Config.Settings.StatsUpdateFrequencyInSecs = interval
			mean.add(mustRun(t, Ballast(), x), 1.0/seeds/surgeCount)
		}
		t.Logf("%ds statistics: %.1f topics and %.0fs of overload per surge", interval, mean.Topics, 60*mean.Overload)
		if mean.Topics > most.topics || 60*mean.Overload > most.seconds {
			t.Errorf("%ds statistics: want at most %+v", interval, most)
		}
	}
}
