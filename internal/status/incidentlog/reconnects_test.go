package incidentlog

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

// loseHost loses b-0, which has 40 clients, so that nobody can observe for 40s. Pulsar gives its bundle to b-1.
func loseHost(t *testing.T) *rig {
	r := newRig(t)
	r.Bundles[0].Stats.ProducerCount, r.Bundles[0].Stats.ConsumerCount = 20, 20
	r.run(5 * time.Second)
	r.began, r.Now = r.Now, r.Now+40_000
	r.Bundles[0].Owner = loadtest.ID(1)
	r.elect(r.tracker)
	r.run(5*time.Second, lost(0, r.Now), unregistered(0))
	return r
}

// counting answers the counts that are due with some topics.
func (r *rig) counting(asked *[]string, topics ...cluster.Connections) condition {
	return func(*Observation) {
		for _, id := range r.tracker.Uncounted(r.Now) {
			*asked = append(*asked, id)
			r.tracker.Counted(id, topics, nil, r.Now)
		}
	}
}

func TestALossEndsWhenItsClientsReconnected(t *testing.T) {
	r, asked := loseHost(t), []string(nil)
	others := []cluster.Connections{{Bundle: r.Bundles[1].Name, Clients: 100, Since: 1},
		{Topic: "persistent://t/n/__change_events", Bundle: r.Bundles[0].Name, Clients: 100, Since: 1}}
	r.run(90*time.Second, r.counting(&asked, others...), unregistered(0))
	if x := r.list.All()[0].Incident; x.End != 0 || x.Missing != 40 {
		t.Fatalf("before the clients are back: %+v", x)
	}
	r.run(time.Minute, r.counting(&asked, // the bundle has been split, and a topic has been added
		cluster.Connections{Bundle: "t/n/0x00000000_0x00000800", Clients: 30, Since: r.began + 70_000},
		cluster.Connections{Bundle: "t/n/0x00000800_0x00001000", Clients: 7, Since: r.began + 95_000},
		cluster.Connections{Bundle: "t/n/0x00000800_0x00001000", Clients: 1, Since: r.began + 130_000}), unregistered(0))
	if x := r.expect("lost b-0:8080[] stopped 0-95 passed"); x.Clients != 40 || x.Missing != 2 {
		t.Errorf("%d of %d clients are missing, want 2 of 40", x.Missing, x.Clients)
	}
	if want := slices.Repeat([]string{loadtest.ID(1)}, 4); !slices.Equal(asked, want) {
		t.Errorf("counted %v, want %v", asked, want)
	}
}

func TestRebalancingBeforeTheCountDoesNotProlongALoss(t *testing.T) {
	r := newRig(t)
	own := func(broker int) {
		for i := range 2 {
			b := &r.Bundles[i]
			b.Owner, b.Stats.ProducerCount, b.Stats.ConsumerCount = loadtest.ID(broker), 20, 20
		}
	}
	own(0)
	r.run(5 * time.Second)
	r.began = r.Now
	own(1)
	r.run(5*time.Second, lost(0, r.Now), unregistered(0))
	r.run(10*time.Second, overloaded(1), unregistered(0))
	r.run(45*time.Second, unregistered(0))
	r.tracker.Ended(&engine.Outcome{Result: engine.Done, Owner: loadtest.ID(2), Arrived: 40, Decision: plan.Decision{
		Action: plan.Transfer, Bundle: r.Bundles[1].Name, Source: loadtest.ID(1), Destination: loadtest.ID(2)}}, r.Now)
	r.run(time.Minute, r.counting(new([]string),
		cluster.Connections{Bundle: r.Bundles[0].Name, Clients: 40, Since: r.began + 30_000},
		cluster.Connections{Bundle: r.Bundles[1].Name, Clients: 40, Since: r.Now}), unregistered(0))
	if x := r.expect("lost b-0:8080[b-1:8080] stopped 0-30 passed"); x.Moved+len(x.Moves) > 0 {
		t.Errorf("it has %d moves: %v", x.Moved, x.Moves)
	}
}

// The lost host has the leader's lock, so only the registry shows the loss.
func TestAStandbyDatesALossByTheLastCycle(t *testing.T) {
	r := newRig(t)
	r.standby = true
	r.run(30 * time.Second)
	r.run(5*time.Second, unregistered(0))
	r.elect(r.tracker)
	r.run(5*time.Second, lost(0, r.Now), unregistered(0))
	if x := r.list.All()[0].Incident; x.Start != r.began {
		t.Errorf("it starts %d ms after the loss, want 0", x.Start-r.began)
	}
}

// A calm leader logs one cycle a minute, so its silence is little evidence that a broker was lost earlier.
func TestAStandbyBackdatesLessBesideALoggedCycle(t *testing.T) {
	r := newRig(t)
	r.standby = true
	r.run(55*time.Second, func(o *Observation) { o.Mirrored = true })
	stopped := r.Now
	r.run(5*time.Second, unregistered(0))
	r.elect(r.tracker)
	r.run(5*time.Second, lost(0, r.Now), unregistered(0))
	if x := r.list.All()[0].Incident; stopped-x.Start != 15_000 {
		t.Errorf("it starts %d ms before the stop, want 15000", stopped-x.Start)
	}
}

func TestALossSaysHowManyClientsAreNotBack(t *testing.T) {
	r := loseHost(t)
	r.run(6*time.Minute, r.counting(new([]string), cluster.Connections{Bundle: r.Bundles[0].Name, Clients: 28}))
	if x := r.expect("lost b-0:8080[] stopped 0-340 unresolved"); x.Missing != 12 {
		t.Errorf("%d clients are missing, want 12", x.Missing)
	}
}

func TestBundleStatisticsStandInForAnOwnerThatCannotBeCounted(t *testing.T) {
	r := loseHost(t)
	r.tracker.Counted(loadtest.ID(1), nil, errors.New("timeout"), r.Now)
	r.run(50*time.Second, unregistered(0))
	r.run(10*time.Second, behind(1, "t/n", 90_000), unregistered(0))
	r.run(time.Minute, overloaded(1), unregistered(0))
	r.Bundles[0].MeasuredAt, r.Bundles[0].MeasuredOver = r.Now, 60_000
	r.expect("lost b-0:8080[b-1:8080] stopped 0-105 passed")
}

func TestBrokersOwnReadersAreNotAwaited(t *testing.T) {
	snap := loadtest.New(8, 8).Add("t/n", 0, 1, 1).Snapshot()
	snap.Bundles[0] = balance.Bundle{Name: "t/n/0x00000000_0xffffffff", Namespace: "t/n", Owner: loadtest.ID(0)}
	snap.Bundles[0].Stats.ProducerCount, snap.Bundles[0].Stats.ConsumerCount = 1, 2
	var r reconnects
	if r.expect(loadtest.ID(0), &departure{before: snap}, snap.Now); r.total != 2 {
		t.Errorf("%d clients are awaited, want 2", r.total)
	}
}

func TestTheNextLeaderAwaitsTheClientsOnlyIfItKnewThem(t *testing.T) {
	r := loseHost(t)
	r.elect(r.tracker)
	r.run(time.Minute, r.counting(new([]string),
		cluster.Connections{Bundle: r.Bundles[0].Name, Clients: 40, Since: r.began + 44_000}))
	r.expect("lost b-0:8080[] stopped 0-44 passed")

	r = loseHost(t)
	r.elect(new(Tracker))
	r.expect("lost b-0:8080[] stopped 0-40 unobserved")
}

func TestAnIncidentListsArrivals(t *testing.T) {
	r := newRig(t)
	r.move(3, 0) // too early to be the cause
	r.run(2 * time.Minute)
	r.move(1, 0)
	r.run(10*time.Second, overloaded(0))
	r.move(2, 0)
	r.move(2, 3)
	r.move(0, 3)
	r.run(10*time.Second, overloaded(0))
	r.run(10 * time.Second)
	r.move(3, 0)
	x := r.expect("overload b-0:8080[] utilization 120-140 relieved")
	var sources []string
	for _, m := range x.Arrivals {
		sources = append(sources, m.Source)
	}
	if want := []string{loadtest.ID(1), loadtest.ID(2)}; !slices.Equal(sources, want) || x.Arrived != 2 || x.Moved != 1 {
		t.Errorf("%d bundles arrived from %v, and %d left; want %v and 1", x.Arrived, sources, x.Moved, want)
	}
}

func TestAMergedIncidentIsClosedAndNamesItsSuccessor(t *testing.T) {
	r := newRig(t)
	r.run(10*time.Second, lost(0, r.Now), silent(0), silent(1))
	r.run(5*time.Second, lostTogether(r.Now, 0, 1))
	x := r.expect("lost b-0:8080[b-1:8080] stopped 0-10 passed")
	i := slices.IndexFunc(r.list.sorted(), func(y engine.Record) bool { return y.Incident.MergedInto == x.ID })
	if i < 0 || !slices.Equal(x.LostBrokers(), []string{loadtest.ID(0), loadtest.ID(1)}) || x.AllLost {
		t.Fatalf("%+v", x)
	}
	if y := r.list.sorted()[i].Incident; !y.Closed || y.End == 0 || y.Outcome == incident.Ongoing {
		t.Errorf("an earlier release would continue %+v", y)
	}
}
