package incidentlog

import (
	"fmt"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// ofKind returns the stored incidents of a kind.
func (r *rig) ofKind(kind incident.Kind) (found []*incident.Incident) {
	for _, record := range r.list.All() {
		if record.Incident.Kind == kind {
			found = append(found, record.Incident)
		}
	}
	return found
}

func TestAFailureInALongOverloadHasItsOwnStartAndEnd(t *testing.T) {
	r := newRig(t)
	r.run(5*time.Minute, overloaded(0))
	failed := r.Now
	r.run(time.Minute, silent(0))
	r.run(10*time.Minute, overloaded(0))
	got := r.ofKind(incident.Failing)
	if len(got) != 1 || got[0].Start < failed-onsetTime || got[0].End == 0 || len(r.ofKind(incident.Overload)) == 0 {
		t.Errorf("%d failures and %d overloads: %+v", len(got), len(r.ofKind(incident.Overload)), got)
	}
}

func TestAFullClusterHidesNoDelay(t *testing.T) {
	r, full := newRig(t), []condition{overloaded(0), overloaded(1), overloaded(2), overloaded(3)}
	r.run(time.Minute, full...)
	r.run(20*time.Second, append(full, delayed(2, link))...)
	if got := r.ofKind(incident.Delay); len(got) != 1 || got[0].Broker != loadtest.ID(2) {
		t.Errorf("the delays are %+v", got)
	}
}

func TestAnOpenIncidentDoesNotGrowWithEveryReplacedBroker(t *testing.T) {
	r := newRig(t)
	for i := range 2 * maxAffected {
		r.run(5*time.Second, delayed(0, loadstate.CauseStorage), delayed(3, loadstate.CauseStorage), func(o *Observation) {
			o.Cycle.Snapshot.Brokers[3].ID = fmt.Sprint("pod-", i)
			o.Cycle.Snapshot.Index()
		})
	}
	got := r.ofKind(incident.Delay)
	if len(got) != 1 || len(got[0].Affected) != maxAffected || got[0].Concerns("pod-0") || got[0].End != 0 {
		t.Errorf("want one open delay with the last %d brokers, got %+v", maxAffected, got)
	}
}

func TestAnEndedIncidentDoesNotReopenDaysLater(t *testing.T) {
	r := newRig(t)
	r.run(10*time.Second, delayed(0, link))
	r.run(10 * time.Second)
	r.Now += (48 * time.Hour).Milliseconds()
	r.elect(new(Tracker))
	r.run(10*time.Second, delayed(0, link))
	if got := r.ofKind(incident.Delay); len(got) != 2 {
		t.Errorf("%d incidents, want 2", len(got))
	}
}
