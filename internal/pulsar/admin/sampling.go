package admin

import (
	"context"
	"errors"
	"io"
	"net/url"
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
)

// ProcessCPU implements cluster.Sampled. The response also holds the JVM's arguments, which can be secret, so nothing
// else of it is decoded.
func (c *Client) ProcessCPU(ctx context.Context, broker string) (time.Duration, error) {
	var beans []struct {
		Metrics struct{ ProcessCPUTime time.Duration }
	}
	op := "read the CPU time of " + broker
	if err := c.readAt(ctx, op, broker, webclient.Request{Path: "/admin/v2/broker-stats/mbeans", Timeout: mbeansTimeout,
		Accept: webclient.JSON(&beans)}); err != nil {
		if failed := (*webclient.Error)(nil); errors.As(err, &failed) && failed.Status != 0 {
			failed.Reason = "" // it quotes the response
		}
		return 0, err
	}
	for _, bean := range beans {
		if bean.Metrics.ProcessCPUTime > 0 {
			return bean.Metrics.ProcessCPUTime, nil
		}
	}
	return 0, errors.New(op + ": broker-stats/mbeans has no ProcessCpuTime")
}

// ActiveTopics implements cluster.Sampled.
func (c *Client) ActiveTopics(ctx context.Context, broker string) (active []cluster.ActiveTopic, err error) {
	err = c.readTopics(ctx, broker, func(r io.Reader) error {
		return eachTopic(r, func(topic, bundle string, s *topicAnswer) {
			t := cluster.ActiveTopic{Topic: topic, Bundle: bundle,
				Rates: cluster.Rates{s.MsgThroughputIn, s.MsgThroughputOut, s.MsgRateIn + s.MsgRateOut}}
			for _, to := range s.Replication {
				t.Replicated[1] += to.MsgThroughputOut
				t.Replicated[2] += to.MsgRateOut
			}
			if s.ProducerCount > 0 || t.Rates[2] > 0 && s.stats(topic, bundle).Consumers+int32(len(s.Replication)) > 0 {
				active = append(active, t)
			}
		})
	})
	if err != nil {
		return nil, err
	}
	return active, nil
}

// TopicCounters implements cluster.Sampled. It follows no redirect: another broker's counters are not comparable.
func (c *Client) TopicCounters(ctx context.Context, broker, topic string) (*cluster.TopicCounters, error) {
	path, err := statsPath(topic)
	if err != nil {
		return nil, nil // it has no statistics to ask for
	}
	var answer struct {
		BytesInCounter, BytesOutCounter, MsgInCounter, MsgOutCounter float64
		Publishers, Producers                                        []struct{} // the latter of a segment
	}
	var elsewhere url.URL
	err = c.readAt(ctx, "read the counters of "+topic, broker, webclient.Request{Path: path, Timeout: sampleTimeout,
		Query:  url.Values{"subscriptionBacklogSize": {"false"}, "excludeConsumers": {"true"}},
		SentOn: &elsewhere, Accept: webclient.JSON(&answer)})
	moving := errors.Is(err, webclient.Precondition) // "Can't find owner for topic"
	if moving || errors.Is(err, webclient.NotFound) || err == nil && elsewhere != (url.URL{}) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &cluster.TopicCounters{Producers: len(answer.Publishers) + len(answer.Producers),
		Totals: cluster.Rates{answer.BytesInCounter, answer.BytesOutCounter, answer.MsgInCounter + answer.MsgOutCounter}}, nil
}
