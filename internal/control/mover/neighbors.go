package mover

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// Pulsar may never complete the pending writes of a stuck topic that it unloads. Their resends can then make the broker
// pause the producer's connection for good, with all its other topics. So a remedy is checked on those neighbors.
const (
	maxNeighbors = 16
	// neighborPace is the longest interval between a neighbor's messages. A quieter topic would look silent.
	neighborPace = 2 * time.Second
	// resendTime is how long a remedy's resends get to pause a connection.
	resendTime = 5 * time.Second
)

// neighborhood is the busy topics on a remedy's source that the remedy should not affect.
type neighborhood struct {
	counts []count
	shared []string // the connections of the treated topics' producers
}

// neighbors returns the topics that are publishing beside a remedy, preferring those that share a connection with it.
// Any other move has none.
func (m *Mover) neighbors(ctx context.Context, d plan.Decision) (n neighborhood) {
	bundle, err := event.ParseBundle(d.Bundle)
	if err != nil || d.SplitsSegment() || d.Topic == "" && !d.Is(plan.Remedy) {
		return n
	}
	limited, cancel := context.WithTimeout(ctx, liveLimit)
	defer cancel()
	all, _ := m.o.Cluster.LiveTopics(limited, d.Source, liveAge) // without them, the remedy goes unchecked
	var busy []cluster.TopicClients
	for _, t := range all {
		switch {
		case t.Topic == d.Topic, d.Topic == "" && holds(bundle, t):
			n.shared = append(n.shared, t.Connections...)
		case t.PublishRate*neighborPace.Seconds() >= 1 && event.IsOrdinary(t.Bundle):
			busy = append(busy, t)
		}
	}
	rank := func(t cluster.TopicClients) int {
		if slices.ContainsFunc(t.Connections, func(address string) bool { return slices.Contains(n.shared, address) }) {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(busy, func(a, b cluster.TopicClients) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.PublishRate, a.PublishRate))
	})
	n.counts = newCounts(busy[:min(len(busy), maxNeighbors)])
	m.awaitPublishing(ctx, d.Source, n.counts, neighborPace)
	n.counts = slices.DeleteFunc(n.counts, func(c count) bool { return !published(&c) })
	return n
}

// awaitPublishing counts topics until each has received a message, or for a limit. It sets want to the first count.
func (m *Mover) awaitPublishing(ctx context.Context, broker string, counts []count, limit time.Duration) {
	m.countWithin(ctx, recountLimit, broker, counts, func(*count) bool { return true })
	for i := range counts {
		if c := &counts[i]; c.err == nil && c.now != nil {
			c.want = *c.now
		} else {
			c.now = nil
		}
	}
	deadline := m.o.Clock.Now().Add(limit)
	for some(counts, unpublished) && m.o.Clock.Now().Before(deadline) && m.o.Clock.Sleep(ctx, maxPause/2) == nil {
		m.countWithin(ctx, recountLimit, broker, counts, unpublished)
	}
}

func published(c *count) bool   { return c.now != nil && c.now.Published != c.want.Published }
func unpublished(c *count) bool { return c.now != nil && c.now.Published == c.want.Published }

// checkNeighbors adds the neighbors' producers that a remedy has silenced to its outcome. A producer that stops alone
// on a connection of its own has probably finished.
func (m *Mover) checkNeighbors(ctx context.Context, n neighborhood, out *engine.Outcome) {
	if len(n.counts) == 0 || out.Attempts == 0 || out.Result == engine.Refused ||
		m.o.Clock.Sleep(ctx, resendTime) != nil {
		return
	}
	if m.awaitPublishing(ctx, out.Decision.Source, n.counts, silenceLimit); ctx.Err() != nil {
		return
	}
	silent := slices.DeleteFunc(n.counts, func(c count) bool { return c.err != nil || !unpublished(&c) })
	topics := map[string]int{} // by connection
	for _, c := range silent {
		for _, address := range c.now.Connections {
			topics[address]++
		}
	}
	paused := func(address string) bool { return topics[address] > 1 || slices.Contains(n.shared, address) }
	for _, c := range silent {
		if i := slices.IndexFunc(c.now.Connections, paused); i >= 0 {
			out.Absent = append(out.Absent, engine.Absent{Topic: c.want.Topic, Before: c.now.Producers, Silent: true,
				Client: c.now.Connections[i], Published: c.now.Published})
		}
	}
}
