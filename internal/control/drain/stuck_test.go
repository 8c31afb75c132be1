package drain_test

import (
	"testing"

	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

func TestWhichStuckTopicsCloseTheGate(t *testing.T) {
	const minute = 60_000
	for name, x := range map[string]struct {
		kind           loadstate.StuckKind
		started, stuck int64 // minutes ago
		next           int
		open           bool
	}{
		"a fence after a restart":          {loadstate.StuckFenced, 3, 2, 2, false},
		"a fence long after any":           {loadstate.StuckFenced, 30, 2, 2, false},
		"a paused connection":              {loadstate.StuckConnection, 30, 2, 2, false},
		"its broker is next":               {loadstate.StuckFenced, 3, 2, 1, true},
		"unrepaired for a time":            {loadstate.StuckFenced, 63, 62, 2, true},
		"consumers left after a restart":   {loadstate.StuckClients, 3, 2, 1, false},
		"consumers left during a drain":    {loadstate.StuckClients, 1, 2, 2, false},
		"consumers left without a restart": {loadstate.StuckClients, 30, 2, 2, true},
	} {
		snap := loadtest.New(8, 8, 8).Add("t/n", 1, 10, 1).Snapshot()
		snap.Leader, snap.Now = loadtest.ID(0), snap.Now+1000*minute
		snap.Brokers[0].StartedAt = snap.Now - x.started*minute
		snap.Brokers[1].Sweep = &loadstate.Sweep{Stuck: []loadstate.StuckTopic{{Topic: "t", Kind: x.kind,
			Since: snap.Now - x.stuck*minute}}}
		if why := drain.Gate(drain.Facts{Snapshot: snap, CaughtUp: true, Next: loadtest.ID(x.next)}); x.open != (why == nil) {
			t.Errorf("%s: %+v", name, why)
		}
	}
}
