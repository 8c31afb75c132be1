//go:build integration

package integration

import (
	"testing"

	"github.com/ballast-lb/ballast/internal/control/engine"
)

func TestPlaceUnownedBundles(t *testing.T) {
	c := pool.Get(t, evenExtensible())
	ns := c.CreateNamespace(t, 9)
	var planned, executed, again engine.Cycle
	if code := into(t, c, &planned, "place", ns); code != 2 {
		t.Fatalf("dry run: exit code %d, %+v", code, planned.Plan)
	}
	if code := into(t, c, &executed, "place", ns, "--execute"); code != 0 || len(executed.Outcomes) < 8 {
		t.Fatalf("exit code %d, %+v", code, executed.Outcomes)
	}
	for _, x := range executed.Outcomes {
		// The brokers themselves look up the bundle of the namespace's policy topic.
		if x.Owner != x.Decision.Destination && x.Result != engine.Skipped {
			t.Errorf("%+v", x)
		}
	}
	if code := into(t, c, &again, "place", ns); code != 0 || again.Plan.Outcome.Code != "PLACE_NOTHING" {
		t.Errorf("afterwards: exit code %d, %+v", code, again.Plan)
	}
}
