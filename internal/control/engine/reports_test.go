package engine_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// A plan from load reports names the brokers whose load is not known.
func TestPlansNameStaleBrokers(t *testing.T) {
	stale := cluster.StaleNoAnswer.Because(plan.S("broker", b))
	snap := &balance.Snapshot{Now: 1, Settings: settings.Defaults(),
		Brokers: []balance.Broker{{ID: a}, {ID: b, Stale: stale}}}
	m, trace := engine.OnReports(script{}), new(plan.Trace)
	m.Shed(snap.Index(), m.NewState(), nil, trace)
	if e := trace.Entries; len(e) != 1 || e[0].Broker != b || e[0].Why.Code != stale.Code {
		t.Errorf("trace %v", e)
	}
}
