package brokerwatch

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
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
	// sibling is the other half of its split, until both have been measured.
	sibling string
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

// pair notes the successors of a segment, if they are its two halves.
func (l *lineage) pair(successors []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, name := range successors {
		if s, ok := l.segments[name]; ok && len(successors) == 2 {
			s.sibling = successors[1-i]
			l.segments[name] = s
		}
	}
}

// busierSibling returns the other half of a segment's split, if that has most of their traffic. It does so only once.
func (l *lineage) busierSibling(name string) string {
	const lopsided = 2 // a smaller difference can be a catch-up
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.segments[name]
	sibling, other := s.sibling, l.segments[s.sibling]
	if !s.read.measured || !other.read.measured {
		return ""
	}
	s.sibling = ""
	if l.segments[name] = s; other.read.inflow[0] <= lopsided*s.read.inflow[0] {
		return ""
	}
	return sibling
}

// on returns the followed segments of a broker.
func (l *lineage) on(broker string) map[string]followedSegment {
	l.mu.Lock()
	defer l.mu.Unlock()
	own := maps.Clone(l.segments)
	maps.DeleteFunc(own, func(_ string, s followedSegment) bool { return s.bundle.Owner != broker })
	return own
}

// pass notes that a segment is handed over. It reports false if its previous owner's watch has just done that.
func (l *lineage) pass(name string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.Contains(l.passed, name) {
		return false
	}
	delete(l.segments, name)
	l.passed = append(l.passed[max(0, len(l.passed)-mostFollowed):], name)
	return true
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
