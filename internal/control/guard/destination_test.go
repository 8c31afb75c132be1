package guard_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

func TestOnlyUnplannedRestartsMakeABrokerFlap(t *testing.T) {
	for drained, want := range map[bool]int{false: 2, true: 0} {
		var st guard.State
		c := loadtest.New(8, 8, 8).Add("t/n", 0, 10, 1)
		for _, startedAt := range []int64{1, 0, 2, 3} { // it is absent for one restart, and too quick in the other
			c.Now += 5000
			snap := c.Snapshot()
			if snap.Brokers[2].StartedAt = startedAt; startedAt == 0 {
				snap = snap.Undrained([]string{loadtest.ID(2)})
			}
			if st = guard.Observe(st, snap, nil, guard.Limits{}); drained {
				st = guard.Drain(st, loadtest.ID(2), c.Now)
			}
		}
		snap := guard.WithLosses(st, c.Snapshot())
		move := plan.Decision{Action: plan.Transfer, Bundle: c.Bundles[0].Name, Source: loadtest.ID(0),
			Destination: loadtest.ID(2)}
		v := guard.Check(snap, []plan.Decision{move}, nil, guard.State{}, guard.Limits{})
		if got := snap.Brokers[2].Losses; got != want || (len(v.Run) == 1) != drained {
			t.Errorf("drained %v: %d losses, verdict %+v", drained, got, v)
		}
	}
}

func TestOperatorsCannotMoveToAnUnhealthyBroker(t *testing.T) {
	snap := loadtest.New(8, 8).Add("t/n", 0, 10, 1).Snapshot()
	snap.Brokers[1].Unhealthy = "500"
	move := plan.Decision{Action: plan.Transfer, Bundle: snap.Bundles[0].Name, Source: loadtest.ID(0),
		Destination: loadtest.ID(1), PulsarReason: plan.Admin}
	if v := guard.Check(snap, []plan.Decision{move}, nil, guard.State{}, guard.Limits{}); len(v.Refused) != 1 ||
		v.Refused[0].Why.Code != "BROKER_UNHEALTHY" {
		t.Errorf("got %+v", v)
	}
}

func TestOverloadOutranksFlapping(t *testing.T) {
	for name, tc := range map[string]struct {
		mb      float64 // on the source
		latency float64 // of the destination, ms
		runs    bool
	}{"overloaded": {95, 5, true}, "not overloaded": {60, 5, false}, "slow as well": {95, 900, false}} {
		snap := loadtest.New(8, 8, 8).Add("t/n", 0, tc.mb, 1).Add("t/n", 0, tc.mb, 1).Snapshot()
		to := &snap.Brokers[2]
		to.Losses, to.LostAt, to.PublishLatency, snap.Brokers[0].PublishLatency = 2, snap.Now, tc.latency, 5
		move := plan.Decision{Action: plan.Transfer, Bundle: snap.Bundles[0].Name, Source: loadtest.ID(0),
			Destination: to.ID}
		if v := guard.Check(snap, []plan.Decision{move}, nil, guard.State{}, guard.Limits{}); (v.Run != nil) != tc.runs {
			t.Errorf("%s: %+v", name, v)
		}
	}
}
