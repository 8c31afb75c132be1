package brokerwatch

import (
	"context"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/delay"
)

// routineTopics is how many topics' queues are read in turn with each probe of a calm broker, on a small cluster.
const routineTopics = 3

// firstTopics is how many queues a new watch measures before its readings count as evidence that nobody waits.
const firstTopics = 2 * routineTopics

// queueState is the part of a watch that reads queues.
type queueState struct {
	followed      []*topic
	newList       bool // they have not been read in turn since the last list
	queueTurn     int
	queuesAt      time.Time // of the last routine read
	checkRequests int       // of the last reading of queues
	measured      int       // how often a topic was read again, which shows its wait
	checked       bool      // that has happened firstTopics times, or there are too few
}

// readQueuesInTurn reads the topics whose turn it is, if that is due. One whose clients waited takes every other turn,
// so that its recovery shows soon.
func (w *watch) readQueuesInTurn(ctx context.Context, in input) {
	due := min(routineTopics, len(w.followed), int(w.o.Now().Sub(w.queuesAt)/in.topicPause))
	behind := slices.DeleteFunc(slices.Clone(w.followed), func(t *topic) bool { return !w.meter.Behind(t.Topic) })
	var next []*topic
	add := func(t *topic) {
		if !slices.Contains(next, t) {
			next = append(next, t)
		}
	}
	for range due {
		w.queueTurn, w.queuesAt = w.queueTurn+1, w.o.Now()
		switch turn := w.queueTurn; {
		case len(behind) == 0:
			add(w.followed[turn%len(w.followed)])
		case turn%2 == 0:
			add(w.followed[turn/2%len(w.followed)])
		default:
			add(behind[turn/2%len(behind)])
		}
	}
	for _, t := range w.followed { // a lag shows only at the second reading, so a new list is read once in full
		if w.newList && !w.meter.Follows(t.Topic) {
			add(t)
		}
	}
	w.newList = false
	w.readQueues(ctx, next, false)
}

// readQueues reads some topics, as a routine or for a check of the data path. It reports false if too many reads have
// failed, because the few that answered say little about the others.
func (w *watch) readQueues(ctx context.Context, list []*topic, check bool) bool {
	atOnce := queuesAtOnce
	if w.awaitsVerdict() {
		atOnce = maxFollowed
	}
	readings := w.readEach(list, atOnce, mostFailures, func(t *topic) topicReading {
		return w.readQueue(ctx, t, check)
	})
	failures := 0
	w.checkRequests, w.window.counters = len(list), map[*topic]topicReading{}
	for i, t := range list {
		r := readings[i]
		if r.err != nil {
			failures++
			w.logFailure(ctx, r.err)
			continue
		}
		if r.writes != nil {
			w.checkRequests++
		}
		if r.counters != nil {
			w.window.counters[t] = r
		}
		if t.noteUse(r); r.flow != nil && !t.gone {
			if w.meter.Follows(t.Topic) {
				w.measured++
			}
			w.note(delay.Reading{At: r.at.UnixMilli(),
				Topic: &delay.TopicReading{Name: t.Topic, Bundle: t.Bundle, Flow: r.flow, Writes: r.writes}})
		}
	}
	w.stopFollowing(isGone)
	return failures < mostFailures
}

// readQueue requests a topic's statistics, and its pending writes if the statistics leave them open.
func (w *watch) readQueue(ctx context.Context, t *topic, check bool) (r topicReading) {
	r.flow, r.err = w.o.Probes.TopicFlow(ctx, w.id, t.Topic)
	if r.at = w.o.Now(); r.err != nil || r.flow == nil {
		return r
	}
	r.counters = r.flow.Counters
	if w.meter.NeedsWrites(t.Topic, r.at.UnixMilli(), r.flow, check) {
		r.writes, r.err = w.o.Probes.TopicWrites(ctx, w.id, t.Topic)
	}
	return r
}
