package status

import (
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/outcome"
)

func TestVerdictNamesPinnedLoad(t *testing.T) {
	for _, tc := range []struct {
		name    string
		pinned  int // of the ten equal bundles on a broker at 90%
		outcome plan.Code
		want    string
	}{
		{"they alone exceed the limit", 10, outcome.Unconfirmed, "OVERLOAD_PINNED"},
		{"no neighbor can move", 5, outcome.Overloaded, "OVERLOAD_PINNED"},
		{"neighbors can still move", 5, outcome.Unconfirmed, "OVERLOAD_NO_MOVE"},
		{"they are on another broker", 0, outcome.Overloaded, "OVERLOAD_NO_MOVE"},
	} {
		snap := snapshotOf(host{in: 90, nic: 100}, host{in: 20, nic: 100, namespace: "t/orders"})
		snap.Pinned = map[string]plan.Reason{"t/orders": {Code: "PINNED_TRANSACTIONS", Text: "t/orders uses transactions"}}
		for i := range tc.pinned {
			snap.Bundles[i].Namespace = "t/orders"
		}
		cy := &engine.Cycle{Mode: engine.Govern, Snapshot: snap, Plan: plan.Plan{Outcome: tc.outcome.Because()}}
		l := LoadOf(cy)
		l.Led = true
		var n Now
		n.Update(cy, l)
		if o := n.Overloaded[0]; o.Remedy.Code != tc.want || o.Handled ||
			strings.Contains(strings.Join(n.Why, " "), "t/orders uses transactions") != (tc.want == "OVERLOAD_PINNED") {
			t.Errorf("%s: %+v, %q", tc.name, o, n.Detail)
		}
	}
}
