package pulsar

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/cenkalti/backoff/v4"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// moving reports whether a request failed because its topic's bundle is changing owners. The client library passes the
// broker's refusal on as text, and retries it only for producers and consumers that have been connected before.
func moving(err error) bool {
	return err != nil && (webclient.Unowned(err) || errors.Is(err, errReaderClosed) ||
		strings.Contains(err.Error(), "ServiceNotReady") || strings.Contains(err.Error(), "is already locked"))
}

// acrossMove repeats an attempt while its topic's bundle is changing owners. It starts none after the limit.
func acrossMove[T any](ctx context.Context, limit time.Duration, attempt func() (T, error)) (T, error) {
	pauses := newBackoff(time.Second)
	pauses.MaxElapsedTime = limit
	return backoff.RetryWithData(func() (T, error) {
		result, err := attempt()
		if moving(err) {
			return result, err
		}
		return result, backoff.Permanent(err)
	}, backoff.WithContext(pauses, ctx))
}
