package precheck

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/cenkalti/backoff/v4"
	"golang.org/x/sync/semaphore"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

const (
	// coordinatorWait is how long a drain waits for coordinators to leave. Policies can keep them on the broker.
	coordinatorWait = 90 * time.Second
	// coordinatorsAge is how long a drain relies on where the coordinators were, unless it took longer to find out.
	coordinatorsAge = 3 * time.Second
	// waitMemory is how long after its start a wait for coordinators counts for the broker's later moves.
	waitMemory = 10 * time.Minute
)

// coordinatorWatch finds the transaction coordinators that drains must move first. It is safe for concurrent use.
type coordinatorWatch struct {
	on     Inspector
	clock  cluster.Clock
	logger *slog.Logger

	turn    *semaphore.Weighted  // guards the rest, also while brokers are asked
	waiting map[string]time.Time // by broker: since when its drain has waited for coordinators
	owners  map[string]string    // of the bundles with a coordinator
	expires time.Time            // of owners
}

func newCoordinatorWatch(on Inspector, clock cluster.Clock, logger *slog.Logger) *coordinatorWatch {
	return &coordinatorWatch{on: on, clock: clock, logger: logger, turn: semaphore.NewWeighted(1),
		waiting: map[string]time.Time{}}
}

// awaited returns a finding for each bundle with a coordinator on a draining broker, while the drain should wait for
// them. Only the source knows that a bundle is being unloaded, so only its coordinators fail on that. While their
// owners cannot be read, it blocks for the rest of that wait.
func (w *coordinatorWatch) awaited(ctx context.Context, broker string) (costs []balance.MoveCost) {
	if w.turn.Acquire(ctx, 1) != nil {
		return nil // the mover skips the move
	}
	defer w.turn.Release(1)
	if w.clock.Now().Sub(w.waiting[broker]) >= waitMemory {
		w.waiting[broker] = w.clock.Now()
	}
	left := coordinatorWait - w.clock.Now().Sub(w.waiting[broker])
	if left <= 0 {
		return nil
	}
	if err := w.locate(ctx, left); err != nil {
		if ctx.Err() == nil {
			w.logger.Warn("cannot find the transaction coordinators, so the drain no longer waits for them",
				"broker", broker, "error", err)
		}
		return nil
	}
	now := w.clock.Now()
	for _, bundle := range slices.Sorted(maps.Keys(w.owners)) {
		if w.owners[bundle] == broker {
			costs = append(costs, balance.MoveCost{Kind: balance.CostTransactions, Scope: bundle, At: now.UnixMilli(),
				Until: now.Add(waitMemory).UnixMilli()})
		}
	}
	if len(costs) == 0 {
		delete(w.waiting, broker)
	}
	return costs
}

// locate renews the owners if they are too old, and retries until a limit.
func (w *coordinatorWatch) locate(ctx context.Context, limit time.Duration) error {
	begun := w.clock.Now()
	if begun.Before(w.expires) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var failure error // Retry returns only that time is up
	if backoff.Retry(func() error {
		w.owners, failure = w.on.CoordinatorOwners(ctx)
		return failure
	}, backoff.WithContext(backoff.NewConstantBackOff(coordinatorsAge), ctx)) == nil {
		w.expires = w.clock.Now().Add(max(coordinatorsAge, w.clock.Now().Sub(begun)))
	}
	return failure
}
