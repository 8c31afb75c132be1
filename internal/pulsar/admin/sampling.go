package admin

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

var _ cluster.Sampled = (*Client)(nil)

const (
	// sampleTimeout limits the read of a topic's counters: a later answer would be of no use.
	sampleTimeout = 4 * time.Second
	// mbeansTimeout is longer, because a broker's first answer takes seconds on a small CPU quota.
	mbeansTimeout = 15 * time.Second
	// activeAge is the maximum age of the list of active topics, so that sampling shares one that a relief has just read.
	activeAge = 10 * time.Second
)

// jvm is what broker-stats/mbeans says about a broker's process. Zero is unknown.
type jvm struct {
	ProcessCPUTime time.Duration
	Uptime         int64 // ms
}

// readJVM decodes nothing else of the response, because it also holds the JVM's arguments, which can be secret.
func (c *Client) readJVM(ctx context.Context, op, broker string) (out jvm, err error) {
	var beans []struct {
		Dimensions struct{ MBean string }
		Metrics    struct {
			ProcessCPUTime time.Duration
			Uptime         any // other beans use the name too
		}
	}
	if err := c.readAt(ctx, op, broker, webclient.Request{Path: "/admin/v2/broker-stats/mbeans", Timeout: mbeansTimeout,
		Accept: webclient.JSON(&beans)}); err != nil {
		if failed := (*webclient.Error)(nil); errors.As(err, &failed) && failed.Status != 0 {
			failed.Reason = "" // it quotes the response
		}
		return out, err
	}
	for _, bean := range beans {
		out.ProcessCPUTime = max(out.ProcessCPUTime, bean.Metrics.ProcessCPUTime)
		if ms, ok := bean.Metrics.Uptime.(float64); ok && bean.Dimensions.MBean == "java.lang:type=Runtime" {
			out.Uptime = int64(ms)
		}
	}
	return out, nil
}

// ProcessCPU implements cluster.Sampled.
func (c *Client) ProcessCPU(ctx context.Context, broker string) (time.Duration, error) {
	op := "read the CPU time of " + broker
	jvm, err := c.readJVM(ctx, op, broker)
	if err == nil && jvm.ProcessCPUTime <= 0 {
		err = errors.New(op + ": broker-stats/mbeans has no ProcessCpuTime")
	}
	return jvm.ProcessCPUTime, err
}

// ActiveTopics implements cluster.Sampled.
func (c *Client) ActiveTopics(ctx context.Context, broker string) (active []cluster.ActiveTopic, err error) {
	topics, err := c.Topics(ctx, broker, activeAge)
	active = slices.Grow(active, len(topics))
	for i := range topics {
		s := &topics[i]
		if t := s.active(); s.Producers > 0 || t.Rates[2] > 0 && (t.Clients > 0 || s.Replicated != nil) {
			active = append(active, t)
		}
	}
	return active, err
}

func (s *TopicStats) active() cluster.ActiveTopic {
	t := cluster.ActiveTopic{Topic: s.Topic, Bundle: s.Bundle, Clients: int(s.Producers + s.Consumers),
		Rates: cluster.Rates{s.MsgThroughputIn, s.MsgThroughputOut, s.MsgRateIn + s.MsgRateOut}, Profile: s.Profile}
	if s.Replicated != nil {
		t.Replicated = cluster.Rates{0, s.Replicated.MsgThroughputOut, s.Replicated.MsgRateOut}
	}
	return t
}

// TopicCounters implements cluster.Sampled.
func (c *Client) TopicCounters(ctx context.Context, broker, topic string) (*cluster.TopicCounters, error) {
	stats, err := readStatistics(ctx, c.atOwner(broker), topic,
		webclient.Request{Timeout: sampleTimeout, Query: lightStats()})
	return stats.counters(), unlessNotOwned(err)
}

// counters returns nil if there are none. Zeros would make the topic look idle.
func (s *topicStatistics) counters() *cluster.TopicCounters {
	if s.segment {
		return s.segmentCounters()
	}
	if slices.Contains([]*float64{s.BytesInCounter, s.BytesOutCounter, s.MsgInCounter, s.MsgOutCounter}, nil) {
		return nil
	}
	return &cluster.TopicCounters{Producers: len(s.Publishers),
		Totals: cluster.Rates{*s.BytesInCounter, *s.BytesOutCounter, *s.MsgInCounter + *s.MsgOutCounter}}
}
