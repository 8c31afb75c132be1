package cluster

import (
	"context"
	"time"
)

// Clock is time as decisions see it; a simulation has its own.
type Clock interface {
	Now() time.Time
	// Sleep waits for d or until ctx ends, whose error it then returns.
	Sleep(ctx context.Context, d time.Duration) error
}

// Parallel is a Clock under which work can run beside whoever waits for it. Under another one time passes only while
// somebody waits, and work runs by itself.
type Parallel interface {
	Clock
	// Beside begins to do something. The context that it returns ends when that is done.
	Beside(do func()) context.Context
}

// Beside begins to do something beside the caller, or does it at once on a clock that is not Parallel. The context that
// it returns ends when it is done.
func Beside(clock Clock, do func()) context.Context {
	if p, ok := clock.(Parallel); ok {
		return p.Beside(do)
	}
	done, end := context.WithCancel(context.Background())
	defer end()
	do()
	return done
}

// Meanwhile does something beside the caller until end is called, which waits for it to end, up to a limit. On a clock
// that is not Parallel nothing is done.
func Meanwhile(ctx context.Context, clock Clock, limit time.Duration, do func(ctx context.Context)) (end func()) {
	p, ok := clock.(Parallel)
	if !ok {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	done := p.Beside(func() { do(ctx) })
	return func() {
		cancel()
		_ = p.Sleep(done, limit) // it ends with done
	}
}

// SystemClock is the machine's own clock.
type SystemClock struct{}

// Now is the time.
func (SystemClock) Now() time.Time { return time.Now() }

// Beside begins to do something in a goroutine, which ends with it.
func (SystemClock) Beside(do func()) context.Context {
	done, end := context.WithCancel(context.Background())
	go func() {
		defer end()
		do()
	}()
	return done
}

// Sleep waits for d or until ctx ends.
func (SystemClock) Sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
