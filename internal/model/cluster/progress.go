package cluster

import (
	"context"
	"time"
)

type progressKey struct{}

// WhileProgressing returns a context that ends with a cause once Progressed has not been called on it for a time.
func WhileProgressing(ctx context.Context, limit time.Duration, cause error) (context.Context, context.CancelFunc) {
	ctx, end := context.WithCancelCause(ctx)
	timer := time.AfterFunc(limit, func() { end(cause) })
	extend := func() {
		if ctx.Err() == nil {
			timer.Reset(limit)
		}
	}
	return context.WithValue(ctx, progressKey{}, extend), func() {
		end(nil)
		timer.Stop()
	}
}

// Progressed starts the time of WhileProgressing again. It does nothing on another context.
func Progressed(ctx context.Context) {
	if extend, ok := ctx.Value(progressKey{}).(func()); ok {
		extend()
	}
}
