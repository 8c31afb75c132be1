package inspect

import (
	"context"

	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
)

// Served are the bundles of a broker. Only an Extensible one is asked what it owns: another one may hang on that for
// ever, see admin.Client.OwnerOf. Its statistics name those with topics.
func Served(ctx context.Context, c *connect.Cluster, broker string) ([]string, error) {
	if c.Extensible() {
		return c.Admin.Owned(ctx, broker)
	}
	return WithTopics(ctx, c.Admin, broker)
}

// WithTopics are the bundles that a broker has statistics of.
func WithTopics(ctx context.Context, c *admin.Client, broker string) (out []string, err error) {
	stats, err := c.BundleStats(ctx, broker)
	for i := range stats {
		out = append(out, stats[i].Bundle)
	}
	return out, err
}
