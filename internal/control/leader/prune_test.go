package leader

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics"
)

// unresponsiveLog is a log whose topics' owner answers nothing.
type unresponsiveLog struct {
	topics.Log
	asked atomic.Int32
}

func (l *unresponsiveLog) Publisher(ctx context.Context, _ string, _ topics.PublishOptions) (topics.Publisher, error) {
	l.asked.Add(1)
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestPruningDoesNotWaitForASickBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, sick := topics.NewMemory(topics.MemoryOptions{}), new(unresponsiveLog)
		defer log.Close()
		s := &Service{Log: sick, Clock: cluster.SystemClock{}, Logger: slog.New(slog.DiscardHandler),
			Retention: engine.DefaultRetention}
		d := &driver{Service: s, follower: newFollower(log, s.Clock, guard.Limits{}, s.Logger)}
		defer d.follower.close()
		resume := engine.NewCommand(engine.CommandResume, "operator", time.Now(), time.Second)
		answer := engine.Record{Version: engine.RecordVersion, Kind: engine.KindCommand, Epoch: 1, Command: &resume,
			Answer: &engine.Answer{Done: true}}
		if err := errors.Join(Post(t.Context(), log, resume), newJournal(log).append(t.Context(), []engine.Record{answer}),
			d.follower.follow(t.Context())); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		d.prune(t.Context())
		d.prune(t.Context())
		d.stopPruning()
		if waited := time.Since(began); waited > 0 || sick.asked.Load() != 1 {
			t.Errorf("the leader waited %v for %d passes, want one pass and no wait", waited, sick.asked.Load())
		}
	})
}
