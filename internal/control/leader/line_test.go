package leader_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
	"github.com/ballast-lb/ballast/topics"
)

// forgetful is a log that never answers a publisher that was in line before the topic moved, like a broker that has
// unloaded it. The next owner answers: the standby needs that if its try meets one of the failed leader's.
type forgetful struct {
	topics.Log
	moved *atomic.Bool
	tries *atomic.Int32 // to take the lock without waiting
}

func (l forgetful) Publisher(ctx context.Context, topic string, o topics.PublishOptions) (topics.Publisher, error) {
	if !o.Wait {
		l.tries.Add(1)
	} else if !l.moved.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return l.Log.Publisher(ctx, topic, o)
}

func TestAStandbyFollowsTheLockToItsNextOwner(t *testing.T) {
	for name, leaderFails := range map[string]bool{"the leader has failed": true, "the leader is working": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := simtest.Small(t, nil)
				var broken, moved atomic.Bool
				var tries atomic.Int32
				first := process(t, e, "one", engine.Govern, script{}, true).inRealTime(&broken)
				second := process(t, e, "two", engine.Govern, script{}, true).inRealTime(new(atomic.Bool))
				second.Pause = 0
				second.Lock = leader.NewLock(forgetful{e.Log(), &moved, &tries}, topics.Leader, "two", time.Second, time.Now)
				second.TakeOvers = leader.NewTakeOvers(e.Log(), leader.Locked(e, second.Lock), "two", time.Now)
				for _, s := range []*leader.Service{first, second} {
					done := make(chan error, 1)
					go func() { done <- s.Run(t.Context()) }()
					t.Cleanup(func() { <-done })
					time.Sleep(time.Minute)
				}
				broken.Store(leaderFails)
				defer broken.Store(false)
				time.Sleep(20 * time.Second)
				before := tries.Load()
				moved.Store(true)
				e.Log().Disconnect(topics.Leader)
				e.Log().Reconnect(topics.Leader)
				time.Sleep(time.Second)
				if leads, tried := second.Lock.Held() == nil, tries.Load() > before; leads != leaderFails || tried != leads {
					t.Errorf("the standby tried to take the lock: %v, and holds it: %v", tried, leads)
				}
			})
		})
	}
}
