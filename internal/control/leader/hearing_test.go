package leader_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
	"github.com/ballast-lb/ballast/topics"
)

// By the machine's own clock a pause is answered while a move hangs, and no other move begins.
func TestALeaderHearsBesideAMove(t *testing.T) {
	e := simtest.Small(t, map[string]string{shedding: "false"})
	names := process(t, e, "look", engine.Advise, script{}, false).bundles(t)
	w := process(t, e, "one", engine.Govern,
		script{plans: [][]plan.Decision{{transfer(names[0], a, b), transfer(names[1], a, b)}}}, false)
	hangs, goes := make(chan struct{}, 3), make(chan struct{})
	s := w.service
	s.Clock, s.Lock = cluster.SystemClock{}, leader.NewLock(e.Log(), topics.Leader, "one", time.Minute, time.Now)
	s.Mover = acting(func(_ context.Context, d plan.Decision) engine.Outcome {
		hangs <- struct{}{}
		<-goes
		return engine.Outcome{Decision: d, Result: engine.Failed}
	})
	acted := make(chan struct{})
	s.Ended = func(*engine.Cycle) { close(acted) }
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	<-hangs
	k := engine.NewCommand(engine.CommandPause, "anna@desk", time.Now(), time.Minute)
	k.Reason = "moves hang"
	if r, err := leader.Send(t.Context(), e.Log(), e, k); err != nil || !r.Answer.Done {
		t.Errorf("the answer is %+v, %v", r.Answer, err)
	}
	close(goes)
	<-acted
	stop()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	if more := len(hangs); more > 0 {
		t.Errorf("%d moves were begun after the pause", more)
	}
}
