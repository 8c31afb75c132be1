package brokerwatch

import (
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// leastInflowTime is the shortest time over which a segment's inflow is measured.
const leastInflowTime = 3 * time.Second

// segmentState is what any reading of a segment shows, whether it was made for its queue or for its rates.
type segmentState struct {
	sealed bool
	at     time.Time // of the last reading that ended a measurement; it was not sealed then
	stored float64   // bytes by then
	// inflow is what its producers have sent since the reading before, and what its consumers need to keep up with that.
	inflow   cluster.Rates
	measured bool // inflow is
}

// readSegment takes in the counters of a topic that is a segment.
func (t *topic) readSegment(r topicReading) {
	if traffic := r.counters.Segment; traffic.Sealed { // its listed traffic has gone on to its successors
		t.Rates, t.segment.sealed = traffic.Besides, true
	} else if r.at.Sub(t.segment.at) >= leastInflowTime {
		t.segment.measure(r.counters, r.at)
	}
}

// measure ends a measurement of the inflow, and begins the next.
func (s *segmentState) measure(counters *cluster.TopicCounters, at time.Time) {
	stored := counters.Totals[0]
	if !s.at.IsZero() && stored >= s.stored { // otherwise a ledger was deleted
		for f := range s.inflow {
			s.inflow[f] = (stored - s.stored) / at.Sub(s.at).Seconds() * counters.Segment.PerByte[f]
		}
		s.measured = true
	}
	s.at, s.stored = at, stored
}

// busiestSegment returns the broker's active segment with the most inflow, or nil if none has been measured lately.
// A backlog does not count, because it would stay in the parent of a split.
func (w *watch) busiestSegment() (busiest *cluster.BusySegment) {
	for _, t := range slices.Concat(w.chosen, w.followed) {
		s := t.segment
		if s.sealed || t.gone || w.hasLeft(t) || bytes(s.inflow) == 0 || w.o.Now().Sub(s.at) > LongestCycle {
			continue
		}
		if busiest == nil || bytes(s.inflow) > bytes(busiest.Rates) {
			busiest = &cluster.BusySegment{Name: t.Topic, Rates: s.inflow}
		}
	}
	return busiest
}

// Segments returns the busiest segment of each broker that has one, as of the last observation.
func (p *Watcher) Segments() map[string]cluster.BusySegment {
	if p == nil {
		return nil
	}
	return p.segments
}
