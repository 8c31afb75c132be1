package pulsar

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// movingWords are what a move causes. A lookup that loses the race for a bundle says only MetadataError, and after
// ServiceNotReady the client library closes the connection that other requests share. An outage can cause those two as
// well, and is then reported at the limit.
var movingWords = []string{"ServiceNotReady", "is already locked", "MetadataError", "connection closed"}

// moving reports whether a request may have failed because its topic's bundle is changing owners. The client library
// passes such errors on as text, and retries only for producers and consumers that have been connected before.
func moving(err error) bool {
	return err != nil && (webclient.Unowned(err) || errors.Is(err, errReaderClosed) ||
		slices.ContainsFunc(movingWords, func(word string) bool { return strings.Contains(err.Error(), word) }))
}

// acrossMove is webclient.AcrossMove for an attempt that has a result and can fail in the client library.
func acrossMove[T any](ctx context.Context, limit time.Duration, attempt func() (T, error)) (result T, err error) {
	err = webclient.AcrossMove(ctx, limit, moving, func() (err error) {
		result, err = attempt()
		return err
	})
	return result, err
}
