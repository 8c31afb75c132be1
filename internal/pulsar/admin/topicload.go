package admin

import (
	"context"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

var _ cluster.TopicReader = (*Client)(nil)

// TopicLoads returns the traffic of every topic that a broker serves, as of its last statistics pass.
func (c *Client) TopicLoads(ctx context.Context, broker string) ([]cluster.TopicLoad, error) {
	topics, err := c.Topics(ctx, broker, 0)
	loads := make([]cluster.TopicLoad, len(topics))
	for i, t := range topics {
		loads[i] = cluster.TopicLoad{Namespace: event.NamespaceOf(t.Bundle), Hash: event.TopicHash(t.Topic),
			Stats: bundleStats(topics[i : i+1])[0].Stats}
	}
	return loads, err
}
