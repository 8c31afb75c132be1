package rollout

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

const (
	usualWait   = 30 * time.Second // a shorter wait is a normal part of a restart
	repeatAfter = 5 * time.Minute  // between two messages with the same reason code
	outageEvery = 10 * time.Second // between two checks for an outage
)

// Waiting prints why a step has been waiting for so long: an outage at once, and any other cause once the wait is
// unusual. It is safe for concurrent use.
func (r *Rollout) Waiting(waited time.Duration, cause plan.LeftOut) {
	code, now := cause.Why.Code, r.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if at, said := r.said[code]; said && now.Sub(at) < repeatAfter || waited < usualWait && !placement.IsOutage(code) {
		return
	}
	if r.said == nil {
		r.said = map[string]time.Time{}
	}
	r.said[code] = now
	r.Say("Waiting (%s): %s", code, strings.TrimPrefix(cause.Broker+": "+cause.Why.Readable(), ": "))
}

// watchOutages reports outages until stop is called. The step that waits cannot always do that: in an outage, its
// reads of Ballast's topics hang, and the leader cannot write to the decision log.
func (r *Rollout) watchOutages(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for r.Outage != nil && (cluster.SystemClock{}).Sleep(ctx, outageEvery) == nil {
			if why := r.Outage(ctx); !why.IsZero() {
				r.Waiting(0, plan.LeftOut{Why: why})
			}
		}
	})
	return func() {
		cancel()
		watcher.Wait()
	}
}
