package drain_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

func TestWhichDelaysCloseTheGate(t *testing.T) {
	link := balance.Delay{State: balance.DelayWaiting, Wait: 4000, Cause: loadstate.CauseLink}
	storage := balance.Delay{State: balance.DelayWaiting, Wait: 4000, Cause: loadstate.CauseStorage, Shared: true}
	for name, c := range map[string]struct {
		delay     balance.Delay
		next      int
		off, open bool
	}{
		"another broker's link":  {delay: link, next: 1},
		"the storage":            {delay: storage},
		"an application":         {delay: balance.Delay{Cause: loadstate.CauseApplication}, next: 1, open: true},
		"acting on delay is off": {delay: link, next: 1, off: true, open: true},
	} {
		snap := loadtest.New(8, 8, 8).Add("t/a", 0, 10, 1).Add("t/a", 1, 10, 1).Snapshot()
		snap.Leader, snap.Brokers[0].Delay = loadtest.ID(0), c.delay
		(&loadmodel.Tracker{Delays: loadmodel.DelayRules{Off: c.off}}).Observe(snap)
		why := drain.Gate(drain.Facts{Snapshot: snap, Policies: engine.PolicyView(snap), CaughtUp: true, Room: true,
			Next: loadtest.ID(c.next)})
		if (len(why) == 0) != c.open {
			t.Errorf("%s: %+v", name, why)
		}
	}
}

func TestABrokersOwnDelayDoesNotExcuseThoseOfOthers(t *testing.T) {
	link := balance.Delay{State: balance.DelayWaiting, Wait: 4000, Cause: loadstate.CauseLink}
	stall := balance.Delay{State: balance.DelayWaiting, Stalled: true, Cause: loadstate.CauseCPU,
		Evidence: loadstate.EvidenceStall}
	for name, c := range map[string]struct {
		next, other balance.Delay
		open        bool
	}{
		"only its own link is full": {next: link, open: true},
		"another link is full too":  {next: link, other: link},
		"it has stalled":            {next: stall, other: link, open: true},
	} {
		snap := loadtest.New(8, 8, 8).Add("t/a", 0, 10, 1).Add("t/a", 1, 10, 1).Snapshot()
		snap.Leader, snap.Brokers[0].Delay, snap.Brokers[1].Delay = loadtest.ID(0), c.next, c.other
		new(loadmodel.Tracker).Observe(snap)
		if why := drain.Gate(drain.Facts{Snapshot: snap, CaughtUp: true, Next: loadtest.ID(0)}); (why == nil) != c.open {
			t.Errorf("%s: %+v", name, why)
		}
	}
}

func TestTheGateWaitsForEvidenceUnlessTheRestartIsARemedy(t *testing.T) {
	stall := balance.Delay{State: balance.DelayWaiting, Stalled: true, Cause: loadstate.CauseCPU,
		Evidence: loadstate.EvidenceStall}
	for name, c := range map[string]struct {
		next, other balance.Delay
		want        string
	}{
		"a peer's clients have just waited": {other: balance.Delay{Doubt: loadstate.DoubtWaited}, want: "STILL_WATCHING"},
		"it has not been checked":           {next: balance.Delay{Doubt: loadstate.DoubtUnchecked}, want: "STILL_WATCHING"},
		"a peer cannot be checked":          {other: balance.Delay{Unchecked: true}, want: "GATE_UNREADABLE"},
		"it has stalled":                    {next: stall, other: balance.Delay{Doubt: loadstate.DoubtWaited}},
	} {
		snap := loadtest.New(8, 8, 8).Add("t/a", 0, 10, 1).Add("t/a", 1, 10, 1).Snapshot()
		snap.Leader, snap.Brokers[0].Delay, snap.Brokers[1].Delay = loadtest.ID(0), c.next, c.other
		got := ""
		for _, l := range drain.Gate(drain.Facts{Snapshot: snap, Policies: engine.PolicyView(snap), CaughtUp: true,
			Room: true, Next: loadtest.ID(0)}) {
			got += l.Why.Code
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
