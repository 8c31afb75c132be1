package connect

import (
	"context"
	"strconv"

	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/topics/pulsar"
)

// swept is the stuck.Source of real brokers.
type swept struct {
	*admin.Client
	fences        fences // may be nil
	failoverDelay int64  // ms
}

// fences is the part of a Pulsar client's log that finds out whether a topic is fenced.
type fences interface {
	Fenced(ctx context.Context, topic string) (bool, error)
}

var _ fences = (*pulsar.Log)(nil)

// Swept returns what a sweep reads of the cluster.
func (c *Cluster) Swept() stuck.Source {
	delay, _ := strconv.ParseInt(c.Runtime["activeConsumerFailoverDelayTimeMillis"], 10, 64) // 0 if it does not say
	return swept{c.Admin, c.fences, max(delay, 0)}
}

// ReadTopic implements stuck.Source. It adds what only the brokers' configuration shows.
func (s swept) ReadTopic(ctx context.Context, broker, topic string) (*stuck.Reading, error) {
	r, err := s.Client.ReadTopic(ctx, broker, topic)
	for i := 0; r != nil && i < len(r.Subscriptions); i++ {
		if sub := &r.Subscriptions[i]; sub.Type == "Failover" {
			sub.Pause = s.failoverDelay
		}
	}
	return r, err
}

// Refuses implements stuck.Source. A log in memory has no fences.
func (s swept) Refuses(ctx context.Context, topic string) (bool, error) {
	if s.fences == nil {
		return false, nil
	}
	return s.fences.Fenced(ctx, topic)
}
