package logtext_test

import (
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/ui/logtext"
)

func TestExplainShowsAttributedCPU(t *testing.T) {
	const bundle = "t/n/0x00000000_0xffffffff"
	checkpoint := func(bundles map[string]loadstate.BundleHistory) engine.Record {
		return engine.Record{Kind: engine.KindLeader, Leader: &engine.Leadership{},
			State: &engine.State{Model: &loadstate.History{Bundles: bundles}}}
	}
	for want, latest := range map[string]map[string]loadstate.BundleHistory{
		"4.00 cores more than its traffic explains; the difference followed": {bundle: {CPU: 400, Followed: true}},
		"0.25 cores less than its traffic explains; this is presumed":        {bundle: {CPU: -25}},
		"no matching record": nil,
	} {
		records := []engine.Record{checkpoint(map[string]loadstate.BundleHistory{bundle: {CPU: 90}}), checkpoint(latest)}
		if got := logtext.Explain(records, logtext.Filter{Bundle: bundle}); !strings.Contains(got[len(got)-1], want) {
			t.Errorf("want %q in %q", want, got)
		}
	}
}
