package prober

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/pulsar/writethrough"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// pings is how often a slow probe is tried. A full link delays every request, and a hiccup only one.
	pings = 3
	// calmAfter is how long a suspicion outlasts its last sign, and recoveredAfter its last waiting client.
	calmAfter, recoveredAfter = 3 * time.Second, 8 * time.Second
	// refutedAfter is how long probes can be slow without waiting clients before they count as usual for the broker.
	refutedAfter = 20 * time.Second
	// uncheckedLimit is the same while no topic can be checked. By then, the broker's statistics list any that it has.
	uncheckedLimit = 2 * statisticsLag
	// The weights of a calm probe in the usual duration, which falls faster than it rises.
	fallWeight, riseWeight = 0.5, 0.05
)

// watch is the state of one run of a broker. Only its current step uses it.
type watch struct {
	o         *Options
	feed      *writethrough.Feed[load.DelayReadings]
	id        string
	startedAt int64

	readings load.DelayReadings
	usual    float64   // ms: its own probes at calm times; 0 = there were none yet
	slowest  float64   // ms: of the tries of the latest probe; a starved broker answers some of them at once
	signAt   time.Time // of the last slow probe, lagging topic or waiting client
	waitedAt time.Time // when clients last waited, or else when the suspicion began
	stallDue bool      // an earlier leader found its client port slow, and this one has not probed it yet

	uncheckedAt time.Time // when the suspicion last had no check that could refute it
	topicList
}

// input is what one step on a broker needs of the cluster. It shares nothing that an observation still changes.
type input struct {
	peers      float64       // ms: the usual probe of all brokers; 0 = unknown
	check      bool          // the data path is checked even without a sign of delay
	topicPause time.Duration // the mean time between two routine reads
	idle       bool
	bundles    int                   // of clients
	sampled    map[string][3]float64 // the latest rates of its bundles; nil without a recent sample
	holds      func(bundle string) bool
}

func inputOf(snap *balance.Snapshot, b *balance.Broker) input {
	id, view, bundles := b.ID, *snap, 0
	for _, i := range b.Bundles {
		if event.IsOrdinary(snap.Bundles[i].Name) {
			bundles++
		}
	}
	return input{idle: isIdle(b), bundles: bundles, holds: func(bundle string) bool {
		i := view.BundleIndex(bundle)
		return i >= 0 && view.Bundles[i].Owner == id && view.Bundles[i].Heading == "" && event.IsOrdinary(bundle)
	}}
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
	w.examine(ctx, in)
	w.conclude(in)
	w.publish(ctx)
}

// examine looks for signs of delay, and follows them up. A stalled broker cannot afford a check, nor does it need one.
func (w *watch) examine(ctx context.Context, in input) {
	r := &w.readings
	if w.stalls(ctx, w.raises(ctx, delay.Slow(r)) || w.slowest >= delay.Noticeable) {
		return
	}
	var behind bool
	stalled := w.stallsDuring(ctx, func(ctx context.Context) {
		w.chooseTopics(ctx, in, delay.Waits(r) && len(w.topics) > 0)
		behind = r.Since == 0 && !in.check && w.readNextTopics(ctx, in)
	})
	if stalled || w.raises(ctx, behind) && w.stalls(ctx, true) {
		return
	}
	if r.Since != 0 || in.check {
		w.stallsDuring(ctx, w.check)
	}
}

// raises reports whether a sign of delay begins a suspicion. It publishes that, because sampling should start at once.
func (w *watch) raises(ctx context.Context, sign bool) bool {
	if !sign || w.readings.Since != 0 {
		return false
	}
	w.suspect()
	w.publish(ctx)
	return true
}

// probe times a trivial request. It reports false if the broker cannot be reached, which is no delay.
func (w *watch) probe(ctx context.Context, peers float64) bool {
	r := &w.readings
	r.Usual, r.Probe, w.slowest = cmp.Or(w.usual, peers), math.Inf(1), 0
	for try := 1; try <= pings; try++ {
		took, err := w.o.Cluster.Ping(ctx, w.id)
		if err != nil {
			w.failed(ctx, err)
			return try > 1
		}
		r.Probe = min(r.Probe, max(0.1, math.Round(1e4*took.Seconds())/10))
		w.slowest = max(w.slowest, 1e3*took.Seconds())
		firstRequest := r.Usual == 0 && try == 1 // it may have had to connect
		if !firstRequest && (!delay.Slow(r) || r.Since != 0) {
			break
		}
	}
	return true
}

func (w *watch) suspect() {
	w.signAt = w.o.Now()
	if w.readings.Since == 0 {
		w.readings.Since, w.waitedAt = w.signAt.UnixMilli(), w.signAt
	}
}

// check measures the queues of the chosen topics.
func (w *watch) check(ctx context.Context) {
	r := &w.readings
	topics := w.readTopics(ctx, w.topics, true)
	if q, ok := delay.Queue(w.o.Now().UnixMilli(), topics, delay.Slow(r)); ok {
		r.Queues = delay.WithQueue(r.Queues, q)
	} else if len(w.topics) == 0 {
		r.Queues = nil
	}
}

// conclude begins or ends a suspicion, and learns what is usual for the broker.
func (w *watch) conclude(in input) {
	r, now := &w.readings, w.o.Now()
	if n := len(r.Queues); n > 0 && now.UnixMilli()-r.Queues[n-1].At > delay.Life {
		r.Queues = nil
	}
	// A slower broker may never answer a check, and its client port is being probed instead.
	if len(r.Queues) == 0 && in.bundles > 0 && !long(r.Probe) && now.Sub(w.waitedAt) < uncheckedLimit {
		w.uncheckedAt = now
	}
	switch {
	case delay.Waits(r):
		w.suspect()
		w.waitedAt = now
	case delay.Slow(r) && min(now.Sub(w.waitedAt), now.Sub(w.uncheckedAt)) < refutedAfter:
		w.suspect()
	case delay.Slow(r):
		w.usual, r.Usual, r.Since = r.Probe, r.Probe, 0
	case r.Since != 0:
		recovering := w.waitedAt.UnixMilli() > r.Since && now.Sub(w.waitedAt) <= recoveredAfter
		if now.Sub(w.signAt) > calmAfter && !recovering {
			r.Since = 0
		}
	case r.Usual == 0: // it has not been compared with its peers yet
	case w.usual == 0:
		w.usual = r.Probe
	case r.Probe < w.usual:
		w.usual += fallWeight * (r.Probe - w.usual)
	default:
		w.usual += riseWeight * (r.Probe - w.usual)
	}
}

func (w *watch) publish(ctx context.Context) {
	if !w.o.Once && ctx.Err() != nil { // the process no longer leads, and its last probes were cut short
		return
	}
	r := w.readings
	r.Version, r.At, r.Usual = load.DelayReadingsVersion, w.o.Now().UnixMilli(), math.Ceil(10*r.Usual)/10
	if r.Since != 0 {
		w.o.Logger.Debug("probed a broker that may be delayed", "broker", w.id, "probe", r.Probe, "usual", r.Usual,
			"stalls", r.Stalls, "queues", r.Queues)
	}
	w.feed.Publish(ctx, w.id, &r)
}

func (w *watch) failed(ctx context.Context, err error) {
	if ctx.Err() == nil {
		w.o.Logger.Debug("cannot probe a broker", "broker", w.id, "error", err)
	}
}
