package replay

import (
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	stored "github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/status/incidentlog"
)

// lossesBetween returns the brokers that have left or restarted between two observations.
func lossesBetween(before, snap *balance.Snapshot) map[string]guard.Loss {
	lost := map[string]guard.Loss{}
	for i := range before.Brokers {
		b := &before.Brokers[i]
		if k := snap.BrokerIndex(b.ID); k < 0 || cluster.Restarted(b.StartedAt, snap.Brokers[k].StartedAt) {
			lost[b.ID] = guard.Loss{Times: 1, At: snap.Now}
		}
	}
	return lost
}

// The recording is of three real Modular brokers that were all stopped and started again. The first one back was never
// seen absent, and had its earlier start time in the leader's first observation. It received all bundles, which
// overloaded it while its clients were served. The recording lacks ticks and samples, so it cannot be verified.
func TestAStopOfAllBrokersIsOneIncidentUntilItsClientsAreServed(t *testing.T) {
	const stoppedAt, servedAt = 1799064143000, 1799064177000 // Unix ms
	tracker, before := incidentlog.Tracker{Reported: true}, new(balance.Snapshot)
	var list incidentlog.List
	steps, inputs := open(t, "testdata/stop-all").Steps(), new(inputStream)
	defer steps.Close()
	for steps.Next() {
		if steps.Step() == nil {
			inputs = new(inputStream)
			continue
		}
		event, _, err := inputs.decode(steps.Step().Event, steps.Step().Input)
		check(t, err)
		if ended, ok := event.(engine.Ended); ok {
			tracker.Ended(&ended.Outcome, steps.Time().UnixMilli())
		} else if snap := snapshotOf(event); snap != nil {
			cy := &engine.Cycle{At: snap.Now, Mode: engine.Govern, Snapshot: snap}
			tracker.Observe(incidentlog.Observation{Cycle: cy, Load: status.LoadOf(cy), Interval: 5000,
				Lost: lossesBetween(before, snap)})
			before = snap
		}
		for _, x := range tracker.Changed(steps.Time().UnixMilli()) {
			list.Add(&engine.Record{Incident: &x})
		}
	}
	check(t, steps.Err())
	got := list.All()
	if len(got) != 1 {
		t.Fatalf("%d incidents, want 1", len(got))
	}
	x := got[0].Incident
	if early, late := stoppedAt-x.Start, x.End-servedAt; max(early, -early, late, -late) > 20_000 {
		t.Errorf("it lasts from %d to %d, want from %d to %d", x.Start, x.End, stoppedAt, servedAt)
	}
	if x.Kind != stored.Lost || !x.AllLost || len(x.LostBrokers()) != 3 || x.MissesClients() {
		t.Errorf("%s of %v, with %d of %d clients missing; want the loss of all brokers", x.Kind, x.LostBrokers(),
			x.Missing, x.Clients)
	}
}
