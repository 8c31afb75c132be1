package leader

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/topics"
)

// watchdogRead is how long a watchdog waits for the decision log.
const watchdogRead = 45 * time.Second

// Watchdog does for a cluster whose instances are all gone what their keeper would have done.
type Watchdog struct {
	// Service needs its Cluster, Clock, Log, Logger, Lock and TakeOvers.
	*Service
	Protection advise.Protection
	After      time.Duration // how long nobody must have led
	// Outage returns the failure of storage or metadata that the cluster shows now, or the zero reason.
	Outage func(context.Context) plan.Reason
}

// Vigil is what a watchdog has found.
type Vigil struct {
	Abandoned bool      // nobody has led for Watchdog.After
	LastLed   time.Time // zero if that is unknown
	Held      error     // why nothing may be restored although the cluster is abandoned
	Restored  bool      // Pulsar's shedder was enabled
}

// Check enables Pulsar's shedder if a take-over has outlived its leaders, in the way that the next leader undoes.
func (w *Watchdog) Check(ctx context.Context) (v Vigil) {
	if leaders, err := w.Cluster.Publishers(ctx, topics.Leader); err == nil && leaders > 0 {
		return v
	}
	f := newFollower(w.Log, w.Clock, guard.Limits{}, w.Logger)
	defer func() { w.warn("close the decision log", f.close()) }()
	limited, cancel := context.WithTimeout(ctx, watchdogRead)
	defer cancel()
	if err := f.follow(limited); err != nil {
		return Vigil{Abandoned: true, Held: fmt.Errorf("the decision log is unreadable, and may hold a pause: %w", err)}
	}
	if v.LastLed = f.confirmed; w.Clock.Now().Sub(v.LastLed) < w.After {
		return v
	}
	v.Abandoned = true
	if v.Held = w.hold(ctx, f); v.Held == nil {
		v.Restored, v.Held = w.restore(ctx, pins{w.Protection, f.replay.State.Costs.Current(w.Clock.Now().UnixMilli())})
	}
	if errors.Is(v.Held, topics.ErrFenced) { // an instance has just been elected
		return Vigil{}
	}
	return v
}

// hold returns what forbids a fallback: Pulsar's shedder knows neither pauses nor drains, and cannot help in an outage.
func (w *Watchdog) hold(ctx context.Context, f *follower) error {
	if f.currentOrders().paused(w.Clock.Now()) {
		return errors.New("balancing is paused")
	}
	registered, err := w.Cluster.BrokerIDs(ctx)
	if err != nil {
		return fmt.Errorf("list the brokers: %w", err)
	}
	drains := f.replay.State.Drains
	drained := slices.DeleteFunc(slices.Sorted(maps.Keys(drains)), func(id string) bool {
		return drains[id].Decommission && !slices.Contains(registered, id)
	})
	if len(drained) > 0 {
		return fmt.Errorf("the drain of %s has not been ended", strings.Join(drained, ", "))
	}
	if why := w.Outage(ctx); !why.IsZero() {
		return fmt.Errorf("there is an outage: %s", why.Readable())
	}
	return nil
}

// restore falls back under the lock, so that no instance takes over meanwhile.
func (w *Watchdog) restore(ctx context.Context, p pins) (restored bool, err error) {
	record, err := w.TakeOvers.latest(ctx)
	if err != nil {
		return false, err
	}
	dynamic, err := w.Cluster.DynamicConfig(ctx)
	switch {
	case err != nil:
		return false, fmt.Errorf("read the dynamic configuration: %w", err)
	case w.TakeOvers.unrecorded(record, dynamic) != nil:
		return false, errors.New("the take-over record is lost")
	case record == nil || record.Undone || record.Overridden || engine.BuiltInShedding(dynamic):
		return false, nil // the present setting is an operator's, or a fallback's
	}
	if err := w.Lock.Acquire(ctx, false); err != nil {
		return false, err
	}
	defer func() { w.warn("release the lock", w.Lock.Release()) }()
	return w.TakeOvers.handBack(ctx, Locked(w.Cluster, w.Lock), p)
}
