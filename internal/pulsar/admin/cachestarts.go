package admin

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/util/fetch"
)

// run is what is known of when a registered broker started. Times are Unix ms by our clock.
type run struct {
	joined  int64 // when it appeared in the registry; 0 = before the first read of it
	started fetch.Value[int64]
	doubted time.Time // when it may last have restarted unnoticed
}

// addStartTimes fills in StartedAt from the brokers' uptime, which is read every ten minutes and after a silence.
// Until that is known, a broker that has joined counts as started then. A Modular broker is not asked, because its load
// report has the start time. A standby asks no broker.
func (c *Cache) addStartTimes(ctx context.Context, brokers []balance.Broker, first, standby bool) {
	now, runs := time.Now(), make([]*run, len(brokers))
	var reads []fetch.Done
	c.mu.Lock()
	before := c.runs
	c.runs = make(map[string]*run, len(brokers))
	for i := range brokers {
		b, r := &brokers[i], before[brokers[i].ID]
		if r == nil {
			if r = new(run); !first {
				r.joined = now.UnixMilli()
			}
		}
		c.runs[b.ID], runs[i] = r, r
		if b.LoadManager == "" || standby {
			r.doubted = now
		} else if !strings.HasSuffix(b.LoadManager, "ModularLoadManagerImpl") {
			reads = append(reads, c.refreshStart(b.ID, r, now))
		}
	}
	c.mu.Unlock()
	fetch.Wait(ctx, briefWait, reads...)
	for i, r := range runs {
		brokers[i].StartedAt = cmp.Or(r.started.State().Value, r.joined)
	}
}

// refreshStart reads a broker's start time if that is due. The value changes only when the broker has restarted.
func (c *Cache) refreshStart(id string, r *run, now time.Time) fetch.Done {
	last, maxAge := r.started.State(), descriptionAge
	if !last.Started.After(r.doubted) {
		maxAge = 0
	} else if last.Err != nil {
		maxAge = time.Minute
	}
	return r.started.Refresh(&c.reads, now, maxAge, func(ctx context.Context) (int64, error) {
		at, err := c.StartedAt(cluster.WithClass(ctx, cluster.ClassMeasurement), id)
		if err != nil {
			c.Options.Logger.Debug("cannot read a broker's start time", "broker", id, "error", err)
		} else if last.Value > 0 && !cluster.Restarted(last.Value, at) {
			at = last.Value
		}
		return at, err
	})
}
