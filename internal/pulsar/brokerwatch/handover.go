package brokerwatch

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// handOver publishes the successors of the broker's sealed segments: those among some topics that were read, and those
// that are followed by name. That ends the sample, whose windows have their traffic.
func (w *watch) handOver(ctx context.Context, read []*topic) {
	layouts, ok := w.o.Counters.(cluster.Lineage)
	if !ok || w.o.Once || w.samples == nil {
		return
	}
	now := w.o.Now()
	for _, t := range read {
		if t.segment.sealed {
			w.lineage.follow(t.Topic, now, t.segment.at)
		}
	}
	var all []loadstate.Handover
	own := w.lineage.on(w.id)
	if len(own) == 0 {
		return
	}
	reading, cancel := context.WithTimeout(cluster.WithClass(ctx, cluster.ClassMeasurement), period)
	defer cancel()
	for _, name := range slices.Sorted(maps.Keys(own)) {
		successors, err := layouts.Successors(reading, name)
		if err != nil { // the next step asks again
			continue
		}
		if len(successors) == 0 {
			w.lineage.follow(name, now, now)
			defer w.measureFollowed(reading, name, own[name].read.at)    // no handover waits for it
			if sibling := w.lineage.busierSibling(name); sibling != "" { // it has the keys, and so the rest of this half
				all = append(all, loadstate.Handover{Bundle: own[name].bundle.Name, Left: w.leftIn(own[name].bundle.Name),
					To: []uint32{event.TopicHash(sibling)}, Age: now.Sub(own[name].since).Milliseconds()})
			}
			continue
		}
		x := loadstate.Handover{Bundle: own[name].bundle.Name, Age: now.Sub(own[name].openAt).Milliseconds(),
			Traffic: own[name].read.inflow}
		ready := true
		for _, next := range successors {
			ready = w.lineage.follow(next, now, own[name].openAt) && ready
			x.To = append(x.To, event.TopicHash(next))
		}
		if ready && w.lineage.pass(name) {
			w.lineage.pair(successors)
			x.Left = w.leftIn(x.Bundle)
			all = append(all, x)
		}
	}
	if len(all) > 0 {
		w.sampling = nil
		w.samples.Publish(ctx, w.id, &loadstate.TrafficSample{Version: loadstate.TrafficSampleVersion,
			At: w.o.Now().UnixMilli(), Handovers: all})
	}
}

// measureFollowed reads an active segment, if its last reading is old enough. A failure only prolongs the measurement.
func (w *watch) measureFollowed(ctx context.Context, name string, last time.Time) {
	if w.o.Now().Sub(last) < inflowTime {
		return
	}
	counters, err := w.o.Counters.TopicCounters(ctx, w.id, name)
	if err == nil && counters != nil && !counters.Segment.Sealed {
		w.lineage.measure(name, counters, w.o.Now())
	}
}

// unlisted returns the followed segments of the broker that its list lacks.
func (w *watch) unlisted() map[string]followedSegment {
	own := w.lineage.on(w.id)
	maps.DeleteFunc(own, func(name string, _ followedSegment) bool {
		return slices.ContainsFunc(w.active, func(t *topic) bool { return t.Topic == name })
	})
	return own
}

// leftIn returns the traffic of a bundle's topics and segments that have not been handed over.
func (w *watch) leftIn(bundle string) cluster.Rates {
	w.unfold()
	w.lineage.correct(w.active)
	left, listed := windowOf(w.active, nil).Bundles[bundle]
	if !listed { // it has just come, with the topics that its previous owner listed
		w.lineage.correct(w.candidates)
		left = windowOf(w.candidates, nil).Bundles[bundle]
	}
	for _, s := range w.unlisted() {
		if s.bundle.Name == bundle {
			for f, rate := range s.read.inflow {
				left[f] += math.Round(rate) // whole numbers, so that the order of the map does not matter
			}
		}
	}
	return left
}

// omitUnlisted removes from a window the bundles whose new segments the list lacks. They would seem to be without them.
func (w *watch) omitUnlisted(window *loadstate.SampleWindow) {
	for _, s := range w.unlisted() {
		delete(window.Bundles, s.bundle.Name)
	}
}
