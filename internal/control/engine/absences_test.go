package engine_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/ui/logtext"
)

var audit = engine.Absent{Topic: "persistent://" + ns + "/orders", Subscription: "audit", Before: 9, Now: 3}

// end completes the oldest move in flight with an outcome.
func (r *rig) end(out engine.Outcome) {
	m := r.begun[0]
	r.begun, r.shop.owner[m.Decision.Bundle], out.Decision = r.begun[1:], out.Owner, m.Decision
	r.step(engine.Ended{Key: m.Key, Outcome: out})
}

// insistent is a strategy that always plans the same moves.
type insistent struct {
	script
	moves *[]plan.Decision
}

func (w insistent) Shed(_ *balance.Snapshot, st balance.State, _ balance.Rand,
	_ *plan.Trace) (plan.Plan, balance.State) {
	return plan.Plan{Decisions: slices.Clone(*w.moves)}, st
}

// strand moves the first bundle to b, where consumers stay away.
func strand(t *testing.T) (*rig, *[]plan.Decision) {
	moves := new([]plan.Decision)
	r := newRig(t, insistent{moves: moves})
	r.ask(true, engine.CommandMove, engine.MoveArgs{Decisions: []plan.Decision{transfer(names[0], a, b)}})
	r.end(engine.Outcome{Result: engine.Done, Owner: b, Absent: []engine.Absent{audit}})
	return r, moves
}

func TestAbsentClientsHoldBalancingOnTheirBroker(t *testing.T) {
	relief := transfer(names[1], a, b)
	relief.Why.Code = "PREVENTS_OVERLOAD"
	for name, tc := range map[string]struct {
		d     plan.Decision
		after time.Duration
		held  bool
	}{
		"to that broker":  {transfer(names[1], a, b), time.Minute, true},
		"between others":  {transfer(names[1], a, c), time.Minute, false},
		"overload relief": {relief, time.Minute, false},
		"much later":      {transfer(names[1], a, b), 16 * time.Minute, false},
	} {
		r, moves := strand(t)
		r.failover()
		*moves, r.now = []plan.Decision{tc.d}, r.now.Add(tc.after)
		r.observe()
		v := r.cycle.Verdict
		if held := len(v.Refused) == 1 && v.Refused[0].Why.Code == guard.ClientsAbsent.ID; held != tc.held ||
			!held && len(v.Run) != 1 {
			t.Errorf("%s: %+v", name, v)
		}
	}
}

func TestAbsentClientsAreTracked(t *testing.T) {
	asked := []engine.Absent{audit}
	for want, then := range map[string]func(*rig){
		`clients reconnected: 9 consumers of subscription "audit"`: func(r *rig) { r.step(engine.Recounted{Asked: asked}) },
		"no longer waiting for 6 of 9": func(r *rig) {
			r.now = r.now.Add(time.Hour)
			r.step(engine.Recounted{Asked: asked, Absent: asked})
		},
		"no longer waiting for 6 of 9 consumers": func(r *rig) { r.ask(true, engine.CommandResume, nil) },
	} {
		r, _ := strand(t)
		r.step(engine.Recounted{Asked: asked, Absent: asked})
		r.now = r.now.Add(5 * time.Second)
		if out := r.engine.Step(r.now, engine.Tick{}); !slices.Equal(out.Recount, asked) {
			t.Errorf("recount of %v", out.Recount)
		}
		if state := r.engine.State(); !strings.Contains(state.Guard.Pace.Why, "did not reconnect") ||
			state.Guard.Pace.Strikes > 0 {
			t.Errorf("pace %+v", state.Guard.Pace)
		}
		then(r)
		story := strings.Join(logtext.Explain(r.log, logtext.Filter{Bundle: names[0]}), "\n")
		if !strings.Contains(story, `but 6 clients did not reconnect: 6 of 9 consumers of subscription "audit" on `+
			audit.Topic) || !strings.Contains(story, want) {
			t.Errorf("want %q in:\n%s", want, story)
		}
		if r.engine.State().Absent != nil || r.replay.State.Absent != nil {
			t.Errorf("%s: still tracking %v", want, r.replay.State.Absent)
		}
	}
}

func TestABrokerThatServesNothingReceivesNoMore(t *testing.T) {
	r := newRig(t, script{})
	r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: a})
	faulty := r.begun[0].Decision.Destination
	r.end(engine.Outcome{Result: engine.Failed, Owner: a, Faulty: faulty})
	for len(r.begun) > 0 {
		r.land()
	}
	r.failover()
	if r.run(30 * time.Second); r.shop.carries(a)+r.shop.carries(faulty) > 0 {
		t.Errorf("%s does not serve bundles, and the drain ended with %v", faulty, r.shop.owner)
	}
	back := engine.MoveArgs{Decisions: []plan.Decision{transfer(names[0], r.shop.owner[names[0]], faulty)}}
	if text := r.ask(false, engine.CommandMove, back); !strings.Contains(text, "did not serve") {
		t.Errorf("refusal: %s", text)
	}
	r.now = r.now.Add(time.Second)
	r.ask(true, engine.CommandResume, nil)
	r.ask(true, engine.CommandMove, back)
}
