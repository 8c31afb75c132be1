// Package rollout drains and restarts brokers one at a time.
package rollout

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/util/units"
)

// Restarter restarts brokers.
type Restarter interface {
	// Ready waits until the platform considers all brokers healthy and, unless next is "", would restart that broker.
	Ready(ctx context.Context, next string) error
	// Restart returns after the broker's old process has exited.
	Restart(ctx context.Context, broker string) error
}

// Rollout executes a Plan.
type Rollout struct {
	*Plan
	// Gate waits until all brokers are serving, no move is in flight and, unless next is "", the others have headroom
	// for that broker's load.
	Gate    func(ctx context.Context, next string) error
	Drain   func(ctx context.Context, broker string, remaining int) error
	Undrain func(ctx context.Context, broker string) error
	Now     func() time.Time
	Say     func(format string, args ...any)
}

// Stopped is the error of a rollout that did not finish.
type Stopped struct {
	Step    string
	Left    []string // brokers that were not restarted
	Drained []string // brokers that the rollout left drained
	Err     error

	Restarting string // the broker whose restart began and did not finish
}

func (s *Stopped) Error() string {
	return fmt.Sprintf("the rollout stopped while %s: %v", s.Step, s.Err)
}

func (s *Stopped) Unwrap() error { return s.Err }

// Run finishes an earlier rollout's work and restarts the brokers. It stops at the first failure with a *Stopped.
func (r *Rollout) Run(ctx context.Context) error {
	at := &Stopped{Drained: slices.Clone(r.Unfinished)}
	for _, b := range r.Brokers {
		at.Left = append(at.Left, b.ID)
	}
	if at.Err = r.resume(ctx, at); at.Err != nil {
		return at
	}
	for i, b := range r.Brokers {
		started := r.Now()
		if at.Err = r.restart(ctx, b.ID, at); at.Err != nil {
			return at
		}
		r.Say("%d of %d: %s restarted in %s", i+1, len(r.Brokers), b.ID, units.Duration(r.Now().Sub(started)))
	}
	return nil
}

func (r *Rollout) resume(ctx context.Context, at *Stopped) error {
	if len(r.Unfinished)+len(r.Unavailable) == 0 {
		return nil
	}
	r.Say("Waiting until all brokers are serving.")
	at.Step = "waiting for all brokers"
	if err := r.await(ctx, ""); err != nil {
		return err
	}
	for _, id := range r.Unfinished {
		if len(at.Left) > 0 && at.Left[0] == id {
			continue // it is restarted next, so it stays empty
		}
		if err := r.undrain(ctx, id, at); err != nil {
			return err
		}
		r.Say("Undrained %s, which an earlier rollout left drained.", id)
	}
	return nil
}

func (r *Rollout) restart(ctx context.Context, id string, at *Stopped) error {
	at.Step = "waiting to drain " + id
	if err := r.await(ctx, id); err != nil {
		return err
	}
	at.Step, at.Drained = "draining "+id, []string{id}
	if err := r.Drain(ctx, id, len(at.Left)-1); err != nil {
		return err
	}
	at.Step = "waiting to restart " + id // another broker may have failed during the drain
	if err := r.await(ctx, ""); err != nil {
		return err
	}
	at.Step = "restarting " + id
	if err := r.Restarter.Restart(ctx, id); err != nil {
		at.Restarting = id
		return err
	}
	at.Step, at.Left = "waiting for "+id+" to serve", at.Left[1:]
	if err := r.await(ctx, ""); err != nil {
		return err
	}
	return r.undrain(ctx, id, at)
}

func (r *Rollout) await(ctx context.Context, next string) error {
	if err := r.Restarter.Ready(ctx, next); err != nil {
		return err
	}
	return r.Gate(ctx, next)
}

func (r *Rollout) undrain(ctx context.Context, id string, at *Stopped) error {
	at.Step = "undraining " + id
	if slices.Contains(r.KeepDrained, id) {
		r.Say("%s was drained before the rollout and stays drained: run ballast undrain %s", id, Quote(id))
	} else if err := r.Undrain(ctx, id); err != nil {
		return err
	}
	at.Drained = slices.DeleteFunc(at.Drained, func(other string) bool { return other == id })
	return nil
}
