package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

const destinationParam = "destinationBroker"

// Unload asks for a bundle to be unloaded, to the named broker when destination is not "", and waits until the cluster
// says that it was. It is never repeated once a broker may have heard it: whoever gets an error looks for the owner.
// Simple load managers ignore the destination, Modular ones may, too. Isolation policies are not asked.
//
// Under cluster.WithSource, only that broker unloads the bundle. That does not hold where the brokers can be reached
// only through a proxy, which follows their redirects itself. Anywhere else, the unload fails if the broker at which it
// starts cannot be reached: the source, or a destination that Pulsar's leader must store.
func (c *Client) Unload(ctx context.Context, bundle, destination string) error {
	op, query := "unload "+bundle, url.Values{}
	if destination != "" {
		query.Set(destinationParam, destination)
	}
	r, err := bundleRequest(op, bundle, "/unload", query, nil)
	if err != nil {
		return err
	}
	if source := cluster.SourceOf(ctx); source.Broker != "" {
		// A connection to a lost host takes long to fail, and the cluster's address would lead to the next owner.
		if sent, err := c.unloadFrom(ctx, op, source, destination, r); sent || c.direct.Load() {
			return err
		}
	}
	return c.Write(ctx, op, r)
}

// unloadFrom sends an unload that only the source can execute, and reports whether a broker may have received it. One
// that has to pass Pulsar's leader starts at the destination, because the source may be slow.
func (c *Client) unloadFrom(ctx context.Context, op string, source cluster.Source, destination string,
	r webclient.Request) (bool, error) {
	first, err := c.address(ctx, source.Broker)
	if err != nil {
		return false, err
	}
	r.Redirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	if destination != "" && !source.Direct {
		r.Redirect = throughLeader(first)
		if first, err = c.address(ctx, destination); err != nil {
			return false, err
		}
	}
	sent, err := c.WriteAt(ctx, op, first, r)
	if failed, ok := errors.AsType[*webclient.Error](err); ok && failed.Status == http.StatusTemporaryRedirect {
		return true, fmt.Errorf("%s no longer owns the bundle: %w", source.Broker, err)
	}
	return sent, err
}

// throughLeader returns the redirect policy of an unload whose first redirect can lead to Pulsar's leader. The leader
// stores the destination, and removes it from its redirect to whoever owns the bundle by then. Any other redirect comes
// from a broker that has lost the bundle.
func throughLeader(source *url.URL) func(*http.Request, []*http.Request) error {
	return func(next *http.Request, via []*http.Request) error {
		named, kept := via[len(via)-1].URL.Query().Has(destinationParam), next.URL.Query().Has(destinationParam)
		switch {
		case kept && len(via) == 1:
		case named && !kept:
			next.URL.Host = source.Host
		default:
			return http.ErrUseLastResponse
		}
		return nil
	}
}
