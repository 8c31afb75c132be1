package leader

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/ballast-lb/ballast/topics"
)

const (
	// rescueLimit bounds how long an election waits for a rescue, because a frozen broker never completes one.
	rescueLimit = 15 * time.Second
	rescuePoll  = 100 * time.Millisecond
)

// errLineLost means that the lock's topic may have moved, and that no leader has followed it.
var errLineLost = errors.New("the leader is silent, and the lock may have another owner")

// standBy waits until it is time to try again: in line for the lock, or, after this process could not lead, for long
// enough after it released the lock that another one gets its turn.
func (s *Service) standBy(ctx context.Context, unfit bool, released time.Time) error {
	pause := cmp.Or(s.Pause, standbyPause)
	if unfit {
		return s.Clock.Sleep(ctx, max(pause, pause*unfitPauses-s.Clock.Now().Sub(released)))
	}
	if s.Pause > 0 {
		return s.Clock.Sleep(ctx, pause)
	}
	err := s.waitInLine(ctx, pause)
	if err == nil || errors.Is(err, errLineLost) || ctx.Err() != nil {
		return ctx.Err()
	}
	s.Logger.Warn("cannot wait for the leader lock", "topic", topics.Leader, "error", err)
	return s.Clock.Sleep(ctx, pause)
}

// awaitRescue holds an election back while this process moves the leader's topics. A request for the lock would go to
// their failing owner, which can take ten seconds to refuse it, long after the next owner is ready. That owner
// is as slow to disconnect the readers, so they are reopened.
func (s *Service) awaitRescue(ctx context.Context) {
	until := s.Clock.Now().Add(rescueLimit)
	for s.keeper.rescuing.Load() && s.Lock.Held() != nil && s.Clock.Now().Before(until) {
		if s.Clock.Sleep(ctx, rescuePoll) != nil {
			return
		}
	}
	if s.keeper.justMoved() {
		s.keeper.moved.Store(0)
		s.warn("close the decision log", s.follower.close())
	}
}

// waitInLine follows the leader until this process holds the lock. A broker that unloads a topic disconnects its
// readers, but does not tell the producers in line, so a reconnect of the reader ends the wait. It does so only once
// the leader is silent: otherwise the standby would race a working leader for the lock on its new owner.
func (s *Service) waitInLine(ctx context.Context, pause time.Duration) error {
	f := s.follower
	reader, before := f.leader, f.reconnects()
	return s.Lock.StandBy(ctx, s.Clock, pause, func(ctx context.Context) error {
		if err := s.follow(ctx); err != nil {
			return err
		}
		moved := f.leader != reader || f.reconnects() != before || s.keeper.justMoved()
		if moved && s.Clock.Now().Sub(time.UnixMilli(f.beat.Load())) >= silentAfter {
			return errLineLost
		}
		return nil
	})
}

// reconnects counts how often the reader of the lock's topic has reconnected.
func (e *follower) reconnects() int64 {
	if e.leader == nil {
		return 0
	}
	return e.leader.Status().Resubscribe
}
