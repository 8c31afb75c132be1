package connect

import (
	"context"

	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/topics/pulsar"
)

// swept is the stuck.Source of real brokers.
type swept struct {
	*admin.Client
	fences fences // may be nil
}

// fences is the part of a Pulsar client's log that finds out whether a topic is fenced.
type fences interface {
	Fenced(ctx context.Context, topic string) (bool, error)
}

var _ fences = (*pulsar.Log)(nil)

// Swept returns what a sweep reads of the cluster.
func (c *Cluster) Swept() stuck.Source { return swept{c.Admin, c.fences} }

// Refuses implements stuck.Source. A log in memory has no fences.
func (s swept) Refuses(ctx context.Context, topic string) (bool, error) {
	if s.fences == nil {
		return false, nil
	}
	return s.fences.Fenced(ctx, topic)
}
