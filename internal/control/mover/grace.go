package mover

import (
	"context"
	"errors"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// stopGrace is for how long what is under way is followed after it was stopped: long enough for a bundle to arrive,
// within the lease of the lock, and short enough for whoever waits for the process to end.
const stopGrace = 10 * time.Second

// stopped is why ctx has ended.
func stopped(ctx context.Context) string {
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
		return cause.Error()
	}
	return engine.NotBegun
}

// graceContext is a context that outlives the end of ctx by stopGrace at most. It must be ended. On a simulated clock
// it does not end by itself: what asks there heeds a grace.
func graceContext(ctx context.Context, clock cluster.Clock) (context.Context, context.CancelFunc) {
	out, cancel := context.WithCancel(context.WithoutCancel(ctx))
	if _, real := clock.(cluster.SystemClock); !real {
		return out, cancel
	}
	unhook := context.AfterFunc(ctx, func() {
		if clock.Sleep(out, stopGrace) == nil {
			cancel()
		}
	})
	return out, func() {
		unhook()
		cancel()
	}
}

// grace bounds the watch over something that is under way: until its deadline, and for stopGrace at most once ctx has
// ended.
type grace struct {
	ctx      context.Context
	clock    cluster.Clock
	deadline time.Time
	stopped  bool // ctx has ended, and the deadline takes that into account
}

// over says whether time is up.
func (g *grace) over() bool {
	now := g.clock.Now()
	if !g.stopped && g.ctx.Err() != nil {
		g.stopped = true
		if end := now.Add(stopGrace); end.Before(g.deadline) {
			g.deadline = end
		}
	}
	return !now.Before(g.deadline)
}

// sleep waits between two looks, not beyond the deadline. That ctx ends wakes it, and is no error.
func (g *grace) sleep(d time.Duration) error {
	d = min(d, g.deadline.Sub(g.clock.Now()))
	if g.stopped {
		return g.clock.Sleep(context.WithoutCancel(g.ctx), d)
	}
	if err := g.clock.Sleep(g.ctx, d); err != nil && !errors.Is(err, g.ctx.Err()) {
		return err
	}
	return nil
}

// why puts a stop before what was last seen.
func (g *grace) why(last string) string {
	if !g.stopped {
		return last
	}
	if cause := context.Cause(g.ctx); !errors.Is(cause, context.Canceled) {
		return cause.Error() + "; " + last
	}
	return "the process was stopping; " + last
}
