package incidentlog

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/status"
)

// rig has four calm brokers with one bundle each, and a tracker whose incidents go through a decision log.
type rig struct {
	*loadtest.Cluster
	t          *testing.T
	began      int64
	tracker    *Tracker
	replay     *engine.Replay
	list       List
	epoch, seq int64
	planned    int64 // the leader's last cycle
	standby    bool  // the tracker's process does not lead, nor does another
}

func newRig(t *testing.T) *rig {
	r := &rig{Cluster: loadtest.New(8, 8, 8, 8), t: t, tracker: new(Tracker), replay: engine.NewReplay(guard.Limits{}),
		epoch: 1}
	for i := range r.Cores {
		r.Add("t/n", i, 40, 3)
	}
	r.run(time.Minute)
	r.began = r.Now
	return r
}

// condition changes an observation before the status judges it.
type condition func(*Observation)

// run observes every 5s, beginning now.
func (r *rig) run(d time.Duration, conditions ...condition) {
	for end := r.Now + d.Milliseconds(); r.Now < end; r.Now += 5000 {
		if !r.standby {
			r.planned = r.Now
		}
		o := Observation{Cycle: &engine.Cycle{At: r.planned, Mode: engine.Govern, Snapshot: r.Snapshot()}, Interval: 5000}
		for i := range r.Cores {
			o.Cycle.Snapshot.Brokers[i].Delay.Probe = 2
		}
		for _, apply := range conditions {
			apply(&o)
		}
		o.Load = status.LoadOf(o.Cycle)
		r.tracker.Observe(o)
		for _, x := range r.tracker.Changed(r.Now) {
			if !r.standby {
				r.store(engine.Record{Kind: engine.KindIncident, Epoch: r.epoch, Incident: &x})
			}
		}
	}
}

func (r *rig) store(record engine.Record) {
	r.seq++
	record.Version, record.At, record.Seq = engine.RecordVersion, r.Now, r.seq
	payload, err := json.Marshal(record)
	if err != nil {
		r.t.Fatal(err)
	}
	r.replay.Apply(record.Key(), payload)
	r.list.Add(&record)
}

func (r *rig) elect(next *Tracker) {
	r.tracker, r.standby, r.epoch = next, false, r.epoch+1
	r.store(engine.Record{Kind: engine.KindLeader, Epoch: r.epoch, Leader: &engine.Leadership{What: engine.Leads}})
	next.Elected(r.replay.OpenIncidents(), r.planned)
}

func (r *rig) move(from, to int) {
	r.tracker.Ended(&engine.Outcome{Result: engine.Done, Owner: loadtest.ID(to), Millis: 500,
		Decision: plan.Decision{Action: plan.Transfer, Source: loadtest.ID(from), Destination: loadtest.ID(to)}}, r.Now)
}

// expect lets the incidents close, compares them oldest first, with their times in seconds, and returns the first.
func (r *rig) expect(want ...string) (first *incident.Incident) {
	r.t.Helper()
	r.run(11 * time.Minute)
	var got []string
	for _, record := range r.list.All() {
		first = record.Incident
		got = slices.Insert(got, 0, fmt.Sprintf("%s %s%v %s %d-%d %s", first.Kind, first.Broker, first.Affected, first.Cause,
			(first.Start-r.began)/1000, (first.End-r.began)/1000, first.Outcome))
	}
	if diff := cmp.Diff(want, got); diff != "" {
		r.t.Fatalf("incidents (-want +got):\n%s", diff)
	}
	if open := r.replay.OpenIncidents(); len(open) > 0 {
		r.t.Errorf("not closed: %+v", open)
	}
	return first
}

func on(broker int, change func(*balance.Broker)) condition {
	return func(o *Observation) { change(&o.Cycle.Snapshot.Brokers[broker]) }
}

func overloaded(broker int) condition {
	return on(broker, func(b *balance.Broker) { b.Load.CPU.Usage = 0.95 * b.Load.CPU.Limit })
}

func delayed(broker int, cause loadstate.Cause) condition {
	return on(broker, func(b *balance.Broker) {
		b.Delay = balance.Delay{State: balance.DelayWaiting, Wait: 4000, Cause: cause,
			Shared: cause == loadstate.CauseStorage}
	})
}

func lagging(broker int) condition {
	return on(broker, func(b *balance.Broker) {
		b.Delay.Cause = loadstate.CauseApplication
		b.Waits = []loadstate.TopicWait{{Topic: "t/n/reminders", Bundle: "t/n/0x00000000_0xffffffff", Longest: 9000}}
	})
}

func unprobed(broker int) condition {
	return on(broker, func(b *balance.Broker) { b.Delay = balance.Delay{} })
}

func silent(broker int) condition {
	return on(broker, func(b *balance.Broker) { b.Stale, b.Load = plan.Reason{Code: "STALE_NO_ANSWER"}, nil })
}

// lost has the guard count a loss at a time.
func lost(broker int, at int64) condition {
	return func(o *Observation) { o.Lost = map[string]guard.Loss{loadtest.ID(broker): {Times: 1, At: at}} }
}
