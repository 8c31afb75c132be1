package pulsar

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cenkalti/backoff/v4"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// movingWords are what a move causes. A lookup that loses the race for a bundle says only MetadataError, and after
// ServiceNotReady the client library closes the connection that other requests share.
var movingWords = []string{"ServiceNotReady", "is already locked", "MetadataError", "connection closed"}

// moving reports whether a request may have failed because its topic's bundle is changing owners. The client library
// passes such errors on as text, and retries only for producers and consumers that have been connected before.
func moving(err error) bool {
	return err != nil && (webclient.Unowned(err) || errors.Is(err, errReaderClosed) ||
		slices.ContainsFunc(movingWords, func(word string) bool { return strings.Contains(err.Error(), word) }))
}

// acrossMove repeats an attempt while its topic's bundle is changing owners. It starts none after the limit.
func acrossMove[T any](ctx context.Context, limit time.Duration, attempt func() (T, error)) (T, error) {
	pauses := newBackoff(time.Second)
	pauses.MaxElapsedTime = limit
	var refusal error
	result, err := backoff.RetryWithData(func() (T, error) {
		result, err := attempt()
		if moving(err) {
			refusal = err
			return result, err
		}
		return result, backoff.Permanent(err)
	}, backoff.WithContext(pauses, ctx))
	if refusal != nil && ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		err = fmt.Errorf("%w, after: %w", err, refusal)
	}
	return result, err
}
