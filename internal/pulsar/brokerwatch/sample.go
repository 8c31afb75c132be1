package brokerwatch

import (
	"context"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

const (
	maxRounds = 8 // of one sampling
	// nearly is the fraction of the overload threshold down to which a broker is sampled further.
	nearly = 0.95
)

// sampling lasts from a raised signal until the broker is neither overloaded nor delayed.
type sampling struct {
	estimate // at its beginning
	began    time.Time
	rounds   int
	widened  bool
	sample   loadstate.TrafficSample
}

// beginSampling lists the topics, and reads the counters that this step has not read yet. The first window of a relief
// waits for a new list only if the old one is incomplete.
func (w *watch) beginSampling(ctx context.Context, in input) {
	if !in.inRelief || len(w.chosen) == 0 || w.incomplete() && w.ratesAt.Sub(w.listed) > period {
		w.list(ctx, in)
	}
	w.sampling = &sampling{estimate: in.estimate(), began: w.ratesAt,
		sample: loadstate.TrafficSample{Version: loadstate.TrafficSampleVersion, CPUBefore: w.cpu.before}}
	if _, admitted := w.measure(ctx, in); !admitted || ctx.Err() != nil || len(w.chosen) == 0 {
		w.sampling = nil
	}
}

// sample adds a window and publishes the sample.
func (w *watch) sample(ctx context.Context, in input) {
	e, from := w.sampling, w.sampling.sample.At
	if !in.inRelief {
		w.budget.charge(&w.allowance, cpuCost+readCost(w.chosen...)+readCost(w.arrivals()...))
	}
	rates, admitted := w.measure(ctx, in)
	if !admitted {
		w.sampling = nil
		return
	}
	if ctx.Err() != nil { // the topics that were not read would seem unchanged
		return
	}
	w.unfold()
	window := windowOf(w.active, rates)
	addArrivals(&window, w.arrivals(), rates)
	w.omitUnlisted(&window)
	window.Millis, window.CPU = e.sample.At-from, w.cpu.rate
	e.sample.Windows = latest(append(e.sample.Windows, window), in.surgeTime)
	w.samples.Publish(ctx, w.id, &e.sample)
	w.faults.metrics.noteCoverage(window.Coverage)
	if in.inRelief && len(w.chosen) > 0 {
		w.renewInRelief(ctx, in)
		return
	}
	e.rounds++
	growth := growthOf(window.Total, e.traffic)
	margin := window.Margin / max(e.traffic.Bytes(), 1)
	if !e.widened && e.rounds < maxRounds/2 && inconclusive(e.fullness*growth, e.fullness*margin) {
		e.widened = true
		w.resize(wideTopics)
		w.budget.charge(&w.allowance, readCost(w.unread()...))
		w.readRates(ctx, in, w.unread())
		return
	}
	if e.fullness*growth > nearly && e.rounds < maxRounds && len(rates) > 0 {
		return
	}
	if e.widened {
		w.resize(usualTopics)
	}
	if w.sampling = nil; growth < rise || span(e.sample.Windows) >= in.surgeTime { // the model knows this level
		w.cpu.before = max(w.cpu.before, w.cpu.rate)
		for _, t := range w.chosen {
			t.before = max(t.before, t.rate)
		}
	}
}

// inconclusive reports whether an estimate is above the overload threshold, which is 1, by less than its margin.
func inconclusive(fullness, margin float64) bool { return fullness > 1 && fullness-margin <= 1 }

// measure reads the CPU time and the chosen topics, and returns the same as readRates.
func (w *watch) measure(ctx context.Context, in input) (map[*topic]cluster.Rates, bool) {
	w.sampling.sample.At, w.calmAt = w.o.Now().UnixMilli(), w.ratesAt
	if !in.inRelief {
		w.readCPU(ctx, in, largeWait)
	}
	counted := func(t *topic) bool { return !t.at.Before(w.ratesAt) }
	return w.readRates(ctx, in, slices.DeleteFunc(slices.Concat(w.chosen, w.arrivals()), counted))
}

// arrivals returns the followed topics of the bundles that the broker's statistics do not list yet.
func (w *watch) arrivals() []*topic {
	w.unfold()
	return slices.DeleteFunc(slices.Clone(w.followed), func(t *topic) bool {
		listed := func(other *topic) bool { return other.Bundle == t.Bundle }
		return !t.answered || t.gone || w.hasLeft(t) || slices.ContainsFunc(w.active, listed)
	})
}

// latest returns the fewest recent windows, at least two, that span a time.
func latest(windows []loadstate.SampleWindow, d time.Duration) []loadstate.SampleWindow {
	for len(windows) > 2 && span(windows[1:]) >= d {
		windows = windows[1:]
	}
	return windows
}

func span(windows []loadstate.SampleWindow) (d time.Duration) {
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
