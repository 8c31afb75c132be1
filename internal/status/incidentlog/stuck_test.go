package incidentlog

import (
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

func sweeping(since int64, stats ...string) condition {
	return on(1, func(b *balance.Broker) {
		b.Sweep = new(loadstate.Sweep)
		for _, s := range stats {
			b.Sweep.Stuck = append(b.Sweep.Stuck, loadstate.StuckTopic{Topic: "t", Kind: loadstate.StuckWrites, Since: since,
				Stats: s})
		}
	})
}

func TestStuckTopicKeepsItsFirstEvidence(t *testing.T) {
	r := newRig(t)
	r.run(5*time.Second, sweeping(r.began-20_000, "first"), lagging(1))
	if open := r.replay.OpenIncidents(); len(open) != 1 || open[0].Kind != incident.Stuck || len(open[0].Stuck) != 1 {
		t.Fatalf("the log has %+v in the cycle of the finding, want only its incident", open)
	}
	r.elect(new(Tracker))
	r.run(25 * time.Second) // a new leader has yet to sweep
	r.run(30*time.Second, sweeping(0))
	r.run(30*time.Second, sweeping(r.Now, "second"))
	r.tracker.Ended(&engine.Outcome{Result: engine.Done, Millis: 100,
		Decision: plan.Decision{Action: plan.Unload, Source: loadtest.ID(1), Topic: "t"}}, r.Now)
	r.run(5*time.Second, sweeping(0))
	x := r.expect("stuck " + loadtest.ID(1) + "[] no-progress -20-90 relieved")
	if len(x.Stuck) != 1 || x.Stuck[0].Stats != "first" || x.Unloaded != 1 || x.Moved != 0 {
		t.Errorf("got %+v", x)
	}
}
