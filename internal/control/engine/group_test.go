package engine_test

import (
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
)

// planGroup returns a rig that has planned one group of three moves, within a budget of bundles; 0 = none.
func planGroup(t *testing.T, budget int) *rig {
	var group []plan.Decision
	for _, bundle := range names[:3] {
		d := transfer(bundle, a, b)
		d.Group = names[0]
		group = append(group, d)
	}
	r := newRig(t, script{plans: [][]plan.Decision{group}})
	r.options.Limits.BundlesPerCycle = budget
	r.failover()
	r.now = r.now.Add(r.options.Interval)
	r.observe()
	return r
}

func TestGroupRunsWholeOrStops(t *testing.T) {
	for name, tc := range map[string]struct {
		first  engine.Result
		budget int
		begun  int
	}{
		"room is made":       {first: engine.Done, begun: 3},
		"a move fails":       {first: engine.Failed, begun: 1},
		"a move is skipped":  {first: engine.Skipped, begun: 1},
		"the budget is less": {budget: 2},
	} {
		r := planGroup(t, tc.budget)
		var begun []string
		for len(r.begun) > 0 {
			m := r.begun[0]
			if begun = append(begun, m.Decision.Bundle); tc.first == engine.Done {
				r.land()
				continue
			}
			r.begun = r.begun[1:]
			r.step(engine.Ended{Key: m.Key, Outcome: engine.Outcome{Decision: m.Decision, Result: tc.first}})
		}
		if len(begun) != tc.begun || tc.first == engine.Done && begun[2] != names[0] {
			t.Errorf("%s: %v started, want %d with %s last", name, begun, tc.begun, names[0])
		}
	}
}

func TestAStopSkipsEachMoveOfAGroupOnce(t *testing.T) {
	r := planGroup(t, 0)
	skipped := map[string]int{}
	out := r.engine.Step(r.now, engine.Stopping{Why: "stopped"})
	for _, record := range out.Store {
		if record.Outcome != nil {
			skipped[record.Outcome.Decision.Bundle]++
		}
	}
	if len(r.begun) != 1 || len(skipped) != 2 || skipped[names[0]] != 1 || len(out.Ended) > 0 {
		t.Errorf("beside %d moves in flight, skipped %v and ended %d cycles", len(r.begun), skipped, len(out.Ended))
	}
}
