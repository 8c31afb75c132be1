package dashboard

import (
	"context"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
)

// electionTime is how long a new instance waits for an election before it reports that there is no leader.
const electionTime = 30 * time.Second

// mirror keeps a standby's status current until ctx ends. The leader logs only changes and heartbeats, so the standby
// combines the leader's last logged cycle with its own observation, once per interval and after every new record.
// While there is no leader it shows its own observation alone.
func (h *Hub) mirror(ctx context.Context, e Engine) error {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var due time.Time
	started, shown := time.Now(), ""
	for seen := 0; ; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
		leader, _ := h.leader()
		electing := leader == "" && h.Last() == nil && time.Since(started) < electionTime
		if electing || leader == h.about.Instance || leader == shown && h.log.count() == seen && time.Now().Before(due) {
			continue
		}
		seen, due, shown = h.log.count(), time.Now().Add(h.about.Interval), leader
		cy := h.leaderless()
		if cy.Blind = nil; leader != "" {
			cy = lastCycle(h.log.all(), leader)
		}
		if cy == nil {
			continue
		}
		h.log.stands(cy)
		var err error
		if cy.Snapshot, err = e.Look(ctx); err != nil {
			cy.Blind = []plan.Reason{engine.NoLook.Because(plan.S("error", err.Error()))}
		}
		h.update(cy, true, leader)
		h.watchIncidents(cy, leader)
	}
}

// lastCycle returns the last cycle that an instance logged, with its outcomes so far, or nil.
func lastCycle(records []engine.Record, instance string) *engine.Cycle {
	for _, t := range slices.Backward(cyclesOf(records)) {
		if t.Kind == engine.KindPlan && t.Instance == instance {
			return t.cycle()
		}
	}
	return nil
}

// observedAt returns when the snapshot of a cycle was taken, in Unix ms. On a standby that is later than the cycle.
func observedAt(cy *engine.Cycle) int64 { return max(cy.At, cy.Snapshot.Now) }
