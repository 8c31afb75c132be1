package admin

import (
	"context"
	"crypto/rand"
	"errors"
	"io"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// ReadsMetadata returns nil if a broker can read the metadata store. Brokers answer most requests from their caches,
// also while the store is down, so it asks for a tenant whose name no cache can hold.
func (c *Client) ReadsMetadata(ctx context.Context, broker string) error {
	err := c.readAt(ctx, "read the metadata store through "+broker, broker,
		webclient.Get("/admin/v2/tenants/ballast-probe-"+rand.Text(), func(io.Reader) error { return nil }))
	if errors.Is(err, webclient.NotFound) {
		return nil
	}
	return err
}
