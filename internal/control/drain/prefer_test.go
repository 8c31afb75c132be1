package drain_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

// The gate and the choice of a batch plan without the preference, so it must not make a drain less safe. Here the
// restarted broker is the only one that may take the smaller bundle, and has room for only one of the two.
func TestThePreferenceLeavesRoomForBundlesWithoutAChoice(t *testing.T) {
	for name, tc := range map[string]struct {
		mb        float64
		maxTopics int64
	}{"load": {70, 50000}, "topics": {20, 25}} {
		snap := loadtest.New(8, 8, 8).Add("t/wide", 0, tc.mb, 10).Add("t/narrow", 0, tc.mb-2, 10).
			Add("t/wide", 1, 64, 10).Add("t/wide", 2, 60, 10).Snapshot()
		snap.Settings.LoadBalancerBrokerMaxTopics = tc.maxTopics
		snap.Policies = policy.New([]policy.Isolation{
			{Name: "wide", Namespaces: []string{"t/wide"}, Primary: []string{"b-[012]"}},
			{Name: "narrow", Namespaces: []string{"t/narrow"}, Primary: []string{"b-[01]"}}}, nil, nil, nil)
		f := drain.Facts{Snapshot: snap, Policies: engine.PolicyView(snap)}
		if why := f.NoRoom(loadtest.ID(0)); len(why) > 0 {
			t.Fatalf("%s: the gate is closed: %v", name, why)
		}
		p := drain.Of(drain.Input{Snapshot: snap, Policies: f.Policies, Broker: loadtest.ID(0),
			Prefer: []string{loadtest.ID(1)}})
		if len(p.Decisions) != 2 || p.Decisions[0].Destination == p.Decisions[1].Destination {
			t.Errorf("%s: the drain ends with %+v", name, p.After)
		}
	}
}
