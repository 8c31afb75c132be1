// Package rollout restarts brokers one after the other, so that clients notice as little as can be: a broker is emptied
// first, and the next one waits until it serves again.
package rollout

import (
	"context"
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/internal/util/units"
)

// Restarter restarts one broker and returns when the new process was begun.
type Restarter interface {
	Restart(ctx context.Context, broker string) error
}

// Rollout is a restart of several brokers.
type Rollout struct {
	Brokers []string // ids, in their order
	// Gate waits until a broker may be restarted: all are there and serve, nothing is on its way, and the others have
	// room for what it serves. It says why not. "" = none is restarted next: all must serve.
	Gate      func(ctx context.Context, next string) error
	Drain     func(ctx context.Context, broker string) error
	Undrain   func(ctx context.Context, broker string) error
	Restarter Restarter
	Now       func() time.Time
	Say       func(format string, args ...any)
}

// Stopped is where a rollout stopped, and why.
type Stopped struct {
	Broker  string   // whose turn it was
	Left    []string // the brokers that were not restarted, that one among them unless it was
	Drained bool     // the broker is empty and gets no bundles until somebody undrains it
	Step    string
	Err     error
}

func (s *Stopped) Error() string {
	return fmt.Sprintf("%s, %s: %v", s.Broker, s.Step, s.Err)
}

func (s *Stopped) Unwrap() error { return s.Err }

// Run restarts the brokers. It stops at the first thing that goes wrong, which is a *Stopped.
func (r *Rollout) Run(ctx context.Context) error {
	for i, id := range r.Brokers {
		begun := r.Now()
		stopped := &Stopped{Broker: id, Left: r.Brokers[i:]}
		for _, step := range []struct {
			name string
			do   func(context.Context) error
			then func()
		}{
			{"before it is drained", func(ctx context.Context) error { return r.Gate(ctx, id) }, nil},
			{"draining it", func(ctx context.Context) error {
				stopped.Drained = true // the order stands also when the drain does not end
				return r.Drain(ctx, id)
			}, nil},
			{"restarting it", func(ctx context.Context) error { return r.Restarter.Restart(ctx, id) },
				func() { stopped.Left = r.Brokers[i+1:] }},
			{"waiting until it serves", func(ctx context.Context) error { return r.Gate(ctx, "") }, nil},
			{"undraining it", func(ctx context.Context) error { return r.Undrain(ctx, id) }, nil},
		} {
			if stopped.Err = step.do(ctx); stopped.Err != nil {
				stopped.Step = step.name
				return stopped
			}
			if step.then != nil {
				step.then()
			}
		}
		r.Say("%d of %d: %s was restarted and serves again, after %s", i+1, len(r.Brokers), id,
			units.Duration(r.Now().Sub(begun)))
	}
	return nil
}
