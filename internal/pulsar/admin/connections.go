package admin

import (
	"context"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// Connections returns a broker's topics that have clients, and since when. It reads the statistics that brokers renew
// once a minute by default, so unlike Clients it loads no topic and needs no names. The answer is large: ask seldom.
func (c *Client) Connections(ctx context.Context, broker string) (out []cluster.Connections, err error) {
	topics, _, err := c.readTopicList(ctx, broker, readTopicStats)
	for i := range topics {
		if t := &topics[i]; t.Producers+t.Consumers > 0 {
			out = append(out, cluster.Connections{Topic: t.Topic, Bundle: t.Bundle,
				Clients: int(t.Producers + t.Consumers), Since: t.Joined})
		}
	}
	return out, err
}
