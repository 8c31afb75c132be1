package replay

import (
	"math"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/sizing"
	"github.com/ballast-lb/ballast/internal/status"
)

// These recordings are of release 1.3.0 or later on three real brokers at 45%, unless noted. This build derives
// the load again. What was read, the judgment of the probes and the moves stay as they were recorded.

// during calls check for the snapshots of a recording between two times, in seconds from its start.
func during(t *testing.T, dir string, from, to int64, check func(second int64, snap *balance.Snapshot)) {
	t.Helper()
	snapshots, checked := recordedSnapshots(t, dir), 0
	tracker := loadmodel.Tracker{Delays: loadmodel.DelayRules{Sampled: true,
		Copies: snapshots[len(snapshots)-1].History.WriteQuorum}}
	for _, snap := range snapshots {
		tracker.Observe(snap)
		if second := (snap.Now - snapshots[0].Now) / 1000; second >= from && second <= to {
			check(second, snap)
			checked++
		}
	}
	if checked == 0 {
		t.Fatalf("%s has no observation from %ds to %ds", dir, from, to)
	}
}

// One topic asked for more than a link from 80s to 260s, and was then alone with a backlog of 78s.
func TestABacklogThatIsAloneCallsForNoRelief(t *testing.T) {
	const dir, owner, linkKbit = "testdata/demand/runaway", 1, 12_500
	during(t, dir, 110, 400, func(second int64, snap *balance.Snapshot) {
		m := loadmodel.Of(snap)
		if short := m.Shortage(-1); short.Missing > 0 || m.Utilization(owner) > 1.6 {
			t.Errorf("at %ds, the owner is at %.2f, and the shortage is %+v", second, m.Utilization(owner), short)
		}
		if second >= 270 && m.Relief(owner) == loadstate.ReliefDue {
			t.Errorf("at %ds, the backlog is to move", second)
		}
		if l := m.ObservedLimit(owner); math.Abs(l.Value/linkKbit-1) > 0.2 {
			t.Errorf("at %ds, the limit is %+v", second, l)
		}
	})
}

// On Extensible, after 1.3.0, one topic asked for 130% of a link from 281s to 371s. Its full link hid half of that at
// first, so its neighbors left in several waves.
func TestARunawayTopicIsNoFullCluster(t *testing.T) {
	const dir, owner, linkKbit = "testdata/demand/runaway-extensible", 0, 12_500
	during(t, dir, 288, 530, func(second int64, snap *balance.Snapshot) {
		m := loadmodel.Of(snap)
		if short := m.Shortage(-1); short.Missing > 0 || loadmodel.Full(snap) {
			t.Errorf("at %ds, the cluster is full, with the shortage %+v", second, short)
		}
		if second >= 385 && (m.Relief(owner) == loadstate.ReliefDue || m.Overloaded(owner)) {
			t.Errorf("at %ds, the backlog is to move, and its owner is at %.2f", second, m.Utilization(owner))
		}
		if l := m.ObservedLimit(owner); math.Abs(l.Value/linkKbit-1) > 0.2 {
			t.Errorf("at %ds, the limit is %+v", second, l)
		}
	})
}

// All traffic was 112% of every link from 80s to 200s, and the brokers reported 10 Gbit/s.
func TestAFullClusterIsNamedThroughout(t *testing.T) {
	const dir = "testdata/demand/full"
	var sizer status.Sizer
	during(t, dir, 110, 198, func(second int64, snap *balance.Snapshot) {
		l := status.LoadOf(&engine.Cycle{At: snap.Now, Snapshot: snap})
		count, verdict := sizer.Next(l, sizing.Goal{Target: 0.7}), l.Summary().Verdict
		if !loadmodel.Full(snap) || l.Balance != status.Overloaded || count == nil || count.Brokers <= 3 {
			t.Errorf("at %ds, the verdict is %q, and the count is %+v", second, verdict, count)
		}
		for _, x := range l.Overloads() {
			if x.Remedy.Code != "OVERLOAD_CLUSTER_FULL" {
				t.Errorf("at %ds, the alert of %s says %s", second, x.Broker, x.Remedy)
			}
		}
		for i, b := range snap.Brokers {
			if cause := delay.CauseOf(snap, i); b.Delay.Confirmed() && cause != loadstate.CauseLink {
				t.Errorf("at %ds, the cause on %s is %s", second, b.ID, cause)
			}
		}
	})
	during(t, dir, 215, 400, func(second int64, snap *balance.Snapshot) {
		if short := loadmodel.Of(snap).Shortage(-1); short.Missing > 0 {
			t.Errorf("at %ds, the shortage is still %+v", second, short)
		}
		for i, id := range snap.BrokerIDs() {
			if l := delay.HistoryOf(snap, i).Limit; math.Abs(l.Value/12_500-1) > 0.2 {
				t.Errorf("at %ds, the limit of %s is %+v", second, id, l)
			}
		}
	})
}

// On Modular, all traffic was 112% of every link from 39s to 114s, and the clients had caught up at 153s.
func TestAFullClusterIsNamedSoonAndNoLonger(t *testing.T) {
	during(t, "testdata/demand/full-modular", 0, 251, func(second int64, snap *balance.Snapshot) {
		short, full := loadmodel.Of(snap).Shortage(-1), second >= 50 && second < 110
		if settled := full || second < 39 || second > 125; settled && (short.Missing > 0) != full {
			t.Errorf("at %ds, the shortage is %+v", second, short)
		}
	})
}

// All traffic rose to 112% at 40s, and one broker's delay was confirmed five seconds before the others'. They received
// its bundles. From 547s to 637s, one topic asked for 130% of a link.
func TestBrokersThatAreFillingHaveNoRoomForARelief(t *testing.T) {
	const dir, source = "testdata/demand/staggered", 2
	during(t, dir, 50, 53, func(second int64, snap *balance.Snapshot) {
		if m := loadmodel.Of(snap); m.Relief(source) != loadstate.ReliefDue || !m.LacksRoom(0) || !m.LacksRoom(1) {
			t.Errorf("at %ds, relief is %q, and the others lack room: %v, %v", second, m.Relief(source), m.LacksRoom(0),
				m.LacksRoom(1))
		}
	})
	during(t, dir, 547, 780, func(second int64, snap *balance.Snapshot) {
		if m := loadmodel.Of(snap); m.Shortage(-1).Missing > 0 || second > 680 && m.Overloaded(source) {
			t.Errorf("at %ds, the runaway's owner is at %.2f, with %+v", second, m.Utilization(source), m.Shortage(-1))
		}
	})
}

// The reports after a lost host showed 572%, and those after the repair of stuck topics 300%.
func TestACatchUpThatIsOverIsNoOverload(t *testing.T) {
	for dir, until := range map[string]int64{"testdata/lost-host": 300, "testdata/demand/stuck": 366,
		"testdata/demand/lost-host-modular": 443, "testdata/demand/fenced-repaired": 400} {
		during(t, dir, 0, until, func(second int64, snap *balance.Snapshot) {
			m := loadmodel.Of(snap)
			for i, id := range snap.BrokerIDs() {
				if m.Overloaded(i) || m.Shortage(-1).Missing > 0 {
					t.Errorf("%s, at %ds: %s is at %.2f", dir, second, id, m.Utilization(i))
				}
			}
		})
	}
}

// On Modular, one broker's CPU was at its quota from 28s. One reading showed that when its delay was confirmed at 38s,
// and the probes blamed the link and the bookies in turn.
func TestAFullCPUIsTheCauseThroughoutItsRelief(t *testing.T) {
	during(t, "testdata/demand/cpu", 38, 75, func(second int64, snap *balance.Snapshot) {
		if cause := delay.CauseOf(snap, 0); snap.Brokers[0].Delay.Confirmed() && cause != loadstate.CauseCPU {
			t.Errorf("at %ds, the cause is %s", second, cause)
		}
		if l := loadmodel.Of(snap).ObservedLimit(0); l.Resource != loadmodel.CPU {
			t.Errorf("at %ds, the limit is %+v", second, l)
		}
	})
}

func TestAReplayAdvisesNothingForTheCatchUpOfALostHost(t *testing.T) {
	for _, dir := range []string{"testdata/lost-host", "testdata/demand/lost-host-modular"} {
		if by := compare(t, dir, Options{}).OverloadByRemedy; len(by) != 1 || by[Unknown] == 0 {
			t.Errorf("%s: the remedies are %v", dir, by)
		}
	}
}

// On Modular, eight topics with 90% of a broker's traffic were fenced at 132s. Its statistics showed that at 184s, five
// seconds before its sweep had suspects. Two bundles then moved onto it at 306s.
func TestStuckTopicsKeepTheirDemand(t *testing.T) {
	during(t, "testdata/demand/fenced", 100, 305, func(second int64, snap *balance.Snapshot) {
		if u := loadmodel.Of(snap).Utilization(0); math.Abs(u-0.45) > 0.05 {
			t.Errorf("at %ds, their owner is at %.2f", second, u)
		}
	})
}

// All three brokers were at over 80% of links of 50 Mbit/s, of which only one had been measured.
func TestPresumedLimitsCloseTheGate(t *testing.T) {
	during(t, "testdata/demand/gate", 124, 138, func(second int64, snap *balance.Snapshot) {
		gate := drain.Facts{Snapshot: snap, Policies: engine.PolicyView(snap)}
		for _, id := range snap.BrokerIDs() {
			if len(gate.NoRoom(id)) == 0 {
				t.Errorf("at %ds, the others are said to have room for %s", second, id)
			}
		}
	})
}

func TestALossExplainsNoOverloadThatCameBeforeIt(t *testing.T) {
	for _, full := range []bool{false, true} {
		var l losses
		l.follow(0, 3, full)
		if got := l.follow(5000, 2, true); got == full {
			t.Errorf("after an overload (%v), the loss counts as a catch-up: %v", full, got)
		}
		l.follow(100_000, 3, true)
		if l.follow(200_000, 2, true); l.follow(5000+catchUpMillis, 2, true) {
			t.Errorf("after an overload (%v), a broker that keeps restarting hides a full cluster", full)
		}
	}
}

// On Modular, the first reports had a NIC usage that partly predated the traffic, and so priced it 11% too low. Each
// link of 12.5 Mbit/s then had a surge, and carried 11.0 to 11.8 Mbit/s of messages.
func TestALimitDoesNotRestOnThePriceOfOneReport(t *testing.T) {
	during(t, "testdata/demand/first-report", 50, 260, func(second int64, snap *balance.Snapshot) {
		if l := loadmodel.Of(snap).ObservedLimit(0); l.Value < 10_800 || l.Value > 12_500 {
			t.Errorf("at %ds, the limit is %+v", second, l)
		}
	})
}

// On Modular, one broker's traffic rose 3.6-fold at about 70s, and filled its CPU. Its queues did not grow, so the rise
// counts as a catch-up. Even if all of its CPU followed traffic, it would need no more than 3.6 times 46%.
func TestACatchUpIsNotAlsoFixedUsage(t *testing.T) {
	const dir, owner = "testdata/demand/cpu-catch-up", 2
	due := false
	during(t, dir, 60, 110, func(second int64, snap *balance.Snapshot) {
		m := loadmodel.Of(snap)
		due = due || m.Relief(owner) == loadstate.ReliefDue && m.Overloaded(owner)
		if m.Utilization(owner) > 3.6*0.46 {
			t.Errorf("at %ds, the broker is at %.2f", second, m.Utilization(owner))
		}
		if fixed := m.Fixed[owner][loadmodel.CPU] / m.Capacity[owner][loadmodel.CPU]; fixed > 0.5 {
			t.Errorf("at %ds, %.2f of its CPU would stay without any bundle", second, fixed)
		}
	})
	if !due {
		t.Error("it is never to be relieved")
	}
}
