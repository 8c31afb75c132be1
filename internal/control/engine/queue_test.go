package engine_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

func moveAllTo(broker string) (args engine.MoveArgs) {
	for _, name := range names {
		args.Decisions = append(args.Decisions, transfer(name, a, broker))
	}
	return args
}

func TestInheritedManualMoves(t *testing.T) {
	forbid := func(l *cluster.Look) {
		l.Snapshot.Policies = policy.New(nil, nil, nil, map[string]string{"": "503 Service Unavailable"})
	}
	for name, tc := range map[string]struct {
		after  time.Duration
		change func(*cluster.Look)
		moved  float64 // MB/s, of which 10 were in flight
	}{
		"continue":          {time.Second, nil, 30},
		"expire":            {3 * time.Minute, nil, 10},
		"check policies":    {time.Second, forbid, 10},
		"wait while frozen": {time.Second, func(l *cluster.Look) { l.Frozen = []plan.Reason{{Code: "X"}} }, 10},
	} {
		r := newRig(t, script{})
		r.ask(true, engine.CommandMove, moveAllTo(b))
		r.now, r.change = r.now.Add(tc.after), tc.change
		r.failover()
		r.land()
		if r.run(time.Minute); r.shop.carries(b) != tc.moved {
			t.Errorf("%s: %v MB/s moved, want %v", name, r.shop.carries(b), tc.moved)
		}
	}
}

func TestManualMovesRespectDrains(t *testing.T) {
	r := newRig(t, script{})
	r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: c})
	if text := r.ask(false, engine.CommandMove, moveAllTo(c)); !strings.Contains(text, "GUARD_DRAINING") {
		t.Errorf("refusal: %s", text)
	}
	r.ask(true, engine.CommandMove, moveAllTo(b))
	r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: b})
	if r.land(); len(r.begun) > 0 {
		t.Errorf("a queued move to a draining broker started: %+v", r.begun)
	}
}

func TestAManualMoveNeedsNoReportOfItsOwner(t *testing.T) {
	r := newRig(t, script{})
	r.change = func(l *cluster.Look) { l.Snapshot = l.Snapshot.WithOwners(map[string]string{names[0]: ""}) }
	r.ask(true, engine.CommandMove, engine.MoveArgs{Decisions: []plan.Decision{transfer(names[0], a, b)}})
	if r.land(); r.shop.owner[names[0]] != b {
		t.Errorf("the bundle is on %s, want %s", r.shop.owner[names[0]], b)
	}
}

func TestDrainConcurrency(t *testing.T) {
	for load, want := range map[float64]int{0: 4, 0.05: 4, 10: 1} {
		r := newRig(t, script{})
		clear(r.shop.owner)
		for i := range 40 {
			name := fmt.Sprintf("%s/0x%08x_0x%08x", ns, i<<20, (i+1)<<20)
			r.shop.owner[name], r.shop.load[name] = a, load
		}
		r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: a})
		during, most, moved := r.cycle.Plan.Outcome.String(), 0, 0
		for ; len(r.begun) > 0; r.land() {
			most, moved = max(most, len(r.begun)), moved+1
		}
		if most != want || moved != 40 {
			t.Errorf("%v MB/s each: %d moves, %d at once; want 40, %d at once", load, moved, most, want)
		}
		r.observe()
		if after := r.cycle.Plan.Outcome.String(); !strings.Contains(during, "is draining") ||
			!strings.Contains(after, "is drained") {
			t.Errorf("during the drain %q, after it %q", during, after)
		}
	}
}
