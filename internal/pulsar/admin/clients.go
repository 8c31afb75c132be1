package admin

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// LiveTopics implements cluster.Cluster. It shares its list like Topics.
func (c *Client) LiveTopics(ctx context.Context, broker string, maxAge time.Duration) ([]cluster.TopicClients, error) {
	list, err := c.topicList(ctx, broker, maxAge, false)
	if err != nil {
		return nil, err
	}
	return list.live(), nil
}

func withClients(topics []TopicStats) (live []cluster.TopicClients) {
	for i := range topics {
		if t := topics[i].clients(); t.Total() > 0 {
			live = append(live, t)
		}
	}
	return live
}

// clients counts consumers by subscription, except the broker's own such as __compaction.
func (t *TopicStats) clients() cluster.TopicClients {
	counts := make(map[string]int, len(t.Subscriptions))
	for _, s := range t.Subscriptions {
		if !strings.HasPrefix(s.Name, "__") {
			counts[s.Name] = s.Consumers
		}
	}
	out := cluster.TopicClients{Topic: t.Topic, Bundle: t.Bundle, Producers: int(t.Producers), Consumers: counts,
		Connections: t.Connections, PublishRate: t.MsgRateIn}
	for _, c := range t.Polling {
		out.NoteFlow(c, cluster.FlowPolling)
	}
	return out
}

// clients is TopicStats.clients for a topic's own statistics. now is the broker's time in Unix ms.
func (s *topicStatistics) clients(topic string, now int64) *cluster.TopicClients {
	out := &cluster.TopicClients{Topic: topic, Producers: len(s.Publishers), Consumers: map[string]int{},
		PublishRate: s.MsgRateIn}
	if s.MsgInCounter != nil {
		out.Published = int64(*s.MsgInCounter)
	}
	for _, p := range s.Publishers {
		out.Connections = withConnection(out.Connections, p.Address)
	}
	for name, sub := range s.Subscriptions {
		if strings.HasPrefix(name, "__") {
			continue
		}
		out.Consumers[name] = len(sub.Consumers)
		for i := 0; i < len(sub.Consumers) && s.MsgInCounter != nil; i++ { // a segment has no counters
			c := &sub.Consumers[i]
			out.NoteFlow(cluster.Consumer{Subscription: name, Name: c.ConsumerName},
				sub.consumerFlow(c, now, s.OngoingTxnCount > 0))
		}
	}
	return out
}

// withConnection adds a client's address to a sorted set.
func withConnection(set []string, address string) []string {
	address = strings.TrimPrefix(address, "/")
	if i, found := slices.BinarySearch(set, address); !found && address != "" {
		return slices.Insert(set, i, address)
	}
	return set
}

// Clients counts a topic's clients now, at a broker or with "" at its owner. An error means that the topic is not
// served. Nil means that it does not exist, that the broker does not say, or that it is a sealed segment, whose clients
// have gone on to its successors.
//
// The request loads the topic, so ask only about topics with clients: one without any may then be deleted as inactive
// (brokerDeleteInactiveTopicsEnabled).
func (c *Client) Clients(ctx context.Context, broker, topic string) (*cluster.TopicClients, error) {
	read := c.Read
	if broker != "" {
		read = func(ctx context.Context, op string, r webclient.Request) error { return c.readAt(ctx, op, broker, r) }
	}
	var header http.Header
	stats, err := readStatistics(ctx, read, topic, webclient.Request{Timeout: c.Options.WriteTimeout, Header: &header})
	if stats.Terminated {
		return nil, nil
	}
	if err == nil {
		now, err := http.ParseTime(header.Get("Date")) // the broker's clock, cut off to a second
		if err != nil {
			now = time.Now()
		}
		return stats.clients(topic, now.UnixMilli()), nil
	}
	if e := (*webclient.Error)(nil); errors.As(err, &e) {
		switch e.Kind {
		case webclient.NotFound, webclient.Unauthorized, webclient.BadRequest, webclient.BadAnswer, webclient.Unsupported:
			return nil, nil
		default:
			if e.Throttled() {
				return nil, nil
			}
		}
	}
	return nil, err
}
