package leader_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

func TestCommandsAreAcknowledgedWhileAnObservationHangs(t *testing.T) {
	w := drainTown(1)
	defer w.stop()
	hangs := false
	w.options = func(s *leader.Service) {
		p := s.Viewer.(*proc)
		s.Viewer = viewerFunc{p, func(ctx context.Context, now time.Time) (*cluster.Look, error) {
			if hangs {
				p.wait(time.Hour)
			}
			return p.Look(ctx, now)
		}}
	}
	w.start()
	w.run(5 * time.Second)
	hangs = true
	for _, what := range []string{engine.CommandDrain, engine.CommandMove, engine.CommandApprove, engine.CommandUndrain,
		engine.CommandPause, engine.CommandResume} {
		sent := w.now
		answer := w.order(t, what, func(k *engine.Command) { drainOf(a)(k); k.Ack = true })
		interim := what == engine.CommandMove || what == engine.CommandApprove
		if took := w.now.Sub(sent); took > 2*time.Second || answer.Begun != interim || answer.Done == interim {
			t.Errorf("%s after %v: %+v", what, took, answer)
		}
	}
	if answer := w.order(t, engine.CommandMove, reason("")); answer.Begun || answer.Done {
		t.Errorf("an earlier release's sender got %+v, want only the expiry", answer)
	}
}

func TestSubmit(t *testing.T) { synctest.Test(t, testSubmit) }

func testSubmit(t *testing.T) {
	w := drainTown(1)
	defer w.stop()
	var services []*leader.Service
	w.options = func(s *leader.Service) { services = append(services, s) }
	for range 2 {
		w.start()
		w.run(time.Second)
	}
	k := engine.With(engine.NewCommand(engine.CommandDrain, "test", w.now, 0), engine.DrainArgs{Broker: a, Owner: "pod"})
	if _, err := services[1].Submit(t.Context(), k); !errors.Is(err, leader.ErrNotHolder) {
		t.Errorf("on the standby: %v", err)
	}
	var answer engine.Answer
	go func() { answer, _ = services[0].Submit(t.Context(), k) }()
	synctest.Wait()
	w.run(time.Minute)
	synctest.Wait()
	state, leading := services[0].State()
	progress := services[0].Progress()
	if !answer.Done || !leading || state.Drains[a].Owner != "pod" || len(progress) != 1 || !progress[0].Empty() {
		t.Errorf("answer %+v, leading %t, drains %v, progress %v", answer, leading, state.Drains, progress)
	}
}
