package brokerwatch

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/util/packed"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// listLife is how long a list of a broker's topics is used at most.
	listLife = 30 * time.Minute
	// urgentRelist is the least time between two lists that a delay asks for.
	urgentRelist = 15 * time.Second
	// sheddingPause is how long after losing a bundle a broker is expected to lose another.
	sheddingPause = 10 * time.Second
	// A new leader lists firstListsAtOnce calm brokers at a time, which bounds its memory. None waits over firstListWait.
	firstListsAtOnce, firstListWait = 8, 10 * time.Second
	// reconnectTime is how long clients can take to return to a topic, as after a move.
	reconnectTime = 10 * time.Second
)

// topic is one of a broker's client topics, with its rates in the last list that had it.
type topic struct {
	cluster.ActiveTopic
	share float64 // of its bundle's inbound traffic

	// A request would load a topic, so one that is no longer in use is gone until the next list.
	gone     bool
	answered bool      // on this broker, at least once
	progress float64   // its counters by then
	activeAt time.Time // when it last had producers or made progress, or was first read

	segment segmentState

	followed bool // its queues are read
	chosen   bool // its rates are read

	signal               // follows its bytes in and out
	totals cluster.Rates // at the signal's latest reading
	stored float64       // a segment's bytes by then
	place  float64       // in the rotation, from 0 to 1
	weight float64       // bytes/s of the unread topics that it was chosen to represent
}

// noteUse takes in a topic's reading, and finds out whether the topic is gone. Producers that replicate from another
// cluster are not listed, and show only in the counters.
func (t *topic) noteUse(r topicReading) {
	t.activeAt = cmp.Or(t.activeAt, r.at)
	mayReturn := t.followed && r.at.Sub(t.activeAt) < reconnectTime
	producers, before := 0, t.progress
	switch {
	case r.counters != nil:
		producers, t.progress = r.counters.Producers, bytes(r.counters.Totals)
		if r.counters.Segment != nil {
			t.readSegment(r)
		}
	case r.flow != nil:
		producers, t.progress = r.flow.Producers, r.flow.Received
	default:
		t.gone = t.answered || !mayReturn
		return
	}
	if t.answered = true; producers > 0 || t.progress != before {
		t.activeAt = r.at
	} else if !mayReturn {
		t.gone = true
	}
}

// topicList is what a watch knows of its broker's topics. The topics whose queues and rates are read are drawn from it.
type topicList struct {
	bundles    map[string]bool     // of clients, without those that are leaving
	namespaces map[string][]string // the same bundles, by namespace
	movedAt    time.Time           // when they last changed
	shedAt     time.Time           // when one last left
	arrivedAt  time.Time           // when one last arrived, even before the watch began
	active     []*topic            // in the last list, busiest first; nil while it is folded
	folded     *foldedList
	// candidates are the busiest of each bundle. Those of a bundle that has arrived since are from its last owner's list.
	candidates []*topic

	listing    largeRead[packed.Slice[cluster.ActiveTopic]]
	listed     time.Time // when the last list was requested
	completeAt time.Time // from when a list has the bundles that have arrived
	unusable   bool      // the last one failed, or lacks a topic to read
	lowest     float64   // bytes/s that the broker has reported since
}

// followBundles takes in the broker's bundles, by name. Topics leave and arrive with their bundle, and after a split
// with the part that they belong to.
func (w *watch) followBundles(snap *balance.Snapshot, b *balance.Broker, in input) {
	var held, gained []string
	for _, i := range b.Bundles {
		if x := &snap.Bundles[i]; x.Owner == b.ID && x.Heading == "" && event.IsOrdinary(x.Name) {
			if held = append(held, x.Name); !w.bundles[x.Name] {
				gained = append(gained, x.Name)
			}
			if since := time.UnixMilli(x.OwnerSince); since.After(w.arrivedAt) {
				w.arrivedAt = since
			}
		}
	}
	w.lowest = min(w.lowest, in.reported)
	if len(gained) == 0 && len(held) == len(w.bundles) {
		return
	}
	if len(held)-len(gained) < len(w.bundles) {
		w.shedAt = w.o.Now()
	}
	w.bundles, w.namespaces, w.movedAt = make(map[string]bool, len(held)), map[string][]string{}, w.o.Now()
	for _, name := range held {
		namespace := event.NamespaceOf(name)
		w.bundles[name], w.namespaces[namespace] = true, append(w.namespaces[namespace], name)
	}
	w.baselines.Keep(w.namespaces)
	w.unfold()
	for _, t := range slices.Concat(w.active, w.candidates, w.followed, w.chosen) {
		t.Bundle = w.currentBundle(t.ActiveTopic)
	}
	w.noteDepartures()
	w.active, w.candidates = slices.DeleteFunc(w.active, w.hasLeft), slices.DeleteFunc(w.candidates, w.hasLeft)
	w.stopSampling(w.hasLeft)
	if len(gained) == 0 || w.listed.IsZero() {
		return
	}
	w.completeAt = w.movedAt.Add(in.interval)
	for _, name := range gained {
		if !slices.ContainsFunc(w.candidates, func(t *topic) bool { return t.Bundle == name }) {
			w.candidates = append(w.candidates, w.catalog.of(name)...)
		}
	}
}

// currentBundle returns a topic's listed bundle, or the part of it that has the topic if the broker owns that instead.
// A broker's statistics name a split bundle until their next update.
func (w *watch) currentBundle(t cluster.ActiveTopic) string {
	if !w.bundles[t.Bundle] {
		for _, name := range w.namespaces[event.NamespaceOf(t.Bundle)] {
			if inPart(t, name) {
				return name
			}
		}
	}
	return t.Bundle
}

// inPart reports whether a bundle of a topic's namespace is a part of its listed bundle, and has the topic.
func inPart(t cluster.ActiveTopic, bundle string) bool {
	whole, errWhole := event.ParseBundle(t.Bundle)
	part, errPart := event.ParseBundle(bundle)
	return errWhole == nil && errPart == nil && whole.Range.Lower <= part.Range.Lower &&
		part.Range.Upper <= whole.Range.Upper && part.Range.Contains(event.TopicHash(t.Topic))
}

func (w *watch) hasLeft(t *topic) bool { return !w.bundles[t.Bundle] }

// incomplete reports whether the list lacks topics that a later one will have.
func (w *watch) incomplete() bool { return w.listed.IsZero() || w.listed.Before(w.completeAt) }

// spared returns why a broker is not listed for a sweep or an attribution now, or "". A list would delay its unloads.
func (l *topicList) spared(now time.Time, in input) string {
	switch {
	case in.lacksCPU:
		return "the broker lacks CPU"
	case now.Sub(l.shedAt) < min(sheddingPause, in.interval/2):
		return "the broker is shedding bundles"
	}
	return ""
}

// listIsOutdated reports whether a calm broker's topics are to be listed again.
func (w *watch) listIsOutdated(in input) bool {
	now := w.window.began
	age, grown := now.Sub(w.listed), w.incomplete() && now.After(w.completeAt)
	return !in.idle && (age >= listLife || grown || w.unusable && age >= max(in.interval, retry))
}

// list requests the broker's topics, at most once in a step, and waits for them up to a limit.
func (w *watch) list(ctx context.Context, in input) {
	if w.window.listed || w.listing.pending {
		return
	}
	w.window.listed = true
	queues := w.listed.IsZero() && !in.suspected && !in.inRelief
	w.listing.start(ctx, w.shared, func(ctx context.Context) (_ packed.Slice[cluster.ActiveTopic], err error) {
		if queues {
			select {
			case w.firstLists <- struct{}{}:
				defer func() { <-w.firstLists }()
			case <-time.After(firstListWait):
			case <-ctx.Done():
			}
		}
		var listed []cluster.ActiveTopic
		if w.o.Counters == nil {
			listed, err = w.o.Probes.ActiveTopics(ctx, w.id)
		} else {
			listed, err = w.o.Counters.ActiveTopics(ctx, w.id)
			w.faults.note(ctx, readsList, w.id, err)
		}
		return packed.Of(listed), err
	})
	limit := largeWait
	if w.o.Once { // it has no later step
		limit = onceLimit
	}
	w.takeList(ctx, in, limit)
}

// takeList replaces the list if a new one arrives within a limit. After a failure, the old one is better than none.
func (w *watch) takeList(ctx context.Context, in input, limit time.Duration) {
	result, ok := w.listing.take(ctx, limit)
	if !ok {
		return
	}
	w.listed, w.lowest, w.unusable = result.Started, in.reported, false
	if result.Err != nil {
		w.logFailure(ctx, result.Err)
		w.unusable = true
		return
	}
	known, before := map[string]*topic{}, map[*topic]float64{}
	for _, t := range w.chosen {
		before[t] = bytes(t.Rates)
	}
	for _, t := range slices.Concat(w.followed, w.chosen) {
		if !t.gone {
			known[t.Topic] = t
		}
	}
	w.active, w.folded = make([]*topic, 0, result.Value.Len()), nil
	defer w.fold()
	for _, listed := range result.Value.Unpack() {
		if listed.Bundle = w.currentBundle(listed); !w.bundles[listed.Bundle] {
			continue
		}
		t := cmp.Or(known[listed.Topic], new(topic))
		t.ActiveTopic = listed
		if _, sampled := before[t]; !sampled || t.at.IsZero() {
			t.signal = unreadSignal(listed)
		}
		w.active = append(w.active, t)
	}
	w.lineage.correct(w.active)
	if w.o.Probes != nil {
		w.renewCandidates(in)
	}
	if w.o.Counters != nil {
		w.renewChosen(before)
	}
	if !slices.ContainsFunc(w.active, func(t *topic) bool { return bytes(t.Rates) > 0 }) {
		w.unusable = true
	}
}
