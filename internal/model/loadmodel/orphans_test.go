package loadmodel_test

import (
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// A survivor's full link is first a backlog, then an overload, and a limit only once its statistics list the orphans.
func TestOrphansBacklogMovesNothingAndEarnsNoLimit(t *testing.T) {
	for _, c := range []struct {
		seconds int
		state   loadstate.EpisodeState
		tested  bool
	}{{10, loadstate.EpisodeReceiving, false}, {60, loadstate.EpisodeShedding, false}, {180, loadstate.EpisodeShedding,
		true}} {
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
			snap := r.waits(0, 2000, map[int]float64{0: 10, 1: 10, 4: 10})
			if e := snap.History.Brokers[snap.Brokers[0].ID].Delay.Episode; e.State != c.state || e.Tested != c.tested {
				t.Errorf("%+v, owner known %v: the episode is %+v", c, ownerKnown, e)
			}
			if l := loadmodel.Of(r.run(5)).ObservedLimit(0); (l.Value > 0) != c.tested {
				t.Errorf("%+v, owner known %v: after the wait, the limit is %+v", c, ownerKnown, l)
			}
		}
	}
}

func TestRepeatedLossesDoNotPostponeARelief(t *testing.T) {
	r := newNICRig(50)
	owner := r.Bundles[4].Owner
	for seconds := 0; seconds < 120; seconds += 5 {
		if r.Bundles[4].Owner = owner; seconds%20 == 0 {
			r.Bundles[4].Owner = ""
		}
		r.Now += 5000
		snap := r.Snapshot()
		snap.Brokers[2].Stale = cluster.StaleNoAnswer.Because(plan.S("broker", owner))
		snap.Brokers[0].Delay = fullLink(r.Now-int64(1000*seconds), 2000)
		r.tracker.Observe(snap)
		if h := snap.History.Brokers[snap.Brokers[0].ID].Delay; (h.Relief == loadstate.ReliefDue) != (seconds >= 30) {
			t.Fatalf("after %ds, the relief is %q", seconds, h.Relief)
		}
	}
}

// A new leader may lack the statistics of a lost broker's bundles, or never have seen that broker at all.
func TestALossIsNotedAcrossAFailover(t *testing.T) {
	const lost = 2
	for name, observeFirst := range map[string]bool{"unknown bundles": true, "gone before the election": false} {
		r := newNICRig(50)
		var successor loadmodel.Tracker
		successor.Adopt(r.run(5).History)
		id := r.Snapshot().Brokers[lost].ID
		if observeFirst {
			snap := r.Snapshot()
			snap.Brokers[lost].Load = nil
			for _, i := range snap.Brokers[lost].Bundles {
				snap.Bundles[i].Known, snap.Bundles[i].Stats = false, event.NamespaceBundleStats{}
			}
			if successor.Observe(snap); snap.History.OrphanedAt != 0 {
				t.Errorf("%s: a loss is noted while every broker is there", name)
			}
		}
		r.Now += 5000
		snap := r.Snapshot()
		for _, i := range snap.Brokers[lost].Bundles {
			snap.Bundles[i].Owner = snap.Brokers[0].ID
		}
		snap.Brokers = slices.DeleteFunc(snap.Brokers, func(b balance.Broker) bool { return b.ID == id })
		if successor.Observe(snap.Index()); snap.History.OrphanedAt != r.Now {
			t.Errorf("%s: OrphanedAt is %d, want %d", name, snap.History.OrphanedAt, r.Now)
		}
	}
}
