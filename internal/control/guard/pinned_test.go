package guard_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/splitplan"
	"github.com/ballast-lb/ballast/topics/event"
)

func TestPinnedNamespacesAreNotUnloadedAutomatically(t *testing.T) {
	const bundle, code = "t/orders/0x00000000_0xffffffff", "PINNED_TRANSACTIONS"
	snap := (&balance.Snapshot{Pinned: map[string]plan.Reason{"t/orders": {Code: code}},
		Brokers: []balance.Broker{{ID: "a:1", Load: &event.BrokerLoadData{}}, {ID: "b:1", Load: &event.BrokerLoadData{}}},
		Bundles: []balance.Bundle{{Name: bundle, Namespace: "t/orders", Owner: "a:1"}}}).Index()
	for name, tc := range map[string]struct {
		d       plan.Decision
		blocked bool
	}{
		"move":             {plan.Decision{Action: plan.Transfer, Destination: "b:1"}, true},
		"unloading split":  {plan.Decision{Action: plan.Split, UnloadAfter: true}, true},
		"split for a move": {plan.Decision{Action: plan.Split, Why: splitplan.ForBalance.Because()}, true},
		"plain split":      {plan.Decision{Action: plan.Split}, false},
		"manual move":      {plan.Decision{Action: plan.Transfer, Destination: "b:1", PulsarReason: plan.Admin}, false},
	} {
		tc.d.Bundle, tc.d.Source = bundle, "a:1"
		v := guard.Check(snap, []plan.Decision{tc.d}, nil, guard.State{}, guard.Limits{})
		if tc.blocked && (len(v.Refused) != 1 || v.Refused[0].Why.Code != code || !v.Refused[0].AboutBundle()) ||
			!tc.blocked && len(v.Run) != 1 {
			t.Errorf("%s: %+v", name, v)
		}
	}
}
