package reassign

import (
	"context"
	"sync"
)

// turn is a lock that can be held across requests, because a caller stops waiting for it when its context ends. The
// zero value is free.
type turn struct {
	made  sync.Once
	taken chan struct{}
}

// take returns nil once the caller has the turn, which it must then pass.
func (t *turn) take(ctx context.Context) error {
	t.made.Do(func() { t.taken = make(chan struct{}, 1) })
	select {
	case t.taken <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t *turn) pass() { <-t.taken }

// once keeps the first answer to a question that its caller's context outlasts.
func once[T any](ask func(context.Context) (T, error)) func(context.Context) (T, error) {
	var (
		asking  turn
		answer  T
		failure error
		known   bool
	)
	return func(ctx context.Context) (T, error) {
		if err := asking.take(ctx); err != nil {
			var none T
			return none, err
		}
		defer asking.pass()
		if !known {
			answer, failure = ask(ctx)
			known = ctx.Err() == nil
		}
		return answer, failure
	}
}
