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

// episode is the sampling of one broker, from a raised signal until it is no longer overloaded.
type episode struct {
	estimate // at its beginning
	active   []*topic
	rounds   int
	sample   load.TrafficSample
}

// begin lists the topics, and reads the counters that this step has not read yet.
func (w *watch) begin(ctx context.Context, in input) {
	w.episode = &episode{estimate: in.estimate(), active: w.list(ctx, in),
		sample: load.TrafficSample{Version: load.TrafficSampleVersion, CPUBefore: w.cpu.before}}
	if w.measure(ctx, in); len(w.chosen) == 0 {
		w.episode = nil
	}
}

// sample adds a window and publishes the sample.
func (w *watch) sample(ctx context.Context, in input) {
	e, from := w.episode, w.episode.sample.At
	w.budget.charge(&w.allowance, cpuCost+readCost(w.chosen...))
	rates := w.measure(ctx, in)
	e.active = slices.DeleteFunc(e.active, in.excludes)
	window := load.SampleWindow{Millis: e.sample.At - from, CPU: w.cpu.rate, Bundles: bundleRates(e.active, rates)}
	e.sample.Windows = latest(append(e.sample.Windows, window), in.surgeTime)
	w.samples.publish(ctx, w.id, &e.sample)
	e.rounds++
	growth := growthOf(window.Bundles, e.traffic)
	if e.fullness*growth > nearly && e.rounds < maxRounds && len(rates) > 0 {
		return
	}
	if w.episode = nil; growth < rise || span(e.sample.Windows) >= in.surgeTime { // the model knows this level
		w.cpu.before = max(w.cpu.before, w.cpu.rate)
		for _, t := range w.chosen {
			t.before = max(t.before, t.rate)
		}
	}
}

// measure reads the CPU time and the chosen topics, and returns the topics' rates since their previous readings.
func (w *watch) measure(ctx context.Context, in input) map[*topic]cluster.Rates {
	w.episode.sample.At, w.calmAt = w.o.Now().UnixMilli(), w.at
	w.readCPU(ctx, in)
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
