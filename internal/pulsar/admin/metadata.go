package admin

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// ReadsMetadata returns nil if a broker can read the metadata store. Brokers answer most requests from their caches,
// also while the store is down, so it asks for a namespace whose name no cache can hold. A namespace's policies are in
// both the local store and the configuration store. Brokers that would log their absence as an error are asked for the
// anti-affinity group instead, which is in the local store alone.
func (c *Client) ReadsMetadata(ctx context.Context, broker string) error {
	c.mu.Lock()
	version := c.contacts[broker].version
	c.mu.Unlock()
	if version == "" {
		version, _ = c.Version(ctx, broker) // the next request tells whether the broker answers
	}
	path := namespacePath("pulsar/ballast-probe-" + rand.Text())
	if !advise.QuietMissingNamespaces.In(version) {
		path += "/antiAffinity"
	}
	err := c.readAt(ctx, "read the metadata store through "+broker, broker, webclient.Request{Path: path})
	if errors.Is(err, webclient.NotFound) {
		return nil
	}
	return err
}

// migration returns an error while the metadata store is being copied to another. Reads succeed then, but writes fail,
// so no topic can load. Any other answer says nothing, such as the 404 of a version before 4.2.
func (c *Client) migration(ctx context.Context, broker string) error {
	ctx, cancel := context.WithTimeout(ctx, MetadataLimit)
	defer cancel()
	at, err := c.address(ctx, broker)
	var state struct{ Phase string } // its target's address can hold a password
	if err == nil {
		err = c.ReadAt(ctx, "ask "+broker+" about a metadata migration", at,
			webclient.Get("/admin/v2/metadata/migration/status", webclient.JSON(&state)))
	}
	if err != nil || state.Phase != "PREPARATION" && state.Phase != "COPYING" {
		return nil
	}
	return fmt.Errorf("the metadata store is read-only until its migration ends (phase %s)", state.Phase)
}
