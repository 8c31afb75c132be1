package incidentlog

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/outcome"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

const link = loadstate.CauseLink

func TestASurgeAndItsAftermathAreOneIncident(t *testing.T) {
	r := newRig(t)
	r.run(10*time.Second, overloaded(0))
	r.run(10*time.Second, overloaded(0), delayed(0, link))
	r.move(0, 1)
	r.move(2, 3)
	r.run(10*time.Second, overloaded(0), delayed(1, link))
	r.run(time.Minute, overloaded(0), overloaded(1)) // the reports lag
	x := r.expect("delay b-0:8080[b-1:8080] link 0-30 relieved")
	if x.Moved != 1 || x.PeakWait != 4000 || x.PeakUtilization < 0.95 || x.Series[0][incident.At] != x.Start-margin {
		t.Errorf("%+v", x)
	}
}

func TestAnOverloadThatOutlastsItsMovesIsNotCalledRelieved(t *testing.T) {
	r := newRig(t)
	r.run(10*time.Second, overloaded(0), delayed(0, link))
	r.move(0, 1)
	r.run(590*time.Second, overloaded(0))
	r.expect("delay b-0:8080[] link 0-600 passed")
}

func TestARelapseContinuesAnIncidentAndOtherTroubleDoesNot(t *testing.T) {
	r := newRig(t)
	r.run(10*time.Second, delayed(0, link))
	r.run(50*time.Second, delayed(2, loadstate.CauseCPU))
	r.run(10*time.Second, delayed(0, link))
	r.run(230 * time.Second)
	r.run(10*time.Second, delayed(0, link))
	r.expect("delay b-0:8080[] link 0-70 passed", "delay b-2:8080[] cpu 10-60 passed",
		"delay b-0:8080[] link 300-310 passed")
}

func TestAnOverloadThatHasEndedExplainsNoDelayOfItsDestination(t *testing.T) {
	r := newRig(t)
	r.run(5*time.Second, overloaded(0))
	r.move(0, 1)
	r.run(10 * time.Second)
	r.run(5*time.Second, delayed(1, link))
	r.expect("overload b-0:8080[] utilization 0-5 relieved", "delay b-1:8080[] link 15-20 passed")
}

func TestACommonCauseIsOneIncident(t *testing.T) {
	r := newRig(t)
	r.run(time.Minute, delayed(0, loadstate.CauseStorage), delayed(1, loadstate.CauseStorage))
	r.run(4 * time.Minute)
	r.run(time.Minute, delayed(2, loadstate.CauseUnknown), func(o *Observation) {
		o.Cycle.Plan.Outcome = placement.AllFailHealthCheck.Because()
	})
	r.run(time.Minute, overloaded(3))
	r.expect("delay b-0:8080[b-1:8080] storage 0-60 passed", "outage [b-2:8080 b-3:8080] health-check 300-360 passed")
}

func TestAnIncidentSaysWhyNothingMoved(t *testing.T) {
	r := newRig(t)
	r.Add("t/n", 0, 150, 3)
	r.run(time.Minute, func(o *Observation) { o.Cycle.Pause = &engine.Pause{On: true} })
	r.Bundles = r.Bundles[:4]
	if x := r.expect("overload b-0:8080[] utilization 0-60 passed"); !strings.Contains(x.Response, "paused") {
		t.Errorf("response %q", x.Response)
	}
}

func TestAPeriodicLagIsOneIncidentWithoutMoves(t *testing.T) {
	r := newRig(t)
	for range 3 {
		r.run(time.Minute, lagging(0), lagging(2))
		r.move(0, 1)
		r.run(4 * time.Minute)
	}
	if x := r.expect("application b-0:8080[b-2:8080] application 0-660 passed"); x.PeakWait != 9000 {
		t.Errorf("peak %d", x.PeakWait)
	}
}

func TestTheNextLeaderContinuesAnIncident(t *testing.T) {
	r := newRig(t)
	r.run(10*time.Second, delayed(0, link))
	r.move(0, 1)
	r.run(10*time.Second, delayed(0, link))
	stale := *r.list.All()[0].Incident
	r.elect(new(Tracker))
	r.run(3*time.Minute, unprobed(0)) // that is no recovery
	r.run(10*time.Second, delayed(0, link))
	r.move(0, 2)
	r.run(5 * time.Minute)
	r.store(engine.Record{Kind: engine.KindIncident, Epoch: 1, Incident: &stale}) // the old leader was only frozen
	if x := r.expect("delay b-0:8080[] link 0-210 relieved"); x.Moved != 2 || x.Failovers != 1 {
		t.Errorf("%+v", x)
	}
}

func TestAnIncidentWhoseEndNobodySawIsNotProlonged(t *testing.T) {
	r := newRig(t)
	r.run(20*time.Second, delayed(0, link))
	r.Now += 980_000 // an earlier release leads
	r.elect(new(Tracker))
	r.run(10*time.Second, delayed(0, link))
	r.expect("delay b-0:8080[] link 0-15 unobserved", "delay b-0:8080[] link 1000-1010 passed")
}

func TestACrashThatStopsTheLogKeepsItsTimes(t *testing.T) {
	for _, logged := range []time.Duration{0, 15 * time.Second} {
		r := newRig(t)
		r.run(logged, silent(0))
		r.standby = true
		r.run(time.Minute-logged, silent(0))
		r.Bundles[0].Owner = "b-1:8080"
		r.elect(r.tracker)
		r.run(20*time.Second, lost(0, r.Now), delayed(1, link))
		r.expect("lost b-0:8080[b-1:8080] stopped 0-80 passed")
	}
}

func TestADeadBrokersIncidentEndsWithItsReassignment(t *testing.T) {
	r := newRig(t)
	dead := func(o *Observation) {
		o.Cycle.Plan.Advice = []plan.LeftOut{{Broker: "b-0:8080", Why: outcome.Dead.Because()}}
	}
	r.run(5*time.Second, silent(0), dead)
	r.move(0, 1)
	r.Bundles[0].Owner = "b-1:8080"
	r.run(3*time.Minute, silent(0), dead) // until its session expires
	r.run(5*time.Second, lost(0, r.Now))
	r.run(10*time.Second, delayed(2, link))
	r.expect("lost b-0:8080[] stopped 0-5 relieved", "delay b-2:8080[] link 190-200 passed")
}

func TestAnEvacuationEndsTheIncidentOfABrokerThatStaysStarved(t *testing.T) {
	r := newRig(t)
	r.run(20*time.Second, silent(0))
	r.move(0, 1)
	r.Bundles[0].Owner = "b-1:8080"
	r.run(10*time.Minute, overloaded(0), delayed(0, loadstate.CauseCPU))
	r.expect("failing b-0:8080[] no-answer 0-20 relieved")
}

func TestAPauseAndTheRestartOfADrainedBrokerAreNoIncidents(t *testing.T) {
	for _, reported := range []bool{false, true} {
		r := newRig(t)
		r.tracker.Reported = reported
		r.run(5*time.Second, silent(0))
		r.Bundles[0].Owner = "b-1:8080"
		r.run(5 * time.Second)
		r.run(time.Minute, silent(0))
		r.expect()
	}
}

func TestAMoveThatWasTakenBackIsAnIncident(t *testing.T) {
	loads := []engine.Load{{Broker: "b-3:8080"}}
	for want, out := range map[string]engine.Outcome{
		"unreachable 0-30 restored": {Faulty: "b-3:8080", Unreachable: true},
		"unserved 0-30 unresolved":  {Loads: loads, Absent: []engine.Absent{{Before: 1}}},
	} {
		r := newRig(t)
		r.run(30 * time.Second)
		r.tracker.Ended(&engine.Outcome{Result: engine.Failed, Owner: "b-1:8080"}, r.Now) // it never left
		out.Result, out.Owner, out.Millis = engine.Failed, "b-0:8080", 30_000
		r.tracker.Ended(&out, r.Now)
		r.run(time.Minute, overloaded(0))
		r.expect("taken-back b-3:8080[] " + want)
	}
}

func TestALongIncidentIsBoundedAndKeptForFiveWeeks(t *testing.T) {
	r := newRig(t)
	r.run(5*time.Second, delayed(0, link))
	for range 120 {
		r.run(time.Minute, overloaded(0))
		r.move(0, 1)
	}
	x := r.expect("delay b-0:8080[] link 0-7205 relieved")
	peak := slices.ContainsFunc(x.Series, func(p incident.Point) bool { return p[incident.OwnWait] == 4000 })
	if len(x.Series) != incident.MaxPoints || !peak || len(x.Moves) != maxMoves || x.Moved != 120 {
		t.Errorf("%d points, with the peak: %t; %d of %d moves", len(x.Series), peak, len(x.Moves), x.Moved)
	}
	versions, last := int(r.seq), r.list.All()[0].Key()
	r.store(engine.Record{Kind: engine.KindPlan, Epoch: 1, Plan: new(plan.Plan), State: new(engine.State)})
	for days, kept := range map[int]int{0: 1, 34: 1, 36: 0} {
		pruned := r.replay.Excess(time.UnixMilli(r.Now).AddDate(0, 0, days), engine.DefaultRetention, math.MaxInt)
		if len(pruned) != versions-kept || slices.Contains(pruned, last) != (kept == 0) {
			t.Errorf("after %d days, %d of %d versions are pruned", days, len(pruned), versions)
		}
	}
}
