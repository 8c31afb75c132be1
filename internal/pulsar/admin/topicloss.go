package admin

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// AutoCreation returns whether a namespace's own policy allows automatic topic creation, or nil if it has none. It asks
// a broker, or with "" any.
func (c *Client) AutoCreation(ctx context.Context, broker, namespace string) (allowed *bool, err error) {
	var policy struct{ AllowAutoTopicCreation *bool }
	op := "automatic topic creation of " + namespace
	r := webclient.Get(namespacePath(namespace)+"/autoTopicCreation", optionalJSON(&policy))
	if broker == "" {
		err = c.Read(ctx, op, quick(r))
	} else {
		err = c.readAt(ctx, op, broker, r)
	}
	if e, ok := errors.AsType[*webclient.Error](err); ok && e.Status == 404 {
		return nil, nil
	}
	return policy.AllowAutoTopicCreation, err
}

// optionalJSON decodes an answer, and leaves v unchanged after an empty one.
func optionalJSON(v any) func(io.Reader) error {
	return func(r io.Reader) error {
		if err := json.NewDecoder(r).Decode(v); !errors.Is(err, io.EOF) {
			return err
		}
		return nil
	}
}

// NonPersistentTopics returns a bundle's non-persistent topics as of now, in order. It assigns and loads nothing.
func (c *Client) NonPersistentTopics(ctx context.Context, owner, bundle string) (topics []string, err error) {
	err = c.readAt(ctx, "non-persistent topics of "+bundle, owner,
		webclient.Get("/admin/v2/non-persistent"+webclient.Path(strings.Split(bundle, "/")...), optionalJSON(&topics)))
	slices.Sort(topics)
	return topics, err
}

// UnstoredTopics returns those of NonPersistentTopics that are cluster.Unstored.
func (c *Client) UnstoredTopics(ctx context.Context, owner, bundle string) ([]string, error) {
	topics, err := c.NonPersistentTopics(ctx, owner, bundle)
	return slices.DeleteFunc(topics, func(topic string) bool { return !cluster.Unstored(topic) }), err
}

// KeptTopics returns the topic list that was last read from a broker, without asking it. ok is false if there is none.
func (c *Client) KeptTopics(broker string) (topics []TopicStats, ok bool) {
	kept := c.lists.of(broker).State().Value
	list, ok := c.lists.use(kept, false)
	return list.topics, ok && time.Since(kept.at) < keptFor
}
