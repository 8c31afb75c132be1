package guard_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

func TestABacklogMovesOnlyWhereItIsSoonGone(t *testing.T) {
	for name, c := range map[string]struct {
		megabytes float64 // of backlog; the link carries 100 a second
		reason    string
		stays     bool
	}{"small": {1000, "", false}, "large": {5000, "", true}, "an operator's move": {5000, plan.Admin, false}} {
		cluster := loadtest.New(80, 80).Add("t/a", 0, 20, 1).Add("t/b", 0, 40, 1).Add("t/c", 1, 20, 1)
		cluster.NIC = []float64{8e5, 8e5}
		snap := loadmodel.Reconciled(cluster.Snapshot())
		bundle, source := snap.Bundles[0].Name, snap.History.Brokers[loadtest.ID(0)]
		source.CatchUp.Until = snap.Now
		snap.History.Brokers[loadtest.ID(0)] = source
		snap.History.Surges = map[string]loadstate.Surge{
			bundle: {Traffic: [3]float64{1e7, 1e7, 2e4}, AtLeast: true, Backlog: 1e6 * c.megabytes}}
		refused := guard.Check(snap, []plan.Decision{{Action: plan.Transfer, Bundle: bundle, Source: loadtest.ID(0),
			Destination: loadtest.ID(1), PulsarReason: c.reason}}, nil, guard.State{}, guard.Limits{}).Refused
		if (len(refused) == 1 && refused[0].AboutBundle()) != c.stays {
			t.Errorf("%s: %+v", name, refused)
		}
	}
}
