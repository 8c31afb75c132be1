package connect

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
)

const (
	// topicListAge is how long a broker's topic list is reused. Brokers renew it once a minute.
	topicListAge = time.Minute
	// exclusiveAge is how long a bundle is known to have an exclusive producer.
	exclusiveAge = time.Hour
	// A broker's moves are deferred for at most deferFor in every deferEvery, in case all its bundles have one.
	deferFor, deferEvery = 30 * time.Second, 10 * time.Minute
)

// exclusiveFinder looks for exclusive producers in each bundle that balancing is about to move, because searching all
// topics would cost a request each. It defers such a move once; the next plan knows, and prefers other bundles.
type exclusiveFinder struct {
	leader.Mover
	cluster.Viewer
	admin *admin.Client

	mu       sync.Mutex
	lists    map[string]dated[[]admin.TopicStats] // by broker
	found    map[string]dated[string]             // a topic, by bundle
	deferred map[string]time.Time                 // by broker: when its moves began to be deferred
}

type dated[T any] struct {
	value T
	at    time.Time
}

// findExclusive makes a Service's snapshots name the exclusive producers that its moves have come across.
func (c *Cluster) findExclusive(s *leader.Service) {
	f := &exclusiveFinder{Mover: s.Mover, Viewer: s.Viewer, admin: c.Admin, deferred: map[string]time.Time{},
		lists: map[string]dated[[]admin.TopicStats]{}, found: map[string]dated[string]{}}
	s.Mover, s.Viewer = f, f
}

// MarkExclusive adds the exclusive producers in the decisions' bundles to a snapshot that is not shared yet, and
// reports whether any were new. It is what a leader learns by starting those moves.
func (c *Cluster) MarkExclusive(ctx context.Context, snap *balance.Snapshot, decisions []plan.Decision) (added bool) {
	ctx, cancel := context.WithTimeout(ctx, effectsLimit)
	defer cancel()
	f := &exclusiveFinder{admin: c.Admin, lists: map[string]dated[[]admin.TopicStats]{}}
	known := map[string]string{}
	maps.Copy(known, snap.Exclusive)
	for _, d := range decisions {
		if d.Action == plan.Split || known[d.Bundle] != "" {
			continue
		}
		if topic := f.search(ctx, d); topic != "" {
			snap.Exclusive, known[d.Bundle], added = known, topic, true
		}
	}
	return added
}

// Look implements cluster.Viewer.
func (f *exclusiveFinder) Look(ctx context.Context, now time.Time) (*cluster.Look, error) {
	look, err := f.Viewer.Look(ctx, now)
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.lists, func(_ string, l dated[[]admin.TopicStats]) bool { return now.Sub(l.at) > topicListAge })
	maps.DeleteFunc(f.found, func(_ string, t dated[string]) bool { return now.Sub(t.at) > exclusiveAge })
	maps.DeleteFunc(f.deferred, func(_ string, at time.Time) bool { return now.Sub(at) > deferEvery })
	if err != nil || look.Snapshot == nil || len(f.found) == 0 {
		return look, err
	}
	marked, snap := *look, *look.Snapshot
	marked.Snapshot, snap.Exclusive = &snap, map[string]string{}
	for bundle, topic := range f.found {
		snap.Exclusive[bundle] = topic.value
	}
	return &marked, nil
}

// Run implements leader.Mover.
func (f *exclusiveFinder) Run(ctx context.Context, d plan.Decision) engine.Outcome {
	if d.Action != plan.Split && guard.AuthorityOf(d) == guard.ByStrategy {
		if topic := f.search(ctx, d); topic != "" && f.defers(d, topic) {
			return engine.Outcome{Decision: d, Result: engine.Skipped,
				Why: topic + " has an exclusive producer, so the next plan prefers other bundles"}
		}
	}
	return f.Mover.Run(ctx, d)
}

// search returns a topic of the bundle that has an exclusive producer. This is a preference, so errors block no move.
func (f *exclusiveFinder) search(ctx context.Context, d plan.Decision) (topic string) {
	ctx, cancel := context.WithTimeout(ctx, effectsLimit)
	defer cancel()
	f.mu.Lock()
	list, ok := f.lists[d.Source]
	f.mu.Unlock()
	if !ok {
		list.value, _ = f.admin.TopicStats(ctx, d.Source) // an empty list keeps a slow broker from delaying every move
		list.at = time.Now()
		f.mu.Lock()
		f.lists[d.Source] = list
		f.mu.Unlock()
	}
	topics := slices.DeleteFunc(slices.Clone(list.value), func(t admin.TopicStats) bool { return t.Bundle != d.Bundle })
	if producers, _ := f.admin.ExclusiveProducers(ctx, d.Source, topics); len(producers) > 0 {
		return producers[0].Topic
	}
	return ""
}

// defers remembers an exclusive producer, and reports whether its move should wait for a plan that knows of it.
func (f *exclusiveFinder) defers(d plan.Decision, topic string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, known := f.found[d.Bundle]
	now := time.Now()
	if f.found[d.Bundle] = (dated[string]{topic, now}); known {
		return false
	}
	if f.deferred[d.Source].IsZero() {
		f.deferred[d.Source] = now
	}
	return now.Sub(f.deferred[d.Source]) <= deferFor
}
