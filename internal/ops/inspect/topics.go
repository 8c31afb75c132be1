package inspect

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/topicrank"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/rollcall"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// topicReads is how many requests for topics are in flight at once.
	topicReads = 8
	// inspectedPartitions is the most partitions of a topic whose clients are read.
	inspectedPartitions = 64
)

// Topics is what the brokers' last statistics updates show of their topics. It is not changed once it has been read.
type Topics struct {
	partitions []topicrank.Partition
	missing    []topicrank.Gap
	parties    map[string]string // by partition: cluster.ProfiledTopic.Parties in lower case
}

// ReadTopics lists the topics of one broker, or with "" of all. It fails only if no broker answers. progress is told
// the fraction of the brokers that are done, one call at a time.
func ReadTopics(ctx context.Context, c *connect.Cluster, broker string, progress func(float64)) (*Topics, error) {
	ids, err := c.Admin.BrokerIDs(ctx)
	if err != nil {
		return nil, err
	}
	if err := Registered("--broker", broker, ids); err != nil {
		return nil, err
	}
	if broker != "" {
		ids = []string{broker}
	}
	interval := time.Duration(loadmodel.Interval(c.Settings.Settings)) * time.Millisecond
	lists, errs := make([][]listedPartition, len(ids)), make([]error, len(ids))
	var mu sync.Mutex
	var g errgroup.Group
	g.SetLimit(topicReads)
	done, parties := 0, map[string]string{}
	for i, id := range ids {
		g.Go(func() error {
			var listed []cluster.ProfiledTopic
			listed, errs[i] = c.Admin.ProfiledTopics(rollcall.Independent(ctx), id)
			lists[i] = partitionsOf(listed, id, time.Now(), interval)
			mu.Lock()
			defer mu.Unlock()
			for i := range listed { // after a move, two brokers list a topic
				parties[listed[i].Topic] += strings.ToLower(listed[i].Parties) + "\n"
			}
			done++
			progress(float64(done) / float64(len(ids)))
			return nil
		})
	}
	_ = g.Wait() // errs has the errors
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	t := &Topics{partitions: distinct(lists), parties: parties}
	topicrank.MarkSealed(t.partitions)
	for i, err := range errs {
		if err != nil {
			t.missing = append(t.missing, topicrank.Gap{Broker: ids[i], Error: err.Error()})
		}
	}
	if len(ids) > 0 && len(t.missing) == len(ids) {
		return nil, fmt.Errorf("no broker has listed its topics: %w", errs[0])
	}
	return t, nil
}

// listedPartition is a partition as one broker lists it.
type listedPartition struct {
	topicrank.Partition
	connectedAt int64 // Unix ms of its oldest client; 0 = it has none
}

// distinct returns each partition once. A broker lists a topic that has left it until its next statistics update, and
// the clients have connected to the new owner later.
func distinct(lists [][]listedPartition) []topicrank.Partition {
	newest := map[string]*listedPartition{}
	for _, list := range lists {
		for i := range list {
			if other := newest[list[i].Name]; other == nil || list[i].connectedAt > other.connectedAt {
				newest[list[i].Name] = &list[i]
			}
		}
	}
	all := make([]topicrank.Partition, 0, len(newest))
	for _, list := range lists {
		for i := range list {
			if newest[list[i].Name] == &list[i] {
				all = append(all, list[i].Partition)
			}
		}
	}
	return all
}

func partitionsOf(listed []cluster.ProfiledTopic, broker string, now time.Time,
	interval time.Duration) []listedPartition {
	out := make([]listedPartition, len(listed))
	for i := range listed {
		s := &listed[i]
		l := topicrank.Load{BytesIn: s.Rates[0], BytesOut: s.Rates[1], MessagesIn: s.MessagesIn,
			MessagesOut: s.Rates[2] - s.MessagesIn, Backlog: s.Profile.Backlog, Producers: s.Producers,
			Consumers: s.Clients - s.Producers}
		l.Entries, l.EntriesAtMost = s.Profile.Entries(l.Messages()), s.Profile.Batch == 0 && l.Messages() > 0
		counted := cluster.Rates{l.BytesIn, l.BytesOut - s.Replicated[1], l.Messages() - s.Replicated[2]}
		if earlier, ok := s.Profile.Earlier(counted, now, interval); ok {
			l.Growth, l.GrowthKnown = counted[0]+counted[1]-earlier[0]-earlier[1], true
		}
		out[i] = listedPartition{topicrank.Partition{Name: s.Topic, Bundle: s.Bundle, Broker: broker, Load: l},
			s.Profile.ConnectedAt}
	}
	return out
}

// Moved returns the topics with the owners that a later snapshot has for their bundles. Brokers list a topic that has
// moved under its old owner until their next statistics update.
func (t *Topics) Moved(snap *balance.Snapshot, q topicrank.Query) *Topics {
	out := &Topics{partitions: topicrank.Partitions(t.partitions, q), missing: t.missing}
	for i := range out.partitions {
		p := &out.partitions[i]
		if at := snap.BundleIndex(p.Bundle); at >= 0 && snap.Bundles[at].State == event.Owned {
			p.Broker = snap.Bundles[at].Owner
		}
	}
	if len(out.partitions) == 0 { // Detail has other ways to find it
		return t
	}
	return out
}

// List answers a valid query.
func (t *Topics) List(q topicrank.Query) topicrank.List {
	missing := slices.DeleteFunc(slices.Clone(t.missing), func(g topicrank.Gap) bool {
		return q.Broker != "" && g.Broker != q.Broker
	})
	selected := t.partitions
	if client := strings.ToLower(q.Client); client != "" {
		selected = slices.DeleteFunc(slices.Clone(selected), func(p topicrank.Partition) bool {
			return !strings.Contains(t.parties[p.Name], client)
		})
	}
	return topicrank.List{Ranking: topicrank.Rank(selected, q), Missing: missing}
}

// Detail reads the clients of the topic of a valid query. It asks only the brokers that have listed the topic, so it
// neither creates nor assigns one. The error can be topicrank.ErrNotLoaded.
func (t *Topics) Detail(ctx context.Context, r cluster.PartyReader, q topicrank.Query) (topicrank.Detail, error) {
	d := topicrank.Detail{Partitions: topicrank.Partitions(t.partitions, q), Missing: slices.Clone(t.missing)}
	if scalable := q; len(d.Partitions) == 0 { // its name may have been typed without a domain
		scalable.Topic = cluster.Scalable(q.Topic)
		if d.Partitions = topicrank.Partitions(t.partitions, scalable); len(d.Partitions) > 0 {
			q = scalable
		}
	}
	if len(d.Partitions) == 0 {
		var silent []string
		for _, g := range t.missing {
			silent = append(silent, g.Broker)
		}
		if silent != nil {
			return d, fmt.Errorf("topic %q may be on a broker that did not answer (%s); otherwise %w", q.Topic,
				strings.Join(silent, ", "), topicrank.ErrNotLoaded)
		}
		return d, fmt.Errorf("cannot find topic %q: %w", q.Topic, topicrank.ErrNotLoaded)
	}
	d.Topic = topicrank.Rank(d.Partitions, q).Topics[0]
	inspected := d.Partitions[:min(len(d.Partitions), inspectedPartitions)]
	parties, errs := make([]*cluster.TopicParties, len(inspected)), make([]error, len(inspected))
	var g errgroup.Group
	g.SetLimit(topicReads)
	for i, p := range inspected {
		g.Go(func() error {
			parties[i], errs[i] = r.TopicParties(ctx, p.Broker, p.Name)
			return nil
		})
	}
	_ = g.Wait() // errs has the errors
	for i, p := range inspected {
		named := slices.ContainsFunc(d.Missing, func(g topicrank.Gap) bool { return g.Broker == p.Broker })
		if parties[i] != nil {
			d.Inspected++
		} else if errs[i] != nil && !named {
			d.Missing = append(d.Missing, topicrank.Gap{Broker: p.Broker, Error: errs[i].Error()})
		}
	}
	d.TopicParties = topicrank.Merge(parties...)
	return d, ctx.Err()
}
