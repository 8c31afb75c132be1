package rollcall

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/internal/util/fetch"
)

// outageCheckAfter is how long a command runs before it suspects an outage. A longer patience adds to it.
const outageCheckAfter = 2 * time.Second

// WatchOutage starts the deadline of reads if every broker's health check hangs. When storage or metadata is frozen,
// brokers still answer the roll call, and a command's reads would time out one after another. It runs until Stop.
func (r *RollCall) WatchOutage(brokers func(context.Context) ([]string, error), check brokerwatch.HealthCheck) {
	r.calls.Go(func(ctx context.Context) {
		if (cluster.SystemClock{}).Sleep(ctx, outageCheckAfter+r.patience-CommandPatience) != nil {
			return
		}
		ids, _ := brokers(ctx) // an error fails the command too
		failures := hangingChecks(ctx, ids, check)
		r.mu.Lock()
		defer r.mu.Unlock()
		if len(failures) >= 2 && len(r.abandoned) == 0 { // abandoning a broker ends the checks too
			r.outage = failures
			r.hurry(0)
		}
	})
}

// hangingChecks returns each broker's failure, or nil if a check passes or none hangs. It checks one broker, and the
// others only if that one fails or is late.
func hangingChecks(ctx context.Context, ids []string, check brokerwatch.HealthCheck) map[string]error {
	var mu sync.Mutex
	began, failures := time.Now(), map[string]error{}
	headStart := func(int) time.Duration { return lateAnswer - time.Since(began) }
	passed := fetch.Hedge(ctx, len(ids), headStart, func(ctx context.Context, i int) bool {
		ctx, cancel := context.WithTimeout(ctx, brokerwatch.HealthLimit)
		defer cancel()
		err := check(ctx, ids[i])
		if ctx.Err() != nil {
			err = fmt.Errorf("no answer within %v", brokerwatch.HealthLimit)
		}
		mu.Lock()
		defer mu.Unlock()
		failures[ids[i]] = err
		return err == nil
	})
	if passed >= 0 || ctx.Err() != nil || time.Since(began) < admin.MetadataLimit {
		return nil
	}
	return failures
}

// FailedCheck returns a broker's failure in an outage that was found, or nil. The deadline of reads would cut a new
// check short.
func (r *RollCall) FailedCheck(broker string) error {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.outage[broker]
}
