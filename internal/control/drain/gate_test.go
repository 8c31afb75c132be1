package drain_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

// Brokers 0 and 1 form a pool. The busiest broker is outside it, and easy to replace.
func TestGateChecksEveryPoolAndItsLargestBroker(t *testing.T) {
	for name, tc := range map[string]struct {
		cores, mb float64 // of broker 0; broker 1 has 8 cores and 30 MB/s
		drained   []string
		open      bool
	}{
		"room":                    {8, 40, nil, true},
		"full pool":               {8, 150, nil, false},
		"busier but smaller peer": {2, 40, nil, false},
		"drained peer":            {8, 40, []string{loadtest.ID(1)}, false},
	} {
		snap := loadtest.New(tc.cores, 8, 8, 8).Add("t/a", 0, tc.mb, 1).Add("t/a", 1, 30, 1).Add("t/b", 2, 160, 1).Snapshot()
		snap.Leader, snap.Policies = loadtest.ID(0), policy.New([]policy.Isolation{
			{Name: "a", Namespaces: []string{"t/a"}, Primary: []string{"b-[01]"}},
			{Name: "b", Namespaces: []string{"t/b"}, Primary: []string{"b-[23]"}}}, nil, nil, nil)
		why := drain.Gate(drain.Facts{Snapshot: snap, Policies: engine.PolicyView(snap), CaughtUp: true, Room: true,
			Drained: tc.drained})
		if (len(why) == 0) != tc.open || !tc.open && why[0].Why.Code != drain.GateNoRoom.ID {
			t.Errorf("%s: %+v", name, why)
		}
	}
}
