package sampler

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

const (
	maxTopics = 48 // whose counters are read in a round
	atOnce    = 4  // requests to one broker
)

// topic is one of a broker's client topics. Its signal follows the bytes in and out.
type topic struct {
	cluster.ActiveTopic
	signal
	totals cluster.Rates // at the latest reading
	place  float64       // in the rotation, from 0 to 1
}

// topicList is what a watch knows of its broker's topics.
type topicList struct {
	chosen  []*topic // those whose counters are read, in the order of the rotation
	busiest *topic   // is read in every round; nil = none
	turn    int      // of the rotation
	suspect bool     // the last turn is to be repeated

	listed time.Time
	lowest float64 // bytes/s that the broker has reported since
	lost   bool    // the list was empty, or the busiest topic can no longer be read
}

// listIsOutdated is true at once after a rise in the broker's report. Its statistics are the only figures that cover
// all topics, even new ones, but may include just the start of a surge. The new list leads to the topics that rose.
func (w *watch) listIsOutdated(in input) bool {
	age := w.at.Sub(w.listed)
	w.lowest = min(w.lowest, in.reported)
	return !in.idle && (age >= relist || w.lost && age >= max(in.interval, retry) ||
		in.overloads(math.Pow(in.reported/max(w.lowest, 1), 2)))
}

// list returns the broker's topics, busiest first. Of those whose counters are cheap to read, it watches the one that
// will be the busiest if its change since the last list goes on.
func (w *watch) list(ctx context.Context, in input) (active []*topic) {
	listed, err := w.o.Cluster.ActiveTopics(ctx, w.id)
	w.faults.note(ctx, readsList, w.id, err)
	known, trend := map[string]topic{}, 0.0
	for _, t := range w.chosen {
		known[t.Topic] = *t
	}
	for _, a := range listed {
		t := known[a.Topic]
		if t.ActiveTopic = a; t.at.IsZero() {
			t.before = bytes(a.Rates) - bytes(a.Replicated)
		}
		active = append(active, &t)
	}
	active = slices.DeleteFunc(active, in.excludes)
	w.topicList = topicList{chosen: choose(active), listed: w.at, lowest: in.reported, lost: len(active) == 0}
	for _, t := range w.chosen {
		next := 2*bytes(t.Rates) - bytes(known[t.Topic].Rates)
		if readCost(t) == 1 && (w.busiest == nil || next > trend) {
			w.busiest, trend = t, next
		}
	}
	return active
}

// choose sorts topics by traffic, and picks those to read: half are the busiest, and the others stand for equal parts
// of the remaining traffic. Neighbors in traffic are far apart in the result, so that a rotation soon meets one of any
// group. Segments of scalable topics (Pulsar 5) have no counters.
func choose(active []*topic) (chosen []*topic) {
	slices.SortFunc(active, func(a, b *topic) int {
		return cmp.Or(cmp.Compare(bytes(b.Rates), bytes(a.Rates)), strings.Compare(a.Topic, b.Topic))
	})
	active = slices.DeleteFunc(slices.Clone(active), func(t *topic) bool { return strings.HasPrefix(t.Topic, "segment:") })
	left, passed := 0.0, 0.0
	for _, t := range active {
		left += bytes(t.Rates)
	}
	for i, t := range active {
		open := maxTopics - len(chosen)
		passed += bytes(t.Rates)
		if open > 0 && (i < maxTopics/2 || passed >= left/float64(open) || len(active)-i <= open) {
			t.place = math.Mod(float64(len(chosen))*math.Phi, 1)
			chosen, left, passed = append(chosen, t), left-passed, 0
		}
	}
	slices.SortFunc(chosen, func(a, b *topic) int { return cmp.Compare(a.place, b.place) })
	return chosen
}

func (l *topicList) stopReading(gone func(*topic) bool) {
	if l.chosen = slices.DeleteFunc(l.chosen, gone); l.busiest != nil && gone(l.busiest) {
		l.busiest, l.lost = nil, true
	}
}

// count reads counters, and returns the topics' rates since their previous readings. A request would load a topic, so
// one that has failed, or has neither a producer nor new bytes, is not read again until the next list.
func (w *watch) count(ctx context.Context, in input, asked []*topic) map[*topic]cluster.Rates {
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
	rates, gone := map[*topic]cluster.Rates{}, map[*topic]bool{}
	for i, t := range asked {
		c, r := answers[i], cluster.Rates{}
		if gone[t] = c == nil || c.Producers == 0 && c.Totals == t.totals; c == nil {
			t.signal = signal{}
			continue
		}
		t.read(bytes(c.Totals), times[i], in)
		for f := range r {
			r[f] = (c.Totals[f] - t.totals[f]) / t.seconds
		}
		if t.totals = c.Totals; t.rate > 0 && min(r[0], r[1], r[2]) >= 0 { // otherwise it is new, or was reset
			rates[t] = r
		}
	}
	w.stopReading(func(t *topic) bool { return gone[t] })
	return rates
}
