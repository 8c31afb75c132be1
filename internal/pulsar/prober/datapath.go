package prober

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/internal/model/delay"
)

const (
	atOnce        = 8 // requests to one broker
	routineTopics = 3 // that are read in turn with each probe of a calm broker, on a small cluster
	mostFailures  = 3 // of reads, after which a check spares the broker the rest

	// idleLimit is how long a topic is read without producers and without new messages. A request would load a topic, so
	// it is then gone until the next list. Those of a bundle that has just arrived need some seconds to reconnect.
	idleLimit = 10 * time.Second
)

// readNextTopics reads the topics whose turn it is, if that is due. One whose clients waited takes every other turn, so
// that its recovery shows soon.
func (w *watch) readNextTopics(ctx context.Context, in input) {
	due := min(routineTopics, len(w.topics), int(w.o.Now().Sub(w.readAt)/in.topicPause))
	behind := slices.DeleteFunc(slices.Clone(w.topics), func(t *topic) bool { return !w.meter.Behind(t.name) })
	var next []*topic
	add := func(t *topic) {
		if !slices.Contains(next, t) {
			next = append(next, t)
		}
	}
	for range due {
		switch w.turn, w.readAt = w.turn+1, w.o.Now(); {
		case len(behind) == 0:
			add(w.topics[w.turn%len(w.topics)])
		case w.turn%2 == 0:
			add(w.topics[w.turn/2%len(w.topics)])
		default:
			add(behind[w.turn/2%len(behind)])
		}
	}
	for _, t := range w.topics { // a lag shows only at the second reading, so a new list is read once in full
		if !t.read && w.justListed {
			add(t)
		}
	}
	w.readTopics(ctx, next, false)
}

// answer is the result of reading a topic.
type answer struct {
	delay.Reading
	requests int
	failed   bool
}

// readTopics reads some topics, as a routine or for a check of the data path. It reports false if too many reads have
// failed, because the few that answered say little about the others.
func (w *watch) readTopics(ctx context.Context, topics []*topic, check bool) bool {
	answers := make([]answer, len(topics))
	var g errgroup.Group
	var failures atomic.Int64
	g.SetLimit(atOnce)
	for i, t := range topics {
		do := func() error {
			if answers[i].failed = true; failures.Load() < mostFailures {
				answers[i] = w.read(ctx, t, check)
			}
			if answers[i].failed {
				failures.Add(1)
			}
			return nil
		}
		if w.o.Inline {
			_ = do()
		} else {
			g.Go(do)
		}
	}
	_ = g.Wait() // read has logged the errors
	w.checkRequests = 0
	for i, t := range slices.Clone(topics) {
		if w.checkRequests += answers[i].requests; !answers[i].failed {
			w.take(t, answers[i].Reading)
		}
	}
	return failures.Load() < mostFailures
}

// read requests a topic's counters, and its pending writes if those leave them open.
func (w *watch) read(ctx context.Context, t *topic, check bool) answer {
	flow, err := w.o.Cluster.TopicFlow(ctx, w.id, t.name)
	x := answer{requests: 1, Reading: delay.Reading{At: w.o.Now().UnixMilli(),
		Topic: &delay.TopicReading{Name: t.name, Bundle: t.bundle, Flow: flow}}}
	if err == nil && flow != nil && w.meter.NeedsWrites(t.name, x.At, flow, check) {
		x.requests++
		x.Topic.Writes, err = w.o.Cluster.TopicWrites(ctx, w.id, t.name)
	}
	if x.failed = err != nil; x.failed {
		w.failed(ctx, err)
	}
	return x
}

// take hands a topic's reading to the meter, unless the topic has left or is no longer in use. Producers that replicate
// from another cluster are not listed, and show only in its counter.
func (w *watch) take(t *topic, x delay.Reading) {
	now, flow := w.o.Now(), x.Topic.Flow
	if t.activeAt = cmp.Or(t.activeAt, now); flow != nil && (flow.Producers > 0 || flow.Received > t.received) {
		t.activeAt = now
	}
	switch {
	case now.Sub(t.activeAt) >= idleLimit, flow == nil && t.read:
		w.forget(t)
	case flow != nil:
		t.read, t.received = true, flow.Received
		w.note(x)
	}
}
