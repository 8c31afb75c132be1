package incidentlog

import (
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

// behind has a namespace lag on a broker, by some ms.
func behind(broker int, namespace string, lag float64) condition {
	return on(broker, func(b *balance.Broker) {
		if b.Delay.Cause == loadstate.CauseNone {
			b.Delay.Cause = loadstate.CauseApplication
		}
		b.Waits = append(b.Waits, loadstate.TopicWait{Topic: namespace + "/t", Bundle: namespace + "/0x00000000_0xffffffff",
			Longest: lag})
	})
}

// unregistered removes brokers. It must be the last condition.
func unregistered(brokers ...int) condition {
	return func(o *Observation) {
		snap := o.Cycle.Snapshot
		snap.Brokers = slices.DeleteFunc(snap.Brokers, func(b balance.Broker) bool {
			return slices.ContainsFunc(brokers, func(i int) bool { return b.ID == loadtest.ID(i) })
		})
		snap.Index()
	}
}

func started(at int64) condition {
	return func(o *Observation) {
		for i := range o.Cycle.Snapshot.Brokers {
			o.Cycle.Snapshot.Brokers[i].StartedAt = at
		}
	}
}

func lostTogether(at int64, brokers ...int) condition {
	return func(o *Observation) {
		o.Lost = map[string]guard.Loss{}
		for _, i := range brokers {
			o.Lost[loadtest.ID(i)] = guard.Loss{Times: 1, At: at}
		}
	}
}

func failingChecks(o *Observation) { o.Cycle.Plan.Outcome = placement.AllFailHealthCheck.Because() }

func TestAnApplicationIsBehindUntilItHasCaughtUp(t *testing.T) {
	r := newRig(t)
	r.run(10*time.Second, behind(0, "t/a", 6000))
	r.run(time.Minute, behind(0, "t/a", 7000), behind(0, "t/b", 9000))
	r.run(20*time.Second, delayed(0, link), behind(0, "t/a", 7000), behind(0, "t/b", 9000))
	r.run(30*time.Second, behind(0, "t/b", 9000))
	x := r.expect("application b-0:8080[] application 0-90 passed", "application b-0:8080[] application 10-120 passed",
		"delay b-0:8080[] link 70-90 passed")
	if x.Namespace != "t/a" || x.PeakWait != 7000 {
		t.Errorf("%s was up to %d ms behind, want t/a and 7000", x.Namespace, x.PeakWait)
	}
}

func TestAFailoverDoesNotEndAnApplicationsIncident(t *testing.T) {
	r := newRig(t)
	r.run(time.Minute, behind(0, "t/a", 7000))
	r.elect(new(Tracker))
	if r.run(time.Minute); r.list.All()[0].Incident.End != 0 {
		t.Error("it has ended before the new leader can have found its topics")
	}
	r.run(time.Minute, behind(0, "t/a", 9000))
	r.expect("application b-0:8080[] application 0-180 passed")
}

func TestShortTroubleDoesNotRewriteALongIncident(t *testing.T) {
	for _, cause := range []loadstate.Cause{loadstate.CauseStorage, link} {
		r := newRig(t)
		r.run(10*time.Minute, overloaded(0))
		r.run(20*time.Second, overloaded(0), delayed(0, cause))
		r.run(10*time.Minute, overloaded(0))
		r.expect("overload b-0:8080[] utilization 0-1220 passed", "delay b-0:8080[] "+string(cause)+" 600-620 passed")
	}
	r := newRig(t)
	r.run(10*time.Minute, delayed(0, link))
	r.run(5*time.Second, lost(0, r.Now))
	r.expect("delay b-0:8080[] link 0-600 passed", "lost b-0:8080[] stopped 600-600 passed")
}

func TestSlowStorageIsNotTheCauseOfALongOverloadAfterIt(t *testing.T) {
	r := newRig(t)
	r.run(20*time.Second, delayed(0, loadstate.CauseStorage))
	r.run(10*time.Minute, overloaded(0))
	r.expect("delay b-0:8080[] storage 0-20 passed", "overload b-0:8080[] utilization 140-620 passed")
}

func TestReportsAfterTheReliefOfACatchUpBelongToItsCause(t *testing.T) {
	r := newRig(t)
	r.run(20*time.Second, delayed(0, loadstate.CauseStorage))
	r.run(70*time.Second, overloaded(0))
	r.move(0, 1)
	r.run(55*time.Second, overloaded(0))
	r.run(5*time.Second, overloaded(1))
	if r.run(11 * time.Minute); len(r.list.All()) != 1 {
		t.Errorf("there are %d incidents, want one", len(r.list.All()))
	}
}

func TestNewReportsOfOverloadProlongAnIncident(t *testing.T) {
	r := newRig(t)
	r.run(10*time.Second, delayed(0, link))
	r.run(10 * time.Second)
	for i := range 5 {
		r.run(5*time.Second, on(0, func(b *balance.Broker) { b.Load.CPU.Usage = 0.95*b.Load.CPU.Limit + float64(i) }))
	}
	r.expect("delay b-0:8080[] link 0-35 passed") // the last report covers the time from the one before it
}

func TestAnIncidentDoesNotEndBeforeItsMoves(t *testing.T) {
	r := newRig(t)
	r.run(10*time.Second, delayed(0, link))
	r.run(20*time.Second, overloaded(0))
	r.move(0, 1)
	r.expect("delay b-0:8080[] link 0-30 relieved")
}

func TestTroubleThatSpreadsIsOneIncident(t *testing.T) {
	r := newRig(t)
	r.run(10*time.Second, delayed(0, link), delayed(1, link), overloaded(2))
	r.move(0, 1)
	r.move(1, 3)
	r.move(2, 3)
	r.move(0, 3)
	r.run(time.Minute, delayed(0, link), delayed(1, link), overloaded(2), delayed(3, link), func(o *Observation) {
		o.InFlight = []plan.Decision{{Source: loadtest.ID(0), Destination: loadtest.ID(2)}}
	})
	r.run(time.Minute, delayed(0, link), delayed(1, link), delayed(2, link), overloaded(3), overloaded(0), overloaded(1),
		overloaded(2))
	r.run(11 * time.Minute)
	all := r.list.All()
	if x := all[0].Incident; len(all) != 1 || len(x.Affected) != 3 || x.Moved != 4 || x.End-x.Start != 130_000 {
		t.Errorf("%d incidents, of which the latest is %+v", len(all), x)
	}
}

func TestACatchUpBelongsToItsCause(t *testing.T) {
	r := newRig(t)
	r.run(time.Minute, failingChecks)
	for lag := 60_000.0; lag > 10_000; lag -= 1000 {
		r.run(5*time.Second, behind(1, "t/n", lag))
	}
	r.expect("outage [b-1:8080] health-check 0-310 passed")
}

func TestALagThatDoesNotShrinkIsAnApplications(t *testing.T) {
	r := newRig(t)
	r.run(time.Minute, failingChecks)
	r.run(5*time.Minute, behind(1, "t/n", 9000))
	r.expect("outage [b-1:8080] health-check 0-60 passed", "application b-1:8080[] application 185-360 passed")
}

func TestAStopOfAllBrokersIsOneIncidentWithoutAnOutage(t *testing.T) {
	for _, down := range []time.Duration{40 * time.Second, 20 * time.Minute} {
		r := newRig(t)
		r.run(10*time.Second, started(1))
		r.began = r.Now
		r.Now += down.Milliseconds() // no observation succeeds
		back := started(r.Now)
		r.Now += 10_000
		r.run(5*time.Second, back, failingChecks, unregistered(2, 3))
		r.run(5*time.Second, back, unregistered(2, 3)) // the leader cannot plan yet
		r.run(5*time.Second, back, lostTogether(r.Now, 0, 1, 2, 3))
		r.run(3*time.Minute, back)
		all := r.list.All()
		x := all[0].Incident
		if len(all) != 1 || x.Kind != "lost" || len(x.Affected) != 3 || x.Start != r.began ||
			x.End != r.began+down.Milliseconds()+15_000 {
			t.Errorf("%d incidents after %v; the latest is %s %v, from %d to %d", len(all), down, x.Kind, x.Affected,
				x.Start-r.began, x.End-r.began)
		}
	}
}

func TestALossWhileNobodyLeadsBeginsWhenTheBrokerWasLastSeen(t *testing.T) {
	for tracker, want := range map[string]string{"the same": "0-40", "a new": "-5-40"} {
		r := newRig(t)
		r.Now += 40_000
		if r.Bundles[0].Owner = loadtest.ID(1); tracker == "a new" {
			r.tracker = new(Tracker)
		}
		r.elect(r.tracker)
		r.run(5*time.Second, lost(0, r.Now), unregistered(0))
		r.expect("lost b-0:8080[] stopped " + want + " passed")
	}
}
