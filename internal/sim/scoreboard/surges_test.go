package scoreboard

import (
	"errors"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/scenario"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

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

// A namespace on one of four brokers grows eightfold in five minutes, which takes that broker from 40% to about 140%.
func TestARampIsMetBeforeItOverloads(t *testing.T) {
	s := town{seed: 1, sizes: alike(4), bundles: 44, load: 0.4, length: 15 * time.Minute,
		samples: 2 * time.Second}.scenario()
	var growing []string
	for step := range 30 {
		factor := (1 + 7*float64(step+1)/30) / (1 + 7*float64(step)/30)
		s.Changes = append(s.Changes, scenario.Change{After: 5*time.Minute + time.Duration(step)*10*time.Second,
			What: "growth", Do: func(c *simulate.Cluster) (err error) {
				if growing == nil {
					for _, b := range c.Snapshot().Bundles {
						if b.Owner == simulate.BrokerID(0) && b.Namespace == s.Config.Namespaces[0].Name && len(growing) < 4 {
							growing = append(growing, b.Name)
						}
					}
				}
				for _, name := range growing {
					err = errors.Join(err, c.Scale(name, factor))
				}
				return err
			}})
	}
	if score := mustRun(t, Ballast(), s); score.Overload > 0 || score.Topics == 0 {
		t.Errorf("%.0fs of overload, %.0f topics moved", 60*score.Overload, score.Topics)
	}
}
