package hindsight_test

import (
	"slices"
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/topics/event"
)

// Pulsar 5 creates dozens of bundles that nobody has looked up.
func TestUnusedBundlesAreNotListedAsMoving(t *testing.T) {
	c := loaded([]float64{10, 10, 10}, []float64{10})
	c.Bundles[0].State, c.Bundles[0].Owner, c.Bundles[1].State = event.Init, "", event.Releasing
	var trace plan.Trace
	manager().Shed(c.Snapshot(), nil, nil, &trace)
	moving := slices.DeleteFunc(trace.Entries, func(x plan.LeftOut) bool { return x.Why.Code != "ON_ITS_WAY" })
	if len(moving) != 1 || moving[0].Bundle != c.Bundles[1].Name {
		t.Errorf("these are on their way: %v, want only %s", moving, c.Bundles[1].Name)
	}
}
