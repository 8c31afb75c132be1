package brokerwatch

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

const (
	// mostStalls is how often the client port is probed in a row at most.
	mostStalls = 8
	// portRetry is how long a client port is left alone once its probes keep failing.
	portRetry = time.Minute
	// slowRead is how long reads of topics can take before the client port is probed beside them, every stallPause.
	slowRead, stallPause = 2 * time.Second, 500 * time.Millisecond
)

// stalls probes a broker's client port, and repeats that while the answers suggest a stall or a queue on its link. It
// reports whether the broker is stalled.
func (w *watch) stalls(ctx context.Context, in input) bool {
	if w.portFailures >= pings && w.o.Now().Sub(w.portFailedAt) < portRetry && !long(w.slowest) {
		return false // a firewall may hold each try for seconds
	}
	var beside sync.WaitGroup
	defer beside.Wait()
	// Only its traffic tells a surge from a fault, so a sample begins while the stall is being confirmed.
	maySample := in.estimate != nil && w.sampling == nil && !in.delayed && !w.o.Inline
	for range mostStalls {
		stall, ok := w.probePort(ctx)
		if !ok {
			return false
		}
		r := w.meter.Readings()
		// A broker that is stalled needs no later step to confirm it.
		unconfirmed := !w.o.Once && delay.Stalled(r) && r.At-r.Since < delay.Hold
		stalling := stall >= delay.BriefStall && (len(r.Stalls) < pings || unconfirmed)
		if !stalling && !delay.NeedsRoundTrips(r) {
			break
		}
		if stalling && len(r.Stalls) == 1 {
			w.publishProbes(ctx) // the series takes seconds, and other requests must spare the broker meanwhile
		}
		if maySample && long(stall) {
			maySample, in.inRelief, in.lacksCPU = false, true, true
			beside.Go(func() { w.measureRates(ctx, in) })
			defer w.publishProbes(ctx) // the verdict must not wait for the sample
		}
	}
	return delay.Stalled(w.meter.Readings())
}

// probePort probes the client port once, and returns its stall in ms.
func (w *watch) probePort(ctx context.Context) (stall float64, ok bool) {
	took, err := w.o.Probes.ProbePort(ctx, w.id)
	if err != nil {
		w.logFailure(ctx, err)
		w.note(delay.Reading{Port: &delay.PortReading{Failed: true}})
		w.portFailures, w.portFailedAt = w.portFailures+1, w.o.Now()
		return 0, false
	}
	w.portFailures, stall = 0, math.Round(1e3*took.Stall.Seconds())
	w.note(delay.Reading{Port: &delay.PortReading{RoundTrip: millis(took.RoundTrip), Stall: stall}})
	return stall, true
}

// stallsDuring calls read, and reports whether the broker has stalled meanwhile. That cancels the read, which a starved
// broker can draw out for half a minute.
func (w *watch) stallsDuring(ctx context.Context, in input, read func(context.Context)) bool {
	if w.o.Inline || w.o.Probes == nil {
		read(ctx)
		return false
	}
	reading, stop := context.WithCancel(ctx)
	var probes sync.WaitGroup
	var found loadstate.DelayReadings
	probes.Go(func() {
		for pause := slowRead; (cluster.SystemClock{}).Sleep(reading, pause) == nil; pause = stallPause {
			took, err := w.o.Probes.ProbePort(reading, w.id)
			if err != nil || reading.Err() != nil {
				return
			}
			found.Stalls = append(found.Stalls[max(0, len(found.Stalls)-pings-1):], millis(took.Stall))
			if delay.Stalled(&found) {
				stop()
			}
		}
	})
	read(reading)
	stop()
	probes.Wait()
	// Among so many probes, lost packets can look like a stall, so a new series decides.
	return slices.ContainsFunc(found.Stalls, long) && w.stalls(ctx, in)
}

func long(stall float64) bool { return stall >= delay.LongStall }
