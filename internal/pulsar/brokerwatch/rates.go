package brokerwatch

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// renewChosen chooses the topics whose rates are read from a new list. Of those that are cheap to read, it watches the
// one that will be the busiest if its change goes on. before has the bytes/s in the previous list.
func (w *watch) renewChosen(before map[*topic]float64) {
	w.chosen, w.busiest = choose(w.active, usualTopics), nil
	w.repeatTurn = false
	highest := 0.0
	for _, t := range w.chosen {
		if next := 2*bytes(t.Rates) - before[t]; readCost(t) == 1 && (w.busiest == nil || next > highest) {
			w.busiest, highest = t, next
		}
	}
}

// resize chooses n topics from the same list. The busiest one stays watched.
func (w *watch) resize(n int) {
	previous := w.chosen
	w.unfold()
	w.chosen = choose(w.active, n)
	if w.busiest != nil && !w.busiest.chosen {
		w.chosen, w.busiest.chosen = append(w.chosen, w.busiest), true
	}
	for _, t := range previous {
		if !t.chosen {
			t.signal = signal{before: t.before} // a later reading would give a rate over all the time since
		}
	}
}

// unread returns the chosen topics that have no reading to take a rate from.
func (w *watch) unread() []*topic {
	return slices.DeleteFunc(slices.Clone(w.chosen), func(t *topic) bool { return !t.at.IsZero() })
}

// stopSampling removes some of the chosen topics.
func (w *watch) stopSampling(ended func(*topic) bool) {
	w.chosen = slices.DeleteFunc(w.chosen, ended)
	if w.busiest != nil && ended(w.busiest) {
		w.busiest = nil
		w.unusable = true
	}
}

// readRates returns some topics' rates since their previous readings, and false if the broker admitted no request. It
// requests only the counters that the window lacks. A topic whose read fails is gone, unless its broker is merely slow.
func (w *watch) readRates(ctx context.Context, in input, list []*topic) (map[*topic]cluster.Rates, bool) {
	atOnce, timeouts := ratesAtOnce, mostFailures
	if in.lacksCPU {
		timeouts = 1
	} else if in.inRelief {
		atOnce = reliefAtOnce
	}
	readings := w.readEach(list, atOnce, timeouts, func(t *topic) topicReading { return w.readCounters(ctx, t) })
	rates, admitted := map[*topic]cluster.Rates{}, len(list) == 0
	for i, t := range list {
		switch r := readings[i]; {
		case errors.Is(r.err, cluster.ErrNotAdmitted):
			continue
		case r.err != nil:
			t.gone = !in.inRelief && !t.followed && ctx.Err() == nil
		case r.counters == nil:
			t.signal = signal{}
		default:
			if rate, ok := t.ratesWith(r, in); ok {
				rates[t] = rate
			}
		}
		admitted = true
	}
	w.stopSampling(isGone)
	return rates, admitted
}

func (w *watch) readCounters(ctx context.Context, t *topic) topicReading {
	r, ok := w.window.counters[t]
	if ok {
		return r
	}
	r.counters, r.err = w.o.Counters.TopicCounters(ctx, w.id, t.Topic)
	r.at = w.o.Now()
	w.faults.note(ctx, readsCounters, w.id, r.err)
	if r.err == nil {
		t.noteUse(r)
	}
	return r
}

// ratesWith takes in a topic's counters. It reports false for the first ones, and if they were reset.
func (t *topic) ratesWith(r topicReading, in input) (rates cluster.Rates, ok bool) {
	totals := t.totalsWith(r)
	t.read(bytes(totals), r.at, in)
	for f := range rates {
		rates[f] = (totals[f] - t.totals[f]) / t.seconds
	}
	t.totals = totals
	return rates, t.rate > 0 && slices.Min(rates[:]) >= 0
}

// totalsWith returns the counters of a reading. It keeps those of a segment itself, and resets them if that has shrunk.
func (t *topic) totalsWith(r topicReading) (totals cluster.Rates) {
	s := r.counters.Segment
	if s == nil {
		return r.counters.Totals
	}
	added := r.counters.Totals[0] - t.stored
	if t.stored = r.counters.Totals[0]; added < 0 || t.at.IsZero() {
		t.at = time.Time{}
		return totals
	}
	for f := range totals {
		totals[f] = t.totals[f] + added*s.PerByte[f] + r.at.Sub(t.at).Seconds()*s.Besides[f]
	}
	return totals
}
