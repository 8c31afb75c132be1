package leader_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics"
)

// publishing counts how often somebody wants to publish.
type publishing struct {
	topics.Log
	n atomic.Int64
}

func (l *publishing) Publisher(ctx context.Context, topic string, o topics.PublishOptions) (topics.Publisher, error) {
	l.n.Add(1)
	return l.Log.Publisher(ctx, topic, o)
}

// TestAStandbyStandsInLine: in a day nothing is asked of the cluster, and when the
// holder goes the standby has the lock at once.
func TestAStandbyStandsInLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &publishing{Log: topics.NewMemory(topics.MemoryOptions{})}
		defer log.Close()
		holder := leader.NewLock(log, topics.Leader, "one", time.Second, time.Now)
		if err := holder.Acquire(t.Context(), false); err != nil {
			t.Fatal(err)
		}
		log.n.Store(0)
		var read atomic.Int64
		standBy := func(ctx context.Context, l *leader.Lock) chan error {
			done := make(chan error, 1)
			go func() {
				done <- l.StandBy(ctx, cluster.SystemClock{}, time.Minute, func(context.Context) error {
					read.Add(1)
					return nil
				})
			}()
			return done
		}
		second := leader.NewLock(log, topics.Leader, "two", time.Second, time.Now)
		done := standBy(t.Context(), second)
		ctx, cancel := context.WithCancel(t.Context())
		stopped := standBy(ctx, leader.NewLock(log, topics.Leader, "three", time.Second, time.Now))
		time.Sleep(24*time.Hour + time.Second)
		if log.n.Load() != 2 || read.Load() != 2*24*60 {
			t.Errorf("two standbys asked %d times and read the log %d times", log.n.Load(), read.Load())
		}
		cancel()
		if err := <-stopped; !errors.Is(err, context.Canceled) {
			t.Errorf("a standby that is stopped: %v", err)
		}
		freed := time.Now()
		if err := errors.Join(holder.Release(), <-done, second.Held()); err != nil || time.Since(freed) > 0 {
			t.Errorf("the next one has the lock after %v: %v", time.Since(freed), err)
		}
		if err := second.Acquire(t.Context(), false); err != nil || log.n.Load() != 2 { // as an elector does next
			t.Errorf("it is not kept: %v", err)
		}
	})
}
