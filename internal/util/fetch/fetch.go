// Package fetch runs slow reads in the background, so that a caller decides how long to wait for them and can pick up
// late results on its next call.
package fetch

import (
	"context"
	"sync"
	"time"
)

// Group owns the goroutines of background reads. The zero value is ready to use.
type Group struct {
	// Inline makes every read run in the caller's goroutine, as simulated time requires.
	Inline bool

	mu      sync.Mutex
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// Close cancels all reads and waits for them. Later reads get a canceled context.
func (g *Group) Close() {
	g.mu.Lock()
	g.init()
	g.cancel()
	g.mu.Unlock()
	g.running.Wait()
}

// Go starts a read whose context ends with Close.
func (g *Group) Go(read func(context.Context)) {
	ctx := g.context()
	g.run(func() { read(ctx) })
}

func (g *Group) init() {
	if g.ctx == nil {
		g.ctx, g.cancel = context.WithCancel(context.Background())
	}
}

func (g *Group) context() context.Context {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.init()
	return g.ctx
}

func (g *Group) run(read func()) {
	g.mu.Lock()
	inline := g.Inline || g.ctx.Err() != nil
	if !inline {
		g.running.Go(read)
	}
	g.mu.Unlock()
	if inline {
		read()
	}
}

// Done is closed when a read has ended. A nil Done stands for no read.
type Done <-chan struct{}

// Running reports whether the read is in flight.
func (d Done) Running() bool {
	select {
	case <-d:
		return false
	default:
		return d != nil
	}
}

// State is what a Value holds at one moment.
type State[T any] struct {
	Value   T             // of the last successful read
	At      time.Time     // when that read started; zero = none has succeeded
	Err     error         // of the last finished read
	Took    time.Duration // duration of the last finished read; 0 in an inline group
	Started time.Time     // when the last read started, finished or not
	Running Done          // the read in flight
}

// Finished reports whether any read has ended, successfully or not.
func (s *State[T]) Finished() bool { return !s.At.IsZero() || s.Err != nil }

// Value is the latest result of a repeated read. The zero value is empty. It is safe for concurrent use.
type Value[T any] struct {
	mu     sync.Mutex
	state  State[T]
	cancel context.CancelFunc // of the last read
}

// State returns the current state.
func (v *Value[T]) State() State[T] {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.state
}

// Reset forgets the last result. A read in flight continues.
func (v *Value[T]) Reset() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.state = State[T]{Started: v.state.Started, Running: v.state.Running}
}

// Cancel ends the context of the read in flight, if there is one.
func (v *Value[T]) Cancel() {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.cancel != nil {
		v.cancel()
	}
}

// Refresh starts a read and returns its Done. It returns nil if a read is in flight or started less than maxAge ago.
func (v *Value[T]) Refresh(g *Group, now time.Time, maxAge time.Duration, read func(context.Context) (T, error)) Done {
	v.mu.Lock()
	if v.state.Running != nil || now.Sub(v.state.Started) < maxAge {
		v.mu.Unlock()
		return nil
	}
	done := make(chan struct{})
	ctx, cancel := context.WithCancel(g.context())
	v.state.Started, v.state.Running, v.cancel = now, done, cancel
	v.mu.Unlock()
	g.run(func() {
		defer close(done)
		defer cancel()
		began := time.Now()
		value, err := read(ctx)
		v.mu.Lock()
		defer v.mu.Unlock()
		v.state.Err, v.state.Running = err, nil
		if !g.Inline {
			v.state.Took = time.Since(began)
		}
		if err == nil {
			v.state.Value, v.state.At = value, now
		}
	})
	return done
}

// Wait waits until the reads have ended, limit has passed or ctx ends. It reports whether all reads have ended.
func Wait(ctx context.Context, limit time.Duration, reads ...Done) bool {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for _, done := range reads {
		if done == nil {
			continue
		}
		select {
		case <-done:
		case <-timer.C:
			return false
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// Map holds one Value per key. The zero value is empty. It is for one goroutine at a time; its Values are not.
type Map[T any] map[string]*Value[T]

// Of returns the Value of a key, adding an empty one if needed.
func (m *Map[T]) Of(key string) *Value[T] {
	if *m == nil {
		*m = Map[T]{}
	}
	if (*m)[key] == nil {
		(*m)[key] = new(Value[T])
	}
	return (*m)[key]
}

// Keep drops all keys but the given ones.
func (m *Map[T]) Keep(keys []string) {
	kept := make(Map[T], len(*m))
	for _, key := range keys {
		if v := (*m)[key]; v != nil {
			kept[key] = v
		}
	}
	*m = kept
}
