package leader_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/control/leader"
)

// Refusals one after the other hold everything for a minute and no more: what is left of the plan is skipped, which
// counts as no failure, one further bundle's refusal holds for two minutes, and an operator ends the hold.
func TestAHoldBeginsWithinAPlan(t *testing.T) {
	w := newTown(4, 12)
	defer w.stop()
	var moves []plan.Decision
	for _, bundle := range w.bundles() {
		moves = append(moves, transfer(bundle, a, b))
	}
	w.manager = script{plans: [][]plan.Decision{moves}}
	w.options = func(s *leader.Service) {
		s.Engine.Limits = guard.Limits{MovesAtOnce: 4, FailureCoolDown: 1}
		s.Mover = acting(func(_ context.Context, d plan.Decision) engine.Outcome {
			return engine.Outcome{Decision: d, Result: engine.Refused, Why: "403 Forbidden", Attempts: 1}
		})
	}
	w.start()
	counts := func(from time.Time) (refused, held int) {
		for _, out := range w.outcomes(from) {
			switch {
			case out.Result == engine.Refused:
				refused++
			case out.Result == engine.Skipped && strings.HasPrefix(out.Why, guard.BackingOff.ID+": nothing moves until"):
				held++
			}
		}
		return refused, held
	}
	begun := w.now
	w.run(9 * time.Second)
	if refused, held := counts(begun); refused != 3 || held != 9 {
		t.Errorf("of 12 moves %d were refused and %d held back, want 3 and 9", refused, held)
	}
	w.run(45 * time.Second)
	if refused, _ := counts(begun); refused != 3 {
		t.Errorf("%d were tried within the minute", refused)
	}
	w.run(60 * time.Second)
	if refused, held := counts(begun); refused != 7 || held != 17 {
		t.Errorf("after the minute %d were refused and %d held back, want 7 (three retries, one new) and 17", refused, held)
	}
	if answer := w.order(t, engine.CommandResume, reason("permissions are mended")); !answer.Done ||
		!strings.Contains(answer.Text, "nothing moves until") {
		t.Errorf("resume: %+v", answer)
	}
	w.run(12 * time.Second)
	if refused, _ := counts(begun); refused != 14 {
		t.Errorf("after it was resumed %d were refused, want 14 (four retries, three new)", refused)
	}
}

// What is left of a plan of a process whose clock was ahead is not carried out: how old it is cannot be told.
func TestAPlanFromTheFutureIsNotCarriedOut(t *testing.T) {
	for _, tc := range []struct {
		ahead time.Duration
		runs  bool
	}{{2 * time.Second, true}, {50 * time.Second, false}} {
		w := newTown(5, 12)
		w.options = func(s *leader.Service) { s.Lock.Lease = time.Second }
		w.start().ahead = tc.ahead
		for len(w.requests) == 0 {
			w.run(20 * time.Millisecond)
		}
		w.procs[0].kill()
		begun := w.now
		w.start()
		w.run(4 * time.Second)
		fromFuture, others := 0, 0
		for _, out := range w.outcomes(begun) {
			switch {
			case out.Inherited:
			case strings.Contains(out.Why, "by the clock of another process"):
				fromFuture++
			default:
				others++
			}
		}
		if tc.runs && (others == 0 || fromFuture > 0) || !tc.runs && (others > 0 || fromFuture == 0) {
			t.Errorf("%v ahead: %d were not carried out for that, %d others ended", tc.ahead, fromFuture, others)
		}
		w.stop()
	}
}
