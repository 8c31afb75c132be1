package brokerwatch

import (
	"slices"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/util/packed"
)

// foldedList is a topic list while no sample needs it. Only the few topics that are read have records of their own.
type foldedList struct {
	topics  packed.Slice[cluster.ActiveTopic]
	records map[int]*topic // by position in topics
	batches map[string]float64
}

func unreadSignal(t cluster.ActiveTopic) signal {
	return signal{before: bytes(t.Rates) - bytes(t.Replicated)}
}

// fold packs the list, unless the broker is being sampled.
func (w *watch) fold() {
	if w.sampling != nil || len(w.active) == 0 {
		return
	}
	f := &foldedList{topics: packed.Of(w.activeTopics()), records: map[int]*topic{}, batches: w.batches()}
	candidates := make(map[*topic]bool, len(w.candidates))
	for _, t := range w.candidates {
		candidates[t] = true
	}
	for i, t := range w.active {
		if t.followed || t.chosen || t.gone || !t.activeAt.IsZero() || candidates[t] {
			f.records[i] = t
		}
	}
	w.active, w.folded = nil, f
}

// unfold restores active.
func (l *topicList) unfold() {
	if l.folded == nil {
		return
	}
	l.active = make([]*topic, l.size())
	for i, listed := range l.folded.topics.Unpack() {
		if l.active[i] = l.folded.records[i]; l.active[i] == nil {
			l.active[i] = &topic{ActiveTopic: listed, signal: unreadSignal(listed)}
		}
	}
	l.folded = nil
}

// size returns the number of listed topics.
func (l *topicList) size() int {
	if l.folded != nil {
		return l.folded.topics.Len()
	}
	return len(l.active)
}

// activeTopics returns a copy of the listed topics.
func (l *topicList) activeTopics() []cluster.ActiveTopic {
	all := make([]cluster.ActiveTopic, l.size())
	for i, t := range l.active {
		all[i] = t.ActiveTopic
	}
	if l.folded != nil {
		copy(all, l.folded.topics.Unpack())
		for i, t := range l.folded.records {
			all[i] = t.ActiveTopic
		}
	}
	return all
}

// batches returns the messages per entry, by bundle. Only the candidates have the bundles that have just arrived.
func (l *topicList) batches() map[string]float64 {
	if l.folded != nil {
		return l.folded.batches
	}
	return batchesOf(slices.Concat(l.active, l.candidates))
}
