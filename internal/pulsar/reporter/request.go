package reporter

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/util/fetch"
)

var (
	// errPending means that a request is in flight, and has been for less than Options.Timeout.
	errPending = errors.New("the request is in flight")
	// errOverdue means that it has been in flight for longer. It can still succeed.
	errOverdue = fmt.Errorf("the request is still in flight: %w", context.DeadlineExceeded)
)

// request is one kind of request to one broker. It can outlast the round that sent it, so that a slow broker is read
// without delaying the others.
type request[T any] struct {
	flight *fetch.Value[T] // nil = none
}

// result returns the answer to the request in flight, and sends one if there is none. Only the round that sends a
// request waits for it.
func (q *request[T]) result(ctx context.Context, p *round, read func(context.Context) (T, error)) (value T, err error) {
	o := &p.r.o
	if o.Patience == 0 {
		ctx, cancel := context.WithTimeout(ctx, o.Timeout)
		defer cancel()
		return read(ctx)
	}
	if q.flight == nil || p.now.Sub(q.flight.State().Started) > o.Patience+2*o.Interval { // or from an earlier turn
		q.flight = new(fetch.Value[T])
		fetch.Wait(ctx, min(o.Timeout, o.Interval/2), q.flight.Refresh(&p.r.reads, p.now, 0,
			func(ctx context.Context) (T, error) {
				ctx, cancel := context.WithTimeout(webclient.WithReadTimeout(ctx, o.Patience), o.Patience)
				defer cancel()
				return read(ctx)
			}))
	}
	switch s := q.flight.State(); {
	case s.Running == nil:
		q.flight = nil
		return s.Value, s.Err
	case p.now.Sub(s.Started)+time.Second > o.Timeout: // rounds are not exactly an interval apart
		return value, errOverdue
	}
	return value, errPending
}

func inFlight(err error) bool { return errors.Is(err, errPending) || errors.Is(err, errOverdue) }
