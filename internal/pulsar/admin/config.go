package admin

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// RuntimeConfig is the effective configuration of the broker that answers, every key that it reports. It holds what
// the broker's configuration holds, passwords included: do not log it.
func (c *Client) RuntimeConfig(ctx context.Context) (config map[string]string, err error) {
	err = c.Read(ctx, "read the runtime configuration", quick(runtimeConfig(&config)))
	if err == nil {
		c.adoptRateLimit(config)
		c.noteConfig("", config)
	}
	return config, err
}

// RuntimeConfigOf is the effective configuration of one broker.
func (c *Client) RuntimeConfigOf(ctx context.Context, broker string) (config map[string]string, err error) {
	if err := c.pace(ctx, broker); err != nil {
		return nil, webclient.Failure(ctx, "runtime configuration of "+broker, err)
	}
	err = c.readAt(ctx, "runtime configuration of "+broker, broker, runtimeConfig(&config))
	if err == nil {
		c.noteContact(broker, func(k *contact) { k.ports = identityOf(config) })
		c.noteConfig(broker, config)
	}
	return config, err
}

// noteConfig keeps what later requests depend on from the configuration of a broker, or with "" of any.
func (c *Client) noteConfig(broker string, config map[string]string) {
	c.kinds.note(broker, config)
	c.defaultLimits.Store(clientLimitsOf(config))
	c.scalable.CompareAndSwap(false, config["scalableTopicsEnabled"] == "true")
}

func runtimeConfig(to *map[string]string) webclient.Request {
	return webclient.Get(dynamicConfig+"/runtime", func(r io.Reader) error {
		err := webclient.NotNull(to)(r)
		return answered(err, len(*to) > 0)
	})
}

const dynamicConfig = "/admin/v2/brokers/configuration"

// DynamicConfig is what has been set dynamically: only keys that are present in the metadata store.
func (c *Client) DynamicConfig(ctx context.Context) (config map[string]string, err error) {
	err = c.Read(ctx, "read the dynamic configuration", webclient.Get(dynamicConfig+"/values", webclient.NotNull(&config)))
	return config, err
}

// DynamicConfigNames are the keys that can be set dynamically, ordered.
func (c *Client) DynamicConfigNames(ctx context.Context) (names []string, err error) {
	err = c.Read(ctx, "list the dynamic configuration's keys", webclient.Get(dynamicConfig, webclient.NotNull(&names)))
	slices.Sort(names)
	return names, err
}

// SetDynamicConfig sets a key for all brokers. They do not check the value. An empty value cannot be expressed in the
// web service's address, and is refused.
func (c *Client) SetDynamicConfig(ctx context.Context, key, value string) error {
	op := "set " + key
	if key == "" || value == "" {
		return webclient.Refuse(op, errors.New("the admin API accepts no empty key or value; delete the key instead"))
	}
	c.reconfigured.Store(true)
	return c.WriteIdempotent(ctx, op,
		webclient.Request{Method: http.MethodPost, Path: dynamicConfig + webclient.Path(key, value)})
}

// DeleteDynamicConfig deletes a key: what the brokers' own configuration says counts again. Deleting what is not set is
// no error.
func (c *Client) DeleteDynamicConfig(ctx context.Context, key string) error {
	op := "delete " + key
	if key == "" {
		return webclient.Refuse(op, errors.New("the key is empty"))
	}
	c.reconfigured.Store(true)
	return c.WriteIdempotent(ctx, op,
		webclient.Request{Method: http.MethodDelete, Path: dynamicConfig + webclient.Path(key)})
}
