package connect

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/util/fetch"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// partitionsAge is how long the partitioned topics are reused, unless the number of topics changes by a tenth.
	partitionsAge = 30 * time.Minute
	// A command waits partitionsWait for the topic lists. Those younger than partitionsListAge are reused.
	partitionsWait, partitionsListAge = 3 * time.Second, 10 * time.Second
	// Only the busiest topics are kept, which bounds the cost of a plan and the size of a recording.
	maxPartitionedPerNamespace = 8
	maxPartitions              = 20_000
)

// WithPartitions returns the snapshot with its partitioned topics, for a command, unless ballastSpread is off.
// Spreading them is only a preference, so it leaves out what cannot be read in time.
func (c *Cluster) WithPartitions(ctx context.Context, snap *balance.Snapshot) *balance.Snapshot {
	if snap == nil || c.Limits.NoSpread {
		return snap
	}
	ctx, cancel := context.WithTimeout(ctx, partitionsWait)
	defer cancel()
	with := *snap
	with.Partitioned = c.partitioned(ctx, snap)
	return &with
}

// partitioned reads the topic lists of the brokers that are reporting.
func (c *Cluster) partitioned(ctx context.Context, snap *balance.Snapshot) []balance.PartitionedTopic {
	var mu sync.Mutex
	var g errgroup.Group
	found := partitionCensus{}
	g.SetLimit(4)
	for i := range snap.Brokers {
		if b := &snap.Brokers[i]; b.Stale.IsZero() {
			g.Go(func() error {
				topics, err := c.Admin.TopicTraffic(ctx, b.ID, partitionsListAge)
				mu.Lock()
				defer mu.Unlock()
				found.add(topics)
				return err
			})
		}
	}
	if err := g.Wait(); err != nil {
		c.Logger.Debug("the list of partitioned topics is incomplete", "error", err)
	}
	return found.busiest()
}

// partitionCensus collects partitions by the name of their topic.
type partitionCensus map[string]*partitionCount

type partitionCount struct {
	balance.PartitionedTopic
	seen     int
	bytes    float64
	unhashed bool // a partition is not in the bundle of its hash: the brokers use another assigner
}

func (census partitionCensus) add(topics []admin.TopicStats) {
	for _, t := range topics {
		name := cluster.ParentTopic(t.Topic)
		if name == "" || !event.IsOrdinary(t.Bundle) {
			continue
		}
		bundle, err := event.ParseBundle(t.Bundle)
		if err != nil {
			continue
		}
		if census[name] == nil {
			census[name] = &partitionCount{PartitionedTopic: balance.PartitionedTopic{Name: name, Namespace: bundle.Namespace}}
		}
		p := census[name]
		if _, index := cluster.CutPartition(t.Topic); cluster.IsSegment(t.Topic) {
			p.Segments = append(p.Segments, t.Topic)
		} else {
			p.Partitions = max(p.Partitions, index+1)
		}
		p.seen++
		p.bytes += t.MsgThroughputIn + t.MsgThroughputOut
		p.unhashed = p.unhashed || !bundle.Range.Contains(event.TopicHash(t.Topic))
	}
}

// busiest returns the topics to keep, ordered by name. A topic needs at least half of its partitions in use.
func (census partitionCensus) busiest() (out []balance.PartitionedTopic) {
	ranked := slices.SortedFunc(maps.Values(census), func(a, b *partitionCount) int {
		return cmp.Or(cmp.Compare(b.bytes, a.bytes), cmp.Compare(a.Name, b.Name))
	})
	kept, partitions := map[string]int{}, 0
	for _, p := range ranked {
		if sealed := cluster.SealedAmong(p.Segments); len(p.Segments) > 0 {
			slices.Sort(p.Segments)
			p.Segments = slices.DeleteFunc(slices.Compact(p.Segments), func(name string) bool { return sealed[name] })
			p.Partitions = len(p.Segments)
		}
		if !p.unhashed && p.Partitions > 1 && 2*p.seen >= p.Partitions && partitions+p.Partitions <= maxPartitions &&
			kept[p.Namespace] < maxPartitionedPerNamespace {
			out, partitions = append(out, p.PartitionedTopic), partitions+p.Partitions
			kept[p.Namespace]++
		}
	}
	slices.SortFunc(out, func(a, b balance.PartitionedTopic) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

// partitionFinder keeps the partitioned topics of a continuous process, and never delays an observation.
type partitionFinder struct {
	read   func(context.Context, *balance.Snapshot) []balance.PartitionedTopic
	found  fetch.Value[[]balance.PartitionedTopic]
	topics float64 // in the cluster at the last read
}

func (p *partitionFinder) assign(reads *fetch.Group, snap *balance.Snapshot) {
	topics, age := 0.0, partitionsAge
	for i := range snap.Load {
		topics += float64(snap.Load[i].Data.Topics)
	}
	if math.Abs(topics-p.topics) > p.topics/10 {
		age = time.Minute // as often as brokers renew their lists
	}
	if topics > 0 {
		listed := &balance.Snapshot{Brokers: slices.Clone(snap.Brokers)} // snap is still being completed
		if p.found.Refresh(reads, time.UnixMilli(snap.Now), age,
			func(ctx context.Context) ([]balance.PartitionedTopic, error) {
				return p.read(cluster.WithClass(ctx, cluster.ClassBackground), listed), nil
			}) != nil {
			p.topics = topics
		}
	}
	snap.Partitioned = p.found.State().Value
}
