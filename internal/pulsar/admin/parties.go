package admin

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

var _ cluster.PartyReader = (*Client)(nil)

// ProfiledTopics lists all topics that a broker serves, also the idle ones. It reuses a recent list of Topics, but
// keeps none, so the topics of a whole cluster take only their caller's memory.
func (c *Client) ProfiledTopics(ctx context.Context, broker string) (_ []cluster.ProfiledTopic, err error) {
	list := c.lists.of(broker).State().Value
	if time.Since(list.at) >= activeAge {
		if list, err = c.readTopicList(ctx, broker); err != nil {
			return nil, err
		}
	}
	topics := list.topics
	all := make([]cluster.ProfiledTopic, len(topics))
	for i := range topics {
		s := &topics[i]
		all[i] = cluster.ProfiledTopic{ActiveTopic: s.active(), MessagesIn: s.MsgRateIn, Producers: int(s.Producers)}
	}
	return all, nil
}

func (s *topicAnswer) profile() cluster.TopicProfile {
	p := cluster.TopicProfile{Backlog: max(s.BacklogSize, 0),
		Totals: cluster.Rates{s.BytesInCount, s.BytesOutCount, float64(s.MsgInCount) + s.MsgOutCount}}
	var messages, entries float64
	add := func(clients []listedClient) {
		for _, c := range clients {
			at, err := time.Parse(time.RFC3339, c.ConnectedSince)
			if err == nil && (p.ConnectedAt == 0 || at.UnixMilli() < p.ConnectedAt) {
				p.ConnectedAt = at.UnixMilli()
			}
			if c.AvgMessagesPerEntry > 0 {
				messages, entries = messages+c.MsgRateOut, entries+c.MsgRateOut/c.AvgMessagesPerEntry
			}
		}
	}
	add(s.Publishers)
	for _, name := range slices.Sorted(maps.Keys(s.Subscriptions)) {
		add(s.Subscriptions[name].Consumers)
	}
	if entries > 0 {
		p.Batch = messages / entries
	}
	return p
}

func (a *clientStatistics) client() cluster.TopicClient {
	return cluster.TopicClient{Name: a.ProducerName + a.ConsumerName, Address: strings.TrimPrefix(a.Address, "/"),
		Version: a.ClientVersion, Bytes: a.MsgThroughputIn + a.MsgThroughputOut, Messages: a.MsgRateIn + a.MsgRateOut}
}

// TopicParties implements cluster.PartyReader, in no particular order. Geo-replication counts as a producer and a
// subscription that are named after the other cluster.
func (c *Client) TopicParties(ctx context.Context, broker, topic string) (*cluster.TopicParties, error) {
	answer, err := readStatistics(ctx, c.atOwner(broker), topic, webclient.Request{})
	if err != nil {
		return nil, unlessNotOwned(err)
	}
	out := new(cluster.TopicParties)
	for _, p := range answer.Publishers {
		out.Producers = append(out.Producers, p.client())
	}
	for name, s := range answer.Subscriptions {
		sub := cluster.TopicSubscription{Name: name, Type: s.Type, Bytes: s.MsgThroughputOut, Messages: s.MsgRateOut,
			Backlog: float64(s.MsgBacklog)}
		for _, x := range s.Consumers {
			sub.Consumers = append(sub.Consumers, x.client())
		}
		out.Subscriptions = append(out.Subscriptions, sub)
	}
	for remote, r := range answer.Replication {
		name := "pulsar.repl." + remote
		if r.InboundConnection != "" {
			out.Producers = append(out.Producers, cluster.TopicClient{Name: name, Bytes: r.MsgThroughputIn,
				Messages: r.MsgRateIn, Address: strings.TrimPrefix(r.InboundConnection, "/")})
		}
		out.Subscriptions = append(out.Subscriptions, cluster.TopicSubscription{Name: name, Type: cluster.TypeReplication,
			Bytes: r.MsgThroughputOut, Messages: r.MsgRateOut, Backlog: r.ReplicationBacklog})
	}
	return out, nil
}

// Partitions implements cluster.PartyReader.
func (c *Client) Partitions(ctx context.Context, topic string) (int, error) {
	if cluster.IsScalable(topic) {
		l, err := c.Layout(ctx, topic)
		return len(l.Active), err
	}
	op := "count the partitions of " + topic
	path, err := topicPath(topic)
	if err != nil {
		return 0, webclient.Refuse(op, err)
	}
	var answer struct{ Partitions int }
	err = c.Read(ctx, op, webclient.Get("/admin/v2"+path+"/partitions", webclient.JSON(&answer)))
	return answer.Partitions, err
}
