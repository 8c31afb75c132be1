package leader

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/topics"
)

const (
	// handover is how long a process that leaves gives another one to take the lead, before it restores the settings.
	handover = 2 * time.Second
	// leavePause is the time between two of its attempts to take the lock.
	leavePause = 500 * time.Millisecond
)

var errNoSuccessor = errors.New("the leader lock is taken, but no other instance was seen leading")

// leave ends the run for the reason err. It restores the cluster's settings, whatever ended the run, unless it sees
// another process that has taken them over: then the built-in shedder would only be switched on and off again. If it
// can do neither, it returns an error. A standby that is stopped does the same, because its leader may be gone.
func (s *Service) leave(ctx context.Context, err error) error {
	stopped := context.WithoutCancel(ctx)
	s.warn("write the decision log", s.left(stopped,
		engine.Left{What: engine.Stops, Why: stopWhy(ctx, err), Failed: !errors.Is(err, context.Canceled)}))
	if standby := s.worked && s.Engine.TakeOver && ctx.Err() != nil; !s.owes && !standby {
		return err
	}
	s.warn("release the lock", s.Lock.Release())
	if s.TakeOver && s.owes {
		if late := s.Clock.Sleep(stopped, handover); late != nil {
			return errors.Join(err, late)
		}
	}
	const later = "cannot restore the cluster's settings; run ballast release"
	switch held, failed := s.reclaim(stopped); {
	case failed != nil:
		return instead(ctx, err, fmt.Errorf("%s: %w", later, failed))
	case !held:
		return err
	}
	settings, cancel := context.WithTimeout(stopped, s.Leave)
	defer cancel()
	restored, failed := s.TakeOvers.Undo(settings)
	s.report("restored", restored)
	if failed == nil {
		s.warn("no instance is leading", s.TakeOvers.CheckShedding(settings))
	}
	if s.Leaving != nil && s.owes {
		rest, cancel := context.WithTimeout(stopped, s.Leave)
		defer cancel()
		s.warn("the handover to the next process is incomplete", s.Leaving(rest))
	}
	if failed != nil {
		return instead(ctx, err, fmt.Errorf("%s: %w", later, failed))
	}
	s.owes = false
	return err
}

// reclaim tries for s.Leave to take the lock. It returns false without an error if the settings need no restoring.
// That the lock is taken proves nothing: after an outage, an earlier attempt of this process can still hold it, and a
// command holds it without taking anything over.
func (s *Service) reclaim(ctx context.Context) (held bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.Leave)
	defer cancel()
	for end := s.Clock.Now().Add(s.Leave); ; {
		if err = s.Lock.Acquire(ctx, false); err == nil {
			return true, nil
		}
		if errors.Is(err, topics.ErrFenced) {
			if err = s.relieved(ctx); err == nil {
				return false, nil
			}
		}
		if !s.Clock.Now().Before(end) || s.Clock.Sleep(ctx, leavePause) != nil {
			return false, err
		}
	}
}

// relieved returns nil if the settings are restored already, or if another process has recorded its take-over and has
// confirmed the lock within a lease.
func (s *Service) relieved(ctx context.Context) error {
	record, err := s.TakeOvers.Current(ctx)
	if err != nil || record == nil {
		return err
	}
	if record.Instance == s.Engine.Instance {
		return errNoSuccessor
	}
	err = s.follower.follow(ctx) // it also fails to say that this process is deposed
	if f := s.follower; f.holder != record.Instance || s.Clock.Now().Sub(f.heard) > s.Lock.lease() {
		return errors.Join(errNoSuccessor, err)
	}
	s.Logger.Info("built-in shedding stays disabled for the next leader", "leader", record.Instance)
	return nil
}

// instead is what went wrong while leaving, with why the run ended unless that was only that it was told to.
func instead(ctx context.Context, err, left error) error {
	if ctx.Err() != nil {
		return left
	}
	return errors.Join(err, left)
}
