package sampler

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

const (
	maxRounds = 8 // of one episode
	atOnce    = 4 // requests to one broker
	// nearly is the fraction of the overload threshold down to which a broker is sampled further.
	nearly = 0.95
)

// episode is the sampling of one broker, from a raised signal until it is no longer overloaded.
type episode struct {
	estimate // at its beginning
	active   []cluster.ActiveTopic
	counted  map[string]reading // the topics that are read
	at       time.Time
	rounds   int
	sample   load.TrafficSample
}

// reading is a topic's counters at one moment. The zero value is none yet.
type reading struct {
	totals cluster.Rates
	at     time.Time
}

// begin chooses the topics and reads their counters for the first time.
func (w *watch) begin(ctx context.Context, in input) {
	e := &episode{estimate: w.estimate(in), active: w.list(ctx, in), counted: map[string]reading{},
		sample: load.TrafficSample{Version: load.TrafficSampleVersion, CPUBefore: w.cpu.before}}
	for _, t := range choose(e.active) {
		e.counted[t.Topic] = reading{}
	}
	w.episode, w.raised = e, 0
	w.budget.charge(&w.allowance, listCost)
	if w.count(ctx, in); len(e.counted) == 0 {
		w.episode = nil
	}
}

// sample adds a window and publishes the sample.
func (w *watch) sample(ctx context.Context, in input) {
	e, from := w.episode, w.episode.at
	rates := w.count(ctx, in)
	window := load.SampleWindow{Millis: e.at.Sub(from).Milliseconds(), CPU: w.cpu.rate,
		Bundles: bundleRates(e.active, rates)}
	e.sample.At, e.sample.Windows = e.at.UnixMilli(), latest(append(e.sample.Windows, window), in.surgeTime)
	w.samples.publish(ctx, w.id, &e.sample)
	e.rounds++
	growth := growthOf(window.Bundles, e.traffic)
	if e.fullness*growth > nearly && e.rounds < maxRounds && len(rates) > 0 {
		return
	}
	if w.episode = nil; growth < rise || span(e.sample.Windows) >= in.surgeTime { // the model knows this level
		w.cpu.before, w.busiest.before = max(w.cpu.before, w.cpu.rate), max(w.busiest.before, w.busiest.rate)
	}
}

// count reads the CPU time and the counters, and returns each topic's rates since its previous reading. A topic that
// has moved, failed or lost its clients is not read again.
func (w *watch) count(ctx context.Context, in input) map[string]cluster.Rates {
	e := w.episode
	e.at, e.active = w.o.Now(), slices.DeleteFunc(e.active, func(t cluster.ActiveTopic) bool { return !sampled(t, in) })
	asked := slices.DeleteFunc(slices.Clone(e.active), func(t cluster.ActiveTopic) bool {
		_, ok := e.counted[t.Topic]
		return !ok
	})
	cost := cpuCost
	for _, t := range asked {
		cost += readCost(t)
	}
	w.budget.charge(&w.allowance, cost)
	w.readCPU(ctx, in)
	answers, times := make([]*cluster.TopicCounters, len(asked)), make([]time.Time, len(asked))
	var g errgroup.Group
	g.SetLimit(atOnce)
	for i := range asked {
		read := func() (err error) {
			answers[i], err = w.o.Cluster.TopicCounters(ctx, w.id, asked[i].Topic)
			times[i] = w.o.Now()
			w.faults.note(ctx, readsCounters, w.id, err)
			return nil
		}
		if w.o.Inline {
			_ = read()
		} else {
			g.Go(read)
		}
	}
	_ = g.Wait() // faults has the errors
	before, rates := e.counted, map[string]cluster.Rates{}
	e.counted = map[string]reading{}
	for i, t := range asked {
		if answers[i] == nil {
			continue
		}
		last, now := before[t.Topic], reading{answers[i].Totals, times[i]}
		if r, ok := ratesBetween(last, now); ok {
			rates[t.Topic] = r
		}
		if alive(answers[i], bytes(last.totals)) {
			e.counted[t.Topic] = now
		}
		if w.topic != nil && w.topic.Topic == t.Topic {
			w.busiest.read(bytes(now.totals), now.at, in)
		}
	}
	return rates
}

// ratesBetween returns false for a first reading, and for counters that were reset.
func ratesBetween(before, now reading) (r cluster.Rates, ok bool) {
	seconds := now.at.Sub(before.at).Seconds()
	for f := range r {
		r[f] = (now.totals[f] - before.totals[f]) / seconds
	}
	return r, !before.at.IsZero() && seconds > 0 && min(r[0], r[1], r[2]) >= 0
}

// latest returns the fewest recent windows, at least two, that span a time.
func latest(windows []load.SampleWindow, d time.Duration) []load.SampleWindow {
	for len(windows) > 2 && span(windows[1:]) >= d {
		windows = windows[1:]
	}
	return windows
}

func span(windows []load.SampleWindow) (d time.Duration) {
	for _, w := range windows {
		d += time.Duration(w.Millis) * time.Millisecond
	}
	return d
}

// growthOf returns the largest factor by which the bundles exceed some traffic.
func growthOf(bundles map[string]cluster.Rates, t loadmodel.Traffic) (growth float64) {
	for f, before := range (cluster.Rates{t.BytesIn, t.BytesOut, t.Messages}) {
		sum := 0.0
		for _, r := range bundles {
			sum += r[f]
		}
		growth = max(growth, sum/max(before, 1))
	}
	return growth
}
