package guard_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

func TestOnlyOrdersMoveABundleWithAStuckTopic(t *testing.T) {
	snap := loadtest.New(8, 8).Add("t/a", 0, 10, 1).Add("t/b", 0, 10, 1).Snapshot()
	snap.Brokers[0].Sweep = &loadstate.Sweep{Stuck: []loadstate.StuckTopic{{Topic: "t", Bundle: snap.Bundles[0].Name}}}
	check := func(bundle int, reason string) []guard.Refusal {
		return guard.Check(snap, []plan.Decision{{Action: plan.Transfer, Bundle: snap.Bundles[bundle].Name,
			Source: loadtest.ID(0), Destination: loadtest.ID(1), PulsarReason: reason}}, nil, guard.State{},
			guard.Limits{}).Refused
	}
	if got := check(0, ""); len(got) != 1 || got[0].Why.Code != stuck.Stuck.ID || !got[0].AboutBundle() {
		t.Errorf("a move for balance: %+v", got)
	}
	if got := append(check(0, plan.Admin), check(1, "")...); len(got) > 0 {
		t.Errorf("an operator's move, and one of another bundle: %+v", got)
	}
}
