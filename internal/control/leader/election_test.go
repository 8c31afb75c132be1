package leader_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
	"github.com/ballast-lb/ballast/topics"
)

// slowToRefuse is a log that also takes 11s to refuse a publisher while it is broken, as a starved broker did.
type slowToRefuse struct{ unwritable }

func (l slowToRefuse) Publisher(ctx context.Context, topic string, o topics.PublishOptions) (topics.Publisher, error) {
	if l.broken.Load() {
		time.Sleep(11 * time.Second)
		return nil, errors.New("ServiceNotReady")
	}
	return l.unwritable.Publisher(ctx, topic, o)
}

func TestAnElectionFollowsARescueAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := process(t, simtest.Small(t, nil), "one", engine.Govern, script{}, true)
		var broken atomic.Bool
		s, rescued := w.inRealTime(&broken), make(chan struct{})
		s.Pause = time.Second
		s.Lock = leader.NewLock(slowToRefuse{unwritable{w.Log(), &broken}}, topics.Leader, "one", time.Second, time.Now)
		s.TakeOvers = leader.NewTakeOvers(w.Log(), leader.Locked(w.Embedded, s.Lock), "one", time.Now)
		s.Rescue = func(context.Context, []string) []engine.Outcome {
			if broken.Load() {
				time.Sleep(12 * time.Second)
				broken.Store(false)
				close(rescued)
			}
			return nil
		}
		done := make(chan error, 1)
		go func() { done <- s.Run(t.Context()) }()
		t.Cleanup(func() { <-done })
		time.Sleep(time.Minute)
		broken.Store(true)
		<-rescued
		if time.Sleep(time.Second); s.Lock.Held() != nil {
			t.Errorf("a second after the rescue: %v", s.Lock.Held())
		}
	})
}

// stuckPublishers is a log whose publishers never follow a move of their topic.
type stuckPublishers struct {
	topics.Log
	moved *atomic.Bool
}

func (l stuckPublishers) Publisher(ctx context.Context, topic string, o topics.PublishOptions) (topics.Publisher,
	error) {
	if l.moved.Load() {
		return l.Log.Publisher(ctx, topic, o)
	}
	return unwritable{l.Log, l.moved}.Publisher(ctx, topic, o)
}

func TestAnElectionDoesNotWriteToTheLastTermsOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := process(t, simtest.Small(t, nil), "one", engine.Govern, script{}, true)
		var broken, moved atomic.Bool
		var epoch atomic.Int64
		s := w.inRealTime(&broken)
		s.Pause, s.Log = time.Second, stuckPublishers{w.Log(), &moved}
		s.Stepped = func(_ *engine.Engine, _ time.Time, event engine.Event, _ engine.Effects) {
			if elected, ok := event.(engine.Elected); ok {
				epoch.Store(elected.Epoch)
			}
		}
		done := make(chan error, 1)
		go func() { done <- s.Run(t.Context()) }()
		t.Cleanup(func() { <-done })
		time.Sleep(time.Minute)
		broken.Store(true)
		time.Sleep(20 * time.Second)
		moved.Store(true)
		broken.Store(false)
		if time.Sleep(time.Minute); epoch.Load() != 2 {
			t.Errorf("it leads in epoch %d, want 2", epoch.Load())
		}
	})
}
