package backend

import (
	"context"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/topicrank"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/ui/dashboard"
	"github.com/ballast-lb/ballast/internal/util/fetch"
)

// topicsLife is how long one reading of all brokers' topics serves every page. It is half of Pulsar's default
// statistics interval.
const topicsLife = 30 * time.Second

// keptRankings is how many answers of one reading are cached.
const keptRankings = 32

// Topics implements dashboard.TopicSource. It reads the brokers only while somebody asks. It is safe for concurrent
// use, and Run must be running.
type Topics struct {
	cluster *connect.Cluster
	hub     *dashboard.Hub
	reads   fetch.Group

	mu     sync.Mutex // orders the start of a reading and its expiry
	latest fetch.Value[*reading]
}

// reading is the topics of all brokers at one time.
type reading struct {
	*inspect.Topics

	turn     chan struct{} // guards rankings; it is held while ranking, so that only one query uses the CPU
	rankings map[topicrank.Query]topicrank.List
}

func newReading(all *inspect.Topics) *reading {
	return &reading{all, make(chan struct{}, 1), map[topicrank.Query]topicrank.List{}}
}

// list is List with a cache. The caller must not change the result.
func (r *reading) list(ctx context.Context, q topicrank.Query) (topicrank.List, error) {
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return topicrank.List{}, ctx.Err()
	}
	if _, cached := r.rankings[q]; !cached {
		if len(r.rankings) >= keptRankings {
			clear(r.rankings)
		}
		r.rankings[q] = r.List(q)
	}
	return r.rankings[q], nil
}

var _ dashboard.TopicSource = (*Topics)(nil)

// NewTopics returns the topics of a cluster.
func NewTopics(c *connect.Cluster, hub *dashboard.Hub) *Topics { return &Topics{cluster: c, hub: hub} }

// Run frees each reading once it has expired. When ctx ends, it cancels the one in flight and waits for it.
func (t *Topics) Run(ctx context.Context) error {
	defer t.reads.Close()
	for ticks := time.Tick(topicsLife); ; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticks:
		}
		t.mu.Lock()
		if s := t.latest.State(); s.Running == nil && time.Since(s.Started) > s.Took+2*topicsLife {
			t.latest.Reset()
		}
		t.mu.Unlock()
	}
}

// read returns the shared reading. A reading outlives the request that began it, so a reload does not start another.
func (t *Topics) read(ctx context.Context) (*reading, error) {
	t.mu.Lock()
	t.latest.Refresh(&t.reads, time.Now(), topicsLife+t.latest.State().Took,
		func(ctx context.Context) (*reading, error) {
			all, err := inspect.ReadTopics(ctx, t.cluster, "", func(float64) {})
			return newReading(all), err
		})
	s := t.latest.State()
	t.mu.Unlock()
	if s.Running != nil {
		select {
		case <-s.Running:
			s = t.latest.State()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	if s.Err == nil && s.Value == nil { // Run has ended
		return nil, context.Canceled
	}
	return s.Value, s.Err
}

// List implements dashboard.TopicSource.
func (t *Topics) List(ctx context.Context, q topicrank.Query) (topicrank.List, error) {
	all, err := t.read(ctx)
	if err != nil {
		return topicrank.List{}, err
	}
	return all.list(ctx, q)
}

// Detail implements dashboard.TopicSource.
func (t *Topics) Detail(ctx context.Context, q topicrank.Query) (topicrank.Detail, error) {
	all, err := t.read(ctx)
	if err != nil {
		return topicrank.Detail{}, err
	}
	ctx = cluster.WithClass(ctx, cluster.ClassMeasurement) // readers must not delay the evacuation of a failing broker
	if cy := t.hub.Last(); cy != nil {
		return all.Moved(cy.Snapshot, q).Detail(ctx, t.cluster.Admin, q)
	}
	return all.Detail(ctx, t.cluster.Admin, q)
}
