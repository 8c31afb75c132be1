package brokerwatch

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"math"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// pings is how often a slow probe is tried. A full link delays every request, and a hiccup only one.
const pings = 3

// probeState is the part of a watch that probes, and derives the delay readings.
type probeState struct {
	meter   delay.Meter
	unsent  []delay.Reading // since its readings were last published
	slowest float64         // ms: of the tries of the latest probe; a starved broker answers some of them at once

	segment *cluster.BusySegment // in the readings that were last published

	portFailures int // in a row
	portFailedAt time.Time
}

// probe times a trivial request. It reports false if the broker cannot be reached, which is no delay.
func (w *watch) probe(ctx context.Context, peers float64) bool {
	r, suspected := loadstate.DelayReadings{Usual: w.meter.Usual(peers), Probe: math.Inf(1)}, w.meter.Suspected()
	w.slowest = 0
	for try := 1; try <= pings; try++ {
		took, err := w.o.Probes.Ping(ctx, w.id)
		if err != nil {
			if w.logFailure(ctx, err); try == 1 {
				return false
			}
			break
		}
		r.Probe, w.slowest = min(r.Probe, millis(took)), max(w.slowest, millis(took))
		// A first request may have had to connect. A command has connected already, so a prompt answer will do.
		firstRequest := r.Usual == 0 && try == 1 && (!w.o.Once || r.Probe >= delay.SlowMargin)
		if !firstRequest && (!delay.Slow(&r) || suspected) {
			break
		}
	}
	w.note(delay.Reading{Probe: &delay.ProbeReading{Took: r.Probe, Peers: peers}})
	if !suspected && w.meter.Suspected() {
		w.publishDelay(ctx) // sampling should start at once
	}
	return true
}

// millis converts a duration to ms with one decimal. The result is positive.
func millis(d time.Duration) float64 { return max(0.1, math.Round(1e4*d.Seconds())/10) }

// note hands a raw reading to the meter. Its time is now, unless it has one.
func (w *watch) note(x delay.Reading) {
	x.At = cmp.Or(x.At, w.o.Now().UnixMilli())
	w.meter.Add(x)
	w.unsent = append(w.unsent, x)
}

// publishDelay publishes the delay readings with the broker's busiest segment.
func (w *watch) publishDelay(ctx context.Context) {
	w.segment = w.busiestSegment()
	w.publishProbes(ctx)
}

// publishProbes reads no topic, so it can run beside a sample. It repeats the segment that was last published. It also
// logs the raw readings, from which the published ones can be derived again.
func (w *watch) publishProbes(ctx context.Context) {
	raw := w.unsent
	if w.unsent = nil; !w.o.Once && ctx.Err() != nil { // the process no longer leads, and its last probes were cut short
		return
	}
	if w.o.Logger.Enabled(ctx, slog.LevelDebug) {
		text, _ := json.Marshal(raw) // its numbers come from JSON or from durations
		w.o.Logger.Debug("probed a broker", "broker", w.id, "readings", string(text))
	}
	w.delays.Publish(ctx, w.id, w.delayReadings())
}

func (w *watch) logFailure(ctx context.Context, err error) {
	if ctx.Err() == nil && !errors.Is(err, cluster.ErrNotAdmitted) {
		w.o.Logger.Debug("cannot probe a broker", "broker", w.id, "error", err)
	}
}
