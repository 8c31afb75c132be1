package prober

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"math"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/pulsar/writethrough"
	"github.com/ballast-lb/ballast/topics/event"
)

// pings is how often a slow probe is tried. A full link delays every request, and a hiccup only one.
const pings = 3

// watch reads one run of a broker, and hands the raw readings to its meter. Only its current step uses it.
type watch struct {
	o         *Options
	feed      *writethrough.Feed[load.DelayReadings]
	known     *catalog
	id        string
	startedAt int64

	meter   delay.Meter
	unsent  []delay.Reading // since its readings were last published
	slowest float64         // ms: of the tries of the latest probe; a starved broker answers some of them at once

	portFailures  int // in a row
	portFailedAt  time.Time
	checkRequests int // of its last reading of topics
	topicList
}

// input is what one step on a broker needs of the cluster. It shares nothing that an observation still changes.
type input struct {
	peers      float64       // ms: the usual probe of all brokers; 0 = unknown
	check      bool          // the data path is checked even without a sign of delay
	topicPause time.Duration // the mean time between two routine reads
	idle       bool
	delayed    bool                  // its delay is confirmed
	bundles    map[string]bool       // of clients, without those that are leaving
	relieved   map[string]int64      // as in load.History
	sampled    map[string][3]float64 // the latest rates of its bundles; nil without a recent sample
}

func inputOf(snap *balance.Snapshot, b *balance.Broker) input {
	in := input{idle: isIdle(b), bundles: map[string]bool{}}
	for _, i := range b.Bundles {
		if x := &snap.Bundles[i]; x.Owner == b.ID && x.Heading == "" && event.IsOrdinary(x.Name) {
			in.bundles[x.Name] = true
		}
	}
	return in
}

// sampledRates returns the latest window of a broker's traffic sample, if that is recent. snap may be nil.
func sampledRates(snap *balance.Snapshot, broker string) map[string][3]float64 {
	if snap == nil || snap.BrokerIndex(broker) < 0 {
		return nil
	}
	b := &snap.Brokers[snap.BrokerIndex(broker)]
	if b.Sample == nil || len(b.Sample.Windows) == 0 || snap.Now-b.SampleHeard > loadmodel.ReportDelay {
		return nil
	}
	return b.Sample.Windows[len(b.Sample.Windows)-1].Bundles
}

func isIdle(b *balance.Broker) bool {
	t, known := loadmodel.Reported(b)
	return known && t.Idle()
}

// step probes the broker, reads one of its topics or checks its data path, and publishes the readings.
func (w *watch) step(ctx context.Context, in input) {
	if !w.probe(ctx, in.peers) {
		return
	}
	checked := w.examine(ctx, in)
	w.note(delay.Reading{End: &delay.StepEnd{Check: checked, Delayed: in.delayed, Empty: len(in.bundles) == 0}})
	w.publish(ctx)
}

// examine looks for signs of delay, and follows them up with a check of the data path. It reports whether it did. A
// stalled broker cannot afford a check, nor does it need one.
func (w *watch) examine(ctx context.Context, in input) (checked bool) {
	due := func() bool { return in.check || w.meter.Suspected() }
	probesPort := due() || w.slowest >= delay.Noticeable
	if probesPort && w.stalls(ctx) {
		return false
	}
	stalled := w.stallsDuring(ctx, func(ctx context.Context) {
		if w.chooseTopics(ctx, in); !due() {
			w.readNextTopics(ctx, in)
		}
	})
	if stalled || !probesPort && (due() || w.meter.NeedsPort(w.o.Now().UnixMilli())) && w.stalls(ctx) || !due() {
		return false
	}
	w.stallsDuring(ctx, func(ctx context.Context) { checked = w.readTopics(ctx, w.topics, true) })
	return checked
}

// probe times a trivial request. It reports false if the broker cannot be reached, which is no delay.
func (w *watch) probe(ctx context.Context, peers float64) bool {
	r, suspected := load.DelayReadings{Usual: w.meter.Usual(peers), Probe: math.Inf(1)}, w.meter.Suspected()
	w.slowest = 0
	for try := 1; try <= pings; try++ {
		took, err := w.o.Cluster.Ping(ctx, w.id)
		if err != nil {
			if w.failed(ctx, err); try == 1 {
				return false
			}
			break
		}
		r.Probe, w.slowest = min(r.Probe, millis(took)), max(w.slowest, millis(took))
		firstRequest := r.Usual == 0 && try == 1 // it may have had to connect
		if !firstRequest && (!delay.Slow(&r) || suspected) {
			break
		}
	}
	w.note(delay.Reading{Probe: &delay.ProbeReading{Took: r.Probe, Peers: peers}})
	if !suspected && w.meter.Suspected() {
		w.publish(ctx) // sampling should start at once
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

// publish also logs the raw readings, from which the published ones can be derived again.
func (w *watch) publish(ctx context.Context) {
	raw := w.unsent
	if w.unsent = nil; !w.o.Once && ctx.Err() != nil { // the process no longer leads, and its last probes were cut short
		return
	}
	if w.o.Logger.Enabled(ctx, slog.LevelDebug) {
		text, _ := json.Marshal(raw) // its numbers come from JSON or from durations
		w.o.Logger.Debug("probed a broker", "broker", w.id, "readings", string(text))
	}
	w.feed.Publish(ctx, w.id, w.meter.Readings())
}

func (w *watch) failed(ctx context.Context, err error) {
	if ctx.Err() == nil {
		w.o.Logger.Debug("cannot probe a broker", "broker", w.id, "error", err)
	}
}
