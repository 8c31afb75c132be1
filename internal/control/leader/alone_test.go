package leader_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
)

// Where nobody leads a command leads for a moment, and moves nothing by itself. The next leader heeds what was
// ordered, and plans as the last one would have.
func TestACommandLeadsForAMoment(t *testing.T) {
	w := newTown(21, 12)
	defer w.stop()
	last := w.start()
	w.run(25 * time.Second)
	if answer := w.order(t, engine.CommandDrain, drainOf(b)); !answer.Done {
		t.Fatal(answer.Text)
	}
	w.run(15 * time.Second)
	if w.on(b) > 0 {
		t.Fatalf("%d bundles are left", w.on(b))
	}
	last.kill()
	w.options = func(s *leader.Service) { s.Engine.Manager, s.TakeOvers = nil, nil }
	alone := w.start()
	for _, want := range []bool{true, false} { // the second time nothing is drained
		if answer := w.order(t, engine.CommandUndrain, drainOf(b)); answer.Done != want {
			t.Fatalf("undrain: %+v", answer)
		}
	}
	undrained := w.now
	w.run(20 * time.Second)
	if n := len(w.since(undrained, engine.KindIntent)) + len(w.since(undrained, engine.KindPlan)); n > 0 {
		t.Errorf("it wrote %d plans and intents that nobody ordered", n)
	}
	alone.kill()
	w.options = nil
	begun := w.now
	w.start()
	w.run(60 * time.Second)
	if w.on(b) == 0 {
		t.Error("the next leader moves nothing to the broker")
	}
	toys := 0
	for _, e := range w.records() {
		if e.Kind == engine.KindLeader && e.Leader.Memory != "" {
			t.Errorf("a leader cannot go on: %s", e.Leader.Memory)
		}
		if e.Kind == engine.KindPlan && len(e.Plan.Strategy) > 4 && e.Plan.Strategy[:4] == "toy " {
			if toys++; e.Plan.Strategy != fmt.Sprintf("toy %d", toys) {
				t.Errorf("after %d plans comes %q: the strategy's state was lost", toys-1, e.Plan.Strategy)
			}
		}
	}
	if plans := w.since(begun, engine.KindPlan); len(plans) == 0 || plans[0].Plan.Outcome.Code == engine.PlannedWork.ID {
		t.Errorf("the next leader begins with %+v", plans)
	}
}
