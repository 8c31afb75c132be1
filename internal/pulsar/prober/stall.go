package prober

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay"
)

const (
	// mostStalls is how often the client port is probed in a row at most.
	mostStalls = 8
	// slowRead is how long reads of topics can take before the client port is probed beside them, every stallPause.
	slowRead, stallPause = 2 * time.Second, 500 * time.Millisecond
)

// stalls probes a broker's client port if that is due, or if it is suspected and its probes are very slow. It reports
// whether the broker is stalled.
func (w *watch) stalls(ctx context.Context, due bool) bool {
	r := &w.readings
	if !due && !w.stallDue && (r.Since == 0 || !long(2*r.Probe) && !slices.ContainsFunc(r.Stalls, long)) {
		r.Stalls = nil
		return false
	}
	w.stallDue = false
	for range mostStalls {
		took, err := w.o.Cluster.Stall(ctx, w.id)
		if err != nil {
			w.failed(ctx, err)
			r.Stalls = nil
			return false
		}
		ms := math.Round(1e3 * took.Seconds())
		r.Stalls = delay.WithStall(r.Stalls, ms)
		if long(ms) && r.Since == 0 {
			w.suspect()
		}
		// A broker that is stalled needs no later step to confirm it.
		unconfirmed := !w.o.Once && delay.Stalled(r) && w.o.Now().UnixMilli()-r.Since < delay.Hold
		if ms < delay.BriefStall || len(r.Stalls) >= pings && !unconfirmed {
			break
		}
		if len(r.Stalls) == 1 {
			w.publish(ctx) // the series takes seconds, and the sampler must spare the broker meanwhile
		}
	}
	return delay.Stalled(r)
}

// stallsDuring calls read, and reports whether the broker has stalled meanwhile. That cancels the read, which a starved
// broker can draw out for half a minute.
func (w *watch) stallsDuring(ctx context.Context, read func(context.Context)) bool {
	if w.o.Inline {
		read(ctx)
		return false
	}
	reading, stop := context.WithCancel(ctx)
	var probes sync.WaitGroup
	var found load.DelayReadings
	probes.Go(func() {
		for pause := slowRead; (cluster.SystemClock{}).Sleep(reading, pause) == nil; pause = stallPause {
			took, err := w.o.Cluster.Stall(reading, w.id)
			if err != nil || reading.Err() != nil {
				return
			}
			found.Stalls = delay.WithStall(found.Stalls, math.Round(1e3*took.Seconds()))
			if delay.Stalled(&found) {
				stop()
			}
		}
	})
	read(reading)
	stop()
	probes.Wait()
	// Among so many probes, lost packets can look like a stall, so a new series decides.
	return slices.ContainsFunc(found.Stalls, long) && w.stalls(ctx, true)
}

func long(stall float64) bool { return stall >= delay.LongStall }
