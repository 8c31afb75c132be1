package guard_test

import (
	"testing"

	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

func TestOnlyALaterStartIsARestart(t *testing.T) {
	const day = 86_400_000
	for name, tc := range map[string]struct {
		starts    []int64
		restarted bool
	}{
		"another leader's estimate": {starts: []int64{day, day + 1500, day - 900}},
		"unknown for a while":       {starts: []int64{day, 0, day}},
		"a clock was set":           {starts: []int64{day, day - 120_000}},
		"a restart":                 {starts: []int64{day, day + 60_000}, restarted: true},
		"a restart after a silence": {starts: []int64{day, 0, day + 60_000}, restarted: true},
	} {
		var st guard.State
		c, id := loadtest.New(8, 8), loadtest.ID(1)
		for _, at := range tc.starts {
			c.Now += 5000
			snap := c.Snapshot()
			snap.Brokers[1].StartedAt = at
			st = guard.Observe(st, guard.WithStarts(st, snap), nil, guard.Limits{})
		}
		if (st.Lost[id].Times == 1) != tc.restarted || (st.Seen[id].Since > 0) != tc.restarted {
			t.Errorf("%s: %+v, %+v", name, st.Lost[id], st.Seen[id])
		}
	}
}

// The new start time can arrive with a load report, several cycles after the undrain.
func TestRestartBeforeAnUndrainIsNoLoss(t *testing.T) {
	c, id := loadtest.New(8, 8), loadtest.ID(1)
	c.Now += 3_600_000
	st, restarted := guard.State{Back: map[string]int64{id: c.Now}}, c.Now-10_000
	for _, at := range []int64{1, 1, restarted} {
		c.Now += 5000
		snap := c.Snapshot()
		snap.Brokers[1].StartedAt = at
		st = guard.Observe(st, snap, nil, guard.Limits{})
	}
	if len(st.Lost) > 0 {
		t.Errorf("lost: %+v", st.Lost)
	}
}
