package brokerwatch

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// A broker lists a new segment only with its next statistics, and that segment can be sealed before then. So the
// successors of a sealed segment are followed by name, in their topic's layout, until lists have them.

const (
	// mostFollowed limits the segments that are followed by name, and the sealed ones that are remembered.
	mostFollowed = 256
	// ownerWait is how long a handover waits for its successors' bundles to get an owner.
	ownerWait = 3 * period
	// inflowTime is the least time over which the inflow of a followed segment is measured. It stands in for statistics.
	inflowTime = 3 * period
)

// lineage has the segments that are changing. Their successors can be on any broker. It is safe for concurrent use.
type lineage struct {
	mu       sync.Mutex
	bundles  []balance.Bundle // of the latest snapshot
	segments map[string]followedSegment
	passed   []string // the latest sealed segments that were handed over; each stays listed while a consumer reads it
}

type followedSegment struct {
	since  time.Time
	openAt time.Time // when it was last known not to be sealed; zero = never
	bundle balance.Bundle
	read   segmentState
}

// observe takes in the bundles, and forgets the segments that have been followed for longer than their life.
func (l *lineage) observe(snap *balance.Snapshot, now time.Time, life time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bundles = snap.Bundles
	maps.DeleteFunc(l.segments, func(_ string, s followedSegment) bool { return now.Sub(s.since) > life })
	for name, s := range l.segments {
		l.place(name, s)
	}
}

// forget stops following all segments.
func (l *lineage) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.segments)
}

func (l *lineage) place(name string, s followedSegment) {
	_, namespace := event.Topic(name)
	if i := cluster.BundleWith(l.bundles, namespace, event.TopicHash(name)); i >= 0 {
		s.bundle = l.bundles[i]
	}
	l.segments[name] = s
}

// follow adds a segment, or notes that it was open at a later time. It reports whether traffic can be booked on it, or
// has waited long enough for that.
func (l *lineage) follow(name string, now, openAt time.Time) (ready bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s, known := l.segments[name]
	if !known && (len(l.segments) >= mostFollowed || slices.Contains(l.passed, name)) {
		return true
	}
	if !known {
		s.since = now
	}
	if openAt.After(s.openAt) {
		s.openAt = openAt
	}
	l.place(name, s)
	return l.segments[name].bundle.Owner != "" || now.Sub(s.since) >= ownerWait
}

// measure takes in the counters of a followed segment.
func (l *lineage) measure(name string, counters *cluster.TopicCounters, at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s, ok := l.segments[name]; ok {
		s.read.measure(counters, at)
		l.segments[name] = s
	}
}

// on returns the followed segments of a broker.
func (l *lineage) on(broker string) map[string]followedSegment {
	l.mu.Lock()
	defer l.mu.Unlock()
	own := maps.Clone(l.segments)
	maps.DeleteFunc(own, func(_ string, s followedSegment) bool { return s.bundle.Owner != broker })
	return own
}

// pass notes that a segment has been handed over.
func (l *lineage) pass(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.segments, name)
	l.passed = append(l.passed[max(0, len(l.passed)-mostFollowed):], name)
}

// correct removes the listed traffic of the segments that have been handed over since their statistics began.
func (l *lineage) correct(listed []*topic) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range listed {
		if t.Rates[0] > 0 && cluster.IsSegment(t.Topic) && slices.Contains(l.passed, t.Topic) {
			t.Rates = cluster.Rates{}
		}
	}
}

// Unreported returns the bundles that have got a segment since their last statistics. A Modular broker reports that it
// owns such a bundle only with its next ones, so the caller should ask for the owner.
func (p *Watcher) Unreported() (bundles []string) {
	if p == nil {
		return nil
	}
	p.lineage.mu.Lock()
	defer p.lineage.mu.Unlock()
	for _, s := range p.lineage.segments {
		if s.bundle.Name != "" && s.bundle.MeasuredAt < s.since.UnixMilli() {
			bundles = append(bundles, s.bundle.Name)
		}
	}
	return bundles
}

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
			w.measureFollowed(reading, name, own[name].read.at)
			continue
		}
		x := loadstate.Handover{Bundle: own[name].bundle.Name, Age: now.Sub(own[name].openAt).Milliseconds(),
			Traffic: own[name].read.inflow}
		ready := true
		for _, next := range successors {
			ready = w.lineage.follow(next, now, own[name].openAt) && ready
			x.To = append(x.To, event.TopicHash(next))
		}
		if ready {
			w.unfold()
			w.lineage.pass(name)
			w.lineage.correct(w.active)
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
	left := windowOf(w.active, nil).Bundles[bundle]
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
