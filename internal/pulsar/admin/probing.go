package admin

import (
	"context"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

var _ cluster.Probed = (*Client)(nil)

// Ping implements cluster.Probed. It leaves no trace in Contact, which decides whom other requests wait for.
func (c *Client) Ping(ctx context.Context, broker string) (time.Duration, error) {
	at, err := c.address(ctx, broker)
	if err != nil {
		return 0, err
	}
	sent := time.Now()
	err = c.ReadAt(ctx, "probe "+broker, at,
		webclient.Request{Path: "/admin/v2/brokers/version", Timeout: cluster.ProbeTimeout})
	if err != nil && !hangs(err) {
		return 0, err
	}
	took := time.Since(sent)
	if took < cluster.Lagging { // the cache then needs no ping of its own
		c.mu.Lock()
		defer c.mu.Unlock()
		c.answered[broker] = time.Now()
	}
	return took, nil
}

func (s *subscriptionStatistics) flow() cluster.SubscriptionFlow {
	batch, ready := 1.0, !s.BlockedSubscriptionOnUnackedMsgs
	for _, x := range s.Consumers {
		batch, ready = max(batch, x.AvgMessagesPerEntry), ready && x.ready()
	}
	return cluster.SubscriptionFlow{
		Delivered: float64(s.MsgOutCounter + s.FilterRejectedMsgCount),
		Backlog:   batch * float64(max(0, s.MsgBacklog-s.MsgDelayed)),
		Scheduled: float64(s.MsgDelayed), // clients do not batch such messages
		Throttled: float64(max(0, s.throttled())),
		Ready:     ready,
	}
}

// TopicFlow implements cluster.Probed.
func (c *Client) TopicFlow(ctx context.Context, broker, topic string) (*cluster.TopicFlow, error) {
	stats, err := readStatistics(ctx, c.atOwner(broker), topic, webclient.Request{})
	if stats.segment {
		return stats.segmentFlow(), nil
	}
	if err != nil || stats.MsgInCounter == nil {
		return nil, unlessNotOwned(err)
	}
	flow := &cluster.TopicFlow{Received: *stats.MsgInCounter, Counters: stats.counters(),
		Producers: len(stats.Publishers), Pauses: stats.PublishRateLimitedTimes, Transactions: stats.OngoingTxnCount > 0,
		Subscriptions: map[string]cluster.SubscriptionFlow{}}
	if stats.BytesInCounter != nil {
		flow.Bytes = *stats.BytesInCounter
	}
	for name, s := range stats.Subscriptions {
		flow.Holes += float64(s.NonContiguousDeletedMessagesRanges)
		if len(s.Consumers) > 0 {
			flow.Subscriptions[name] = s.flow()
		}
	}
	return flow, nil
}

// TopicWrites implements cluster.Probed.
func (c *Client) TopicWrites(ctx context.Context, broker, topic string) (*cluster.TopicWrites, error) {
	if cluster.IsSegment(topic) {
		return nil, nil
	}
	s, err := readInternals(ctx, c.atOwner(broker), topic)
	if err != nil {
		return nil, unlessNotOwned(err)
	}
	return &cluster.TopicWrites{Stored: float64(s.EntriesAddedCounter), Pending: float64(s.PendingAddEntriesCount)}, nil
}
