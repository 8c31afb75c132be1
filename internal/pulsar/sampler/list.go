package sampler

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// How many requests a broker gets at once. Those to a delayed broker spend most of their time in its link's queue.
// A stalled one answers them in turn, even after they were canceled, so more would only delay its unloads.
const atOnce, atOnceIfDelayed = 4, 16

// topic is one of a broker's client topics. Its signal follows the bytes in and out.
type topic struct {
	cluster.ActiveTopic
	signal
	totals cluster.Rates // at the latest reading
	place  float64       // in the rotation, from 0 to 1
	chosen bool          // to be read
	gone   bool          // it must not be read again
	weight float64       // bytes/s of the unread topics that it was chosen to represent
}

// topicList is what a watch knows of its broker's topics.
type topicList struct {
	active  []*topic // busiest first
	chosen  []*topic // those whose counters are read, in the order of the rotation
	busiest *topic   // is read in every round; nil = none
	turn    int      // of the rotation
	suspect bool     // the last turn is to be repeated

	listed time.Time
	lowest float64 // bytes/s that the broker has reported since
	lost   bool    // the list was empty, or the busiest topic can no longer be read
}

// listIsOutdated reports whether to list the topics again, and notes the lowest traffic since the last list.
func (w *watch) listIsOutdated(in input) bool {
	age := w.at.Sub(w.listed)
	w.lowest = min(w.lowest, in.reported)
	complete := w.gainedAt.Add(in.interval) // from then on, the statistics list the bundles that it has gained
	grown := w.listed.Before(complete) && w.at.After(complete)
	return !in.idle && (age >= relist || grown || w.lost && age >= max(in.interval, retry))
}

// list reads the broker's topics. Of those whose counters are cheap to read, it watches the one that
// will be the busiest if its change since the last list goes on.
func (w *watch) list(ctx context.Context, in input) {
	var active []*topic
	listed, err := w.o.Cluster.ActiveTopics(ctx, w.id)
	w.faults.note(ctx, readsList, w.id, err)
	if err != nil && in.delayed && len(w.chosen) > 0 {
		w.listed = w.at // an old list is better than none
		return
	}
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
	w.topicList = topicList{active: active, chosen: choose(active, usualTopics), listed: w.at, lowest: in.reported,
		lost: len(active) == 0}
	for _, t := range w.chosen {
		next := 2*bytes(t.Rates) - bytes(known[t.Topic].Rates)
		if readCost(t) == 1 && (w.busiest == nil || next > trend) {
			w.busiest, trend = t, next
		}
	}
}

// resize chooses n topics from the same list. The busiest one stays watched.
func (l *topicList) resize(n int) {
	previous := l.chosen
	l.chosen = choose(l.active, n)
	if l.busiest != nil && !l.busiest.chosen {
		l.chosen, l.busiest.chosen = append(l.chosen, l.busiest), true
	}
	for _, t := range previous {
		if !t.chosen {
			t.signal = signal{before: t.before} // a later reading would give a rate over all the time since
		}
	}
}

// unread returns the chosen topics that have no reading to take a rate from.
func (l *topicList) unread() []*topic {
	return slices.DeleteFunc(slices.Clone(l.chosen), func(t *topic) bool { return !t.at.IsZero() })
}

func (l *topicList) stopReading(gone func(*topic) bool) {
	if l.chosen = slices.DeleteFunc(l.chosen, gone); l.busiest != nil && gone(l.busiest) {
		l.busiest, l.lost = nil, true
	}
}

// count reads counters, and returns the topics' rates since their previous readings. A request would load a topic, so
// one that has failed, or has neither a producer nor new bytes, is not read again until the next list. Reads of a
// delayed broker are expected to time out, and are repeated in the next round. On a stalled broker, the first timeout
// ends the round.
func (w *watch) count(ctx context.Context, in input, asked []*topic) map[*topic]cluster.Rates {
	answers, times := make([]*cluster.TopicCounters, len(asked)), make([]time.Time, len(asked))
	late := make([]bool, len(asked))
	var overdue atomic.Bool
	var g errgroup.Group
	g.SetLimit(atOnce)
	if in.delayed && !in.stalled {
		g.SetLimit(atOnceIfDelayed)
	}
	for i := range asked {
		read := func() (err error) {
			if late[i] = in.stalled && overdue.Load(); late[i] {
				return nil
			}
			answers[i], err = w.o.Cluster.TopicCounters(ctx, w.id, asked[i].Topic)
			times[i], late[i] = w.o.Now(), in.delayed && err != nil
			if errors.Is(err, context.DeadlineExceeded) {
				overdue.Store(true)
			}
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
	rates := map[*topic]cluster.Rates{}
	for i, t := range asked {
		if late[i] {
			continue
		}
		c, r := answers[i], cluster.Rates{}
		t.gone = c == nil || c.Producers == 0 && c.Totals == t.totals
		if c == nil {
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
	w.stopReading(func(t *topic) bool { return t.gone })
	return rates
}
