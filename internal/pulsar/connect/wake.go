package connect

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
)

// waker lets every broker that comes after the first look check its own health before it is seen, and so before it is
// given a bundle. A broker takes seconds for each of the first topics that it loads after its start: those are then no
// client's.
type waker struct {
	cluster.Viewer
	cluster *Cluster

	mu    sync.Mutex
	awake []string // broker ids of the last look; nil = there was none
}

const (
	wakeTime   = 5 * time.Second        // all brokers have so long together
	awakeIn    = 300 * time.Millisecond // a broker whose check takes less is awake
	wakeChecks = 8                      // of one broker, at most
	wakeAtOnce = 16                     // brokers
)

// Look implements cluster.Viewer. Where brokers have come it looks again after they have woken.
func (w *waker) Look(ctx context.Context, now time.Time) (*cluster.Look, error) {
	look, err := w.Viewer.Look(ctx, now)
	if err != nil || !w.wake(ctx, responsive(look.Snapshot)) {
		return look, err
	}
	return w.Viewer.Look(ctx, time.Now())
}

// responsive returns the brokers that answer. Waiting for any other would delay the observation for nothing.
func responsive(snap *balance.Snapshot) []string {
	ids := []string{}
	for i := range snap.Brokers {
		if b := &snap.Brokers[i]; b.Stale.Code != source.StaleNoAnswer.ID {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// wake lets the brokers check themselves that were not in the last look, and says whether there were any.
func (w *waker) wake(ctx context.Context, ids []string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	var come []string
	if w.awake != nil {
		come = slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return slices.Contains(w.awake, id) })
	}
	w.awake = ids
	limited, cancel := context.WithTimeout(ctx, wakeTime)
	defer cancel()
	var g errgroup.Group
	g.SetLimit(wakeAtOnce)
	for _, id := range come {
		g.Go(func() error {
			w.check(limited, id)
			return nil
		})
	}
	_ = g.Wait() // no check returns an error
	return len(come) > 0
}

func (w *waker) check(ctx context.Context, id string) {
	for range wakeChecks {
		begun := time.Now()
		err := w.cluster.Admin.Healthy(ctx, id)
		if err != nil && ctx.Err() == nil {
			w.cluster.Logger.Warn("a broker fails its own health check", "broker", id, "error", err)
		}
		if err != nil || time.Since(begun) < awakeIn {
			return
		}
	}
}
