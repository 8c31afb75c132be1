package webclient

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cenkalti/backoff/v4"
)

// AcrossMove repeats an attempt while moving says that it failed because its topic's bundle is changing owners. It
// starts none after the limit, and then returns the last error. If ctx ends first, the error also wraps that of ctx.
func AcrossMove(ctx context.Context, limit time.Duration, moving func(error) bool, attempt func() error) error {
	pauses := backoff.NewExponentialBackOff(backoff.WithInitialInterval(100*time.Millisecond),
		backoff.WithMaxInterval(time.Second), backoff.WithMaxElapsedTime(limit))
	var refusal error
	err := backoff.Retry(func() error {
		err := attempt()
		if moving(err) {
			refusal = err
			return err
		}
		return backoff.Permanent(err)
	}, backoff.WithContext(pauses, ctx))
	if refusal != nil && ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		return fmt.Errorf("%w, after: %w", err, refusal)
	}
	return err
}
