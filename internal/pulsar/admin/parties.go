package admin

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

var _ cluster.PartyReader = (*Client)(nil)

// ProfiledTopics lists all topics that a broker serves, also the idle ones. It keeps no list, so the topics of a whole
// cluster take only their caller's memory.
func (c *Client) ProfiledTopics(ctx context.Context, broker string) ([]cluster.ProfiledTopic, error) {
	topics, _, err := c.readTopicList(ctx, broker, readDigests[namedDigest])
	if err != nil {
		return nil, err
	}
	all := make([]cluster.ProfiledTopic, len(topics))
	for i := range topics {
		s := &topics[i]
		all[i] = cluster.ProfiledTopic{ActiveTopic: s.active(), MessagesIn: s.MsgRateIn, Producers: int(s.Producers),
			Parties: s.Parties}
	}
	return all, nil
}

// parties returns cluster.ProfiledTopic.Parties. It is one string, because a search holds those of all topics.
func (s *topicAnswer) parties() string {
	var lines []string
	add := func(clients []listedClient) {
		for i := range clients {
			c := &clients[i]
			lines = append(lines, cmp.Or(c.ProducerName, c.ConsumerName), strings.TrimPrefix(c.Address, "/"))
		}
	}
	add(s.Publishers)
	for _, sub := range s.Subscriptions {
		add(sub.Consumers)
	}
	slices.Sort(lines)
	return strings.Join(slices.Compact(lines), "\n")
}

// profile leaves ConnectedAt to its caller.
func (s *topicAnswer) profile() cluster.TopicProfile {
	p := cluster.TopicProfile{Backlog: max(s.BacklogSize, 0),
		Totals: cluster.Rates{s.BytesInCount, s.BytesOutCount, float64(s.MsgInCount) + s.MsgOutCount}}
	var messages, entries float64
	for _, name := range s.names {
		for _, c := range s.Subscriptions[name].Consumers {
			if c.AvgMessagesPerEntry > 0 {
				messages, entries = messages+c.MsgRateOut, entries+c.MsgRateOut/c.AvgMessagesPerEntry
			}
		}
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
