package opstext_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/hindsight"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/ops/whatif"
	"github.com/ballast-lb/ballast/internal/ui/opstext"
)

func TestWhatifVerdictOnThreeBrokersAt90Percent(t *testing.T) {
	last := []string{loadtest.ID(2)}
	for want, tc := range map[string]struct {
		whatif.Scenario
		silent bool
	}{
		"It does not fit":                        {},
		"It fits only after rebalancing, at 45%": {Scenario: whatif.Scenario{Add: 3}},
		"tolerates the loss of one more broker":  {Scenario: whatif.Scenario{Add: 3}},
		"or at 6.3x when":                        {Scenario: whatif.Scenario{Traffic: 0.1, Drained: last}},
		"18 drained":                             {Scenario: whatif.Scenario{Drained: last}},
		"Cannot tell whether it fits":            {whatif.Scenario{Traffic: 0.1, Lose: last}, true},
	} {
		c := loadtest.New(8, 8, 8)
		for i := range 54 {
			c.Add("t/n", i%3, 10, 4)
		}
		snap := c.Snapshot()
		if tc.silent {
			snap.Brokers[2].Load, snap.Load = nil, snap.Load[:2]
		}
		m := hindsight.New(extensible.New(nil, nil, extensible.Options{}), hindsight.DefaultRules())
		var out strings.Builder
		opstext.Whatif(&out, whatif.Of(snap.Index(), tc.Scenario, m, 0.85, 0, rand.New(rand.NewPCG(1, 1))), "")
		if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
			t.Errorf("want %q in:\n%s", want, &out)
		}
	}
}

func TestWhatifHeadlineHasTheRangeOfRandomPlacements(t *testing.T) {
	for high, want := range map[float64]string{
		0.84: "It fits: the most loaded broker would be at 74% to 84%, typically 83%",
		1.03: "It fits, but a broker can be overloaded until the cluster is rebalanced: the most loaded broker would be " +
			"at 74% to 103%, typically 83%",
	} {
		var out strings.Builder
		opstext.Whatif(&out, whatif.Projection{Then: whatif.Headroom{Highest: 0.83, Limit: 0.85},
			Placements: &whatif.Placements{Low: 0.74, High: high}, Snapshot: loadtest.New(8).Snapshot()}, "")
		if !strings.HasPrefix(out.String(), want) {
			t.Errorf("want %q in:\n%s", want, &out)
		}
	}
}

func TestWhatifGivesNoUtilizationThatLacksUnplacedBundles(t *testing.T) {
	var p whatif.Projection
	p.Nowhere = slices.Grow(p.Nowhere, 2)[:2]
	if got, want := opstext.Fits(p), "It does not fit: 2 bundles would have no broker."; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
