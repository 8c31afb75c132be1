package loadmodel_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance/load"
)

// A survivor's full link is first a backlog, then an overload, and a limit only once its statistics list the orphans.
func TestOrphansBacklogMovesNothingAndEarnsNoLimit(t *testing.T) {
	for _, c := range []struct {
		seconds int
		state   load.EpisodeState
		tested  bool
	}{{10, load.EpisodeReceiving, false}, {60, load.EpisodeShedding, false}, {180, load.EpisodeShedding, true}} {
		for _, ownerKnown := range []bool{false, true} {
			r := newNICRig(50)
			r.Now += 5000
			crashed := r.Snapshot()
			crashed.Bundles[4].Owner = "lost:8080"
			r.tracker.Observe(crashed.Index())
			if r.Bundles[4].Owner = ""; ownerKnown {
				r.Bundles[4].Owner = r.Bundles[0].Owner
			}
			r.run(c.seconds)
			snap := r.waits(0, 2000, map[int]float64{0: 10, 1: 10})
			if e := snap.History.Brokers[snap.Brokers[0].ID].Delay.Episode; e.State != c.state || e.Tested != c.tested {
				t.Errorf("%+v, owner known %v: the episode is %+v", c, ownerKnown, e)
			}
		}
	}
}
