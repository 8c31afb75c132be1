package logtext

import (
	"errors"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
)

func TestUnmovedBundleHasItsOwnerAndAReason(t *testing.T) {
	records := []engine.Record{
		{Cycle: 1, Frozen: []plan.Reason{{Code: "STALE", Text: "no data"}}},
		{Cycle: 2, Plan: &plan.Plan{Outcome: plan.Reason{Code: "BALANCED", Text: "all is even"}}},
		{Cycle: 2},
	}
	none, excluded := settings.Defaults(), settings.Defaults()
	excluded.LoadBalancerSheddingExcludedNamespaces = []string{"t/n"}
	const bundle = "t/n/0x00000000_0xffffffff"
	for want, lines := range map[string][]string{
		"on b1.\nNo plan has chosen it. The latest cycle, 2": Unmoved(records, "x", "b1", nil, none),
		"concluded: all is even (BALANCED)":                  Unmoved(records, "x", "b1", nil, none),
		"concluded: no data (STALE)":                         Unmoved(records[:1], "x", "b1", nil, none),
		"x has no owner.":                                    Unmoved(records, "x", "", nil, none),
		"cannot be read: 503\nNo plan":                       Unmoved(records, "x", "", errors.New("503"), none),
		"never moved for balance":                            Unmoved(records, bundle, "b1", nil, excluded),
	} {
		if got := strings.Join(lines, "\n"); !strings.Contains(got, want) {
			t.Errorf("%q is missing:\n%s", want, got)
		}
	}
}
