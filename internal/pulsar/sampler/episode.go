package sampler

import (
	"context"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

const (
	maxRounds = 8 // of one episode
	// nearly is the fraction of the overload threshold down to which a broker is sampled further.
	nearly = 0.95
)

// episode is the sampling of one broker, from a raised signal until it is neither overloaded nor delayed.
type episode struct {
	estimate // at its beginning
	began    time.Time
	rounds   int
	widened  bool
	sample   load.TrafficSample
}

// begin lists the topics, and reads the counters that this step has not read yet. The first window of a delayed broker
// waits for a new list only if the old one can lack bundles that have arrived.
func (w *watch) begin(ctx context.Context, in input) {
	incomplete := w.gainedAt.Add(in.interval).After(w.listed) && w.at.Sub(w.listed) > period
	if !in.delayed || len(w.chosen) == 0 || incomplete {
		w.list(ctx, in)
	}
	w.episode = &episode{estimate: in.estimate(), began: w.at,
		sample: load.TrafficSample{Version: load.TrafficSampleVersion, CPUBefore: w.cpu.before}}
	if w.measure(ctx, in); len(w.chosen) == 0 {
		w.episode = nil
	}
}

// sample adds a window and publishes the sample.
func (w *watch) sample(ctx context.Context, in input) {
	e, from := w.episode, w.episode.sample.At
	if !in.delayed {
		w.budget.charge(&w.allowance, cpuCost+readCost(w.chosen...))
	}
	rates := w.measure(ctx, in)
	if ctx.Err() != nil { // the topics that were not read would seem unchanged
		return
	}
	w.active = slices.DeleteFunc(w.active, in.excludes)
	window := windowOf(w.active, rates)
	window.Millis, window.CPU = e.sample.At-from, w.cpu.rate
	e.sample.Windows = latest(append(e.sample.Windows, window), in.surgeTime)
	w.samples.Publish(ctx, w.id, &e.sample)
	w.faults.metrics.noteCoverage(window.Coverage)
	if in.delayed && len(w.chosen) > 0 {
		w.keepUp(ctx, in)
		return
	}
	e.rounds++
	growth := growthOf(window.Total, e.traffic)
	margin := window.Margin / max(e.traffic.Bytes(), 1)
	if !e.widened && e.rounds < maxRounds/2 && inconclusive(e.fullness*growth, e.fullness*margin) {
		e.widened = true
		w.resize(wideTopics)
		w.budget.charge(&w.allowance, readCost(w.unread()...))
		w.count(ctx, in, w.unread())
		return
	}
	if e.fullness*growth > nearly && e.rounds < maxRounds && len(rates) > 0 {
		return
	}
	if e.widened {
		w.resize(usualTopics)
	}
	if w.episode = nil; growth < rise || span(e.sample.Windows) >= in.surgeTime { // the model knows this level
		w.cpu.before = max(w.cpu.before, w.cpu.rate)
		for _, t := range w.chosen {
			t.before = max(t.before, t.rate)
		}
	}
}

// inconclusive reports whether an estimate is above the overload threshold, which is 1, by less than its margin.
func inconclusive(fullness, margin float64) bool { return fullness > 1 && fullness-margin <= 1 }

// measure reads the CPU time and the chosen topics, and returns the topics' rates since their previous readings.
func (w *watch) measure(ctx context.Context, in input) map[*topic]cluster.Rates {
	w.episode.sample.At, w.calmAt = w.o.Now().UnixMilli(), w.at
	if !in.delayed {
		w.readCPU(ctx, in)
	}
	return w.count(ctx, in, slices.DeleteFunc(slices.Clone(w.chosen), func(t *topic) bool { return !t.at.Before(w.at) }))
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

// growthOf returns the largest factor by which a window's total exceeds some traffic.
func growthOf(total cluster.Rates, t loadmodel.Traffic) (growth float64) {
	for f, before := range ratesOf(t) {
		growth = max(growth, total[f]/max(before, 1))
	}
	return growth
}

func ratesOf(t loadmodel.Traffic) cluster.Rates {
	return cluster.Rates{t.BytesIn, t.BytesOut, t.Messages}
}
