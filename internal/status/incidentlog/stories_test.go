package incidentlog

import (
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/culprit"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

func TestANamedCulpritSurvivesAMerge(t *testing.T) {
	orders := &culprit.Attribution{Pattern: culprit.PatternConcentrated, Before: 1, During: 3,
		Contributors: []culprit.Contributor{{Namespace: "shop/orders", Before: 1, During: 3}}}
	uniform := &culprit.Attribution{Pattern: culprit.PatternUniform, Before: 1, During: 2}
	attributed := func(o *Observation) {
		culprit.Attach(o.Cycle.Snapshot, map[string]*culprit.Attribution{loadtest.ID(0): uniform, loadtest.ID(1): orders})
	}
	shared := func(b *balance.Broker) { b.Delay.Shared = true }
	r := newRig(t)
	r.run(10*time.Second, delayed(0, link), delayed(1, link), attributed)
	r.run(20*time.Second, delayed(0, link), delayed(1, link), on(0, shared), on(1, shared), attributed)
	if x := r.expect("delay b-0:8080[b-1:8080] link 0-30 passed"); x.Culprit.Pattern != culprit.PatternConcentrated {
		t.Errorf("it says %q", x.Culprit.Headline())
	}
}

func TestAnIncidentHasAllMovesOfItsRelief(t *testing.T) {
	r := newRig(t)
	r.run(10*time.Second, overloaded(0))
	r.move(0, 1)
	r.run(5 * time.Second)
	r.move(0, 2)
	r.run(time.Minute)
	r.move(0, 3) // this only rebalances
	if x := r.expect("overload b-0:8080[] utilization 0-15 relieved"); x.Moved != 2 {
		t.Errorf("it has %d moves, want 2", x.Moved)
	}
}

func TestABrokerThatIsOnlyOverloadedHasNoWaitingClients(t *testing.T) {
	r := newRig(t)
	r.run(10*time.Second, delayed(0, link))
	r.move(0, 1)
	r.move(0, 2)
	r.run(5*time.Second, delayed(0, link), overloaded(1), overloaded(2))
	r.run(5*time.Second, delayed(0, link), delayed(2, link))
	x := r.ofKind(incident.Delay)[0]
	if len(x.Affected) != 2 || !slices.Equal(x.OnlyOverloaded, []string{loadtest.ID(1)}) {
		t.Errorf("it affects %v, of which %v are only overloaded", x.Affected, x.OnlyOverloaded)
	}
}

func TestALaterStuckTopicIsAnotherIncident(t *testing.T) {
	r := newRig(t)
	r.run(30*time.Second, sweeping(r.Now, ""))
	r.run(4*time.Minute, sweeping(0))
	r.run(30*time.Second, sweeping(r.Now, ""), on(1, func(b *balance.Broker) { b.Sweep.Stuck[0].Topic = "other" }))
	r.run(5*time.Second, sweeping(0))
	r.expect("stuck b-1:8080[] no-progress 0-30 passed", "stuck b-1:8080[] no-progress 270-300 passed")
}

func TestALossIsDatedByItsLastReadingAndNotByTheNext(t *testing.T) {
	r := newRig(t)
	r.run(5*time.Second, lost(0, r.Now))
	r.run(45*time.Second, behind(1, "t/n", 9000), on(1, func(b *balance.Broker) { b.Waits[0].At = r.began + 5000 }))
	if r.run(5 * time.Second); r.ofKind(incident.Lost)[0].End != r.began+10_000 {
		t.Errorf("it ends after %d ms, want 10000", r.ofKind(incident.Lost)[0].End-r.began)
	}
}
