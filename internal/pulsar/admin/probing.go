package admin

import (
	"context"
	"errors"
	"net/url"
	"slices"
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

// subscriptionFlow is a subscription in a topic's statistics.
type subscriptionFlow struct {
	MsgOutCounter, FilterRejectedMsgCount, MsgBacklog, MsgDelayed float64
	NonContiguousDeletedMessagesRanges                            float64
	BlockedSubscriptionOnUnackedMsgs                              bool
	Consumers                                                     []consumerFlow

	DispatchThrottledMsgEventsBySubscriptionLimit, DispatchThrottledBytesEventsBySubscriptionLimit float64
	DispatchThrottledMsgEventsByTopicLimit, DispatchThrottledBytesEventsByTopicLimit               float64
	DispatchThrottledMsgEventsByBrokerLimit, DispatchThrottledBytesEventsByBrokerLimit             float64
}

type consumerFlow struct {
	AvailablePermits             int64
	AvgMessagesPerEntry          float64
	BlockedConsumerOnUnackedMsgs bool
}

func (s *subscriptionFlow) flow() cluster.SubscriptionFlow {
	batch := 1.0
	for _, x := range s.Consumers {
		batch = max(batch, x.AvgMessagesPerEntry)
	}
	full := func(x consumerFlow) bool { return x.AvailablePermits <= 0 || x.BlockedConsumerOnUnackedMsgs }
	return cluster.SubscriptionFlow{
		Delivered: s.MsgOutCounter + s.FilterRejectedMsgCount,
		Backlog:   batch * max(0, s.MsgBacklog-s.MsgDelayed),
		Scheduled: s.MsgDelayed, // clients do not batch such messages
		Throttled: s.DispatchThrottledMsgEventsBySubscriptionLimit + s.DispatchThrottledBytesEventsBySubscriptionLimit +
			s.DispatchThrottledMsgEventsByTopicLimit + s.DispatchThrottledBytesEventsByTopicLimit +
			s.DispatchThrottledMsgEventsByBrokerLimit + s.DispatchThrottledBytesEventsByBrokerLimit,
		Ready: !s.BlockedSubscriptionOnUnackedMsgs && !slices.ContainsFunc(s.Consumers, full),
	}
}

// TopicFlow implements cluster.Probed.
func (c *Client) TopicFlow(ctx context.Context, broker, topic string) (*cluster.TopicFlow, error) {
	var answer struct {
		topicCounters
		PublishRateLimitedTimes, OngoingTxnCount float64
		Subscriptions                            map[string]subscriptionFlow
	}
	found, err := c.readOwnTopic(ctx, broker, topic, "/stats", url.Values{"subscriptionBacklogSize": {"false"}}, &answer)
	if !found || answer.MsgInCounter == nil {
		return nil, err
	}
	flow := &cluster.TopicFlow{Received: *answer.MsgInCounter, Counters: answer.counters(),
		Producers: len(answer.Publishers), Pauses: answer.PublishRateLimitedTimes, Transactions: answer.OngoingTxnCount > 0,
		Subscriptions: map[string]cluster.SubscriptionFlow{}}
	if answer.BytesInCounter != nil {
		flow.Bytes = *answer.BytesInCounter
	}
	for name, s := range answer.Subscriptions {
		flow.Holes += s.NonContiguousDeletedMessagesRanges
		if len(s.Consumers) > 0 {
			flow.Subscriptions[name] = s.flow()
		}
	}
	return flow, nil
}

// TopicWrites implements cluster.Probed.
func (c *Client) TopicWrites(ctx context.Context, broker, topic string) (*cluster.TopicWrites, error) {
	var answer struct{ EntriesAddedCounter, PendingAddEntriesCount float64 }
	if found, err := c.readOwnTopic(ctx, broker, topic, "/internalStats", nil, &answer); !found {
		return nil, err
	}
	return &cluster.TopicWrites{Stored: answer.EntriesAddedCounter, Pending: answer.PendingAddEntriesCount}, nil
}

// readOwnTopic decodes a resource of a topic that a broker owns. It follows no redirect: another broker's counters are
// not comparable.
func (c *Client) readOwnTopic(ctx context.Context, broker, topic, resource string, query url.Values,
	into any) (found bool, err error) {
	path, err := topicPath(topic)
	if err != nil {
		return false, nil // it has no statistics to ask for
	}
	var elsewhere url.URL
	// The queues of a broker that answers slowly matter most, so it gets longer.
	timeout := min(sampleTimeout+2*c.Contact(broker).Delay, cluster.SlowLimit)
	err = c.readAt(ctx, "read the queues of "+topic, broker, webclient.Request{Path: "/admin/v2" + path + resource,
		Timeout: timeout, Query: query, SentOn: &elsewhere, Accept: webclient.JSON(into)})
	if errors.Is(err, webclient.Precondition) || errors.Is(err, webclient.NotFound) { // it is moving, or gone
		return false, nil
	}
	return err == nil && elsewhere == url.URL{}, err
}
