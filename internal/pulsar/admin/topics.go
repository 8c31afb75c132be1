package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// topicPath is the path of a topic, domain/tenant/ns/name.
func topicPath(topic string) (string, error) {
	domain, rest, ok := strings.Cut(topic, "://")
	parts := strings.SplitN(rest, "/", 3)
	if !ok || len(parts) < 3 || slices.Contains(parts, "") {
		return "", fmt.Errorf("%q is not a topic: expected persistent://tenant/ns/name", topic)
	}
	return webclient.Path(append([]string{domain}, parts...)...), nil
}

// BundleOf is the bundle of a topic, a partition or a segment. A scalable topic has one only if it has one segment.
func (c *Client) BundleOf(ctx context.Context, topic string) (string, error) {
	switch domain, _, _ := strings.Cut(topic, "://"); domain {
	case "topic":
		s, err := c.SegmentNamed(ctx, topic)
		if err != nil {
			return "", err
		}
		return c.bundleByHash(ctx, s.String())
	case "segment":
		return c.bundleByHash(ctx, topic)
	case "non-persistent":
		if _, err := topicPath(topic); err == nil && c.NonPersistentError(ctx) != nil {
			return c.bundleByHash(ctx, topic)
		}
	}
	var text string
	err := c.lookup(ctx, "find the bundle of "+topic, topic, "/bundle", "", func(r io.Reader) error {
		if err := webclient.Text(&text)(r); err != nil {
			return err
		}
		if _, err := event.ParseRange(text); err != nil {
			return webclient.AnswerError("%v", err)
		}
		return nil
	})
	if err != nil {
		return "", err
	}
	_, rest, _ := strings.Cut(topic, "://")
	parts := strings.SplitN(rest, "/", 3)
	return parts[0] + "/" + parts[1] + "/" + text, nil
}

// bundleByHash finds the bundle of a name without the lookup service.
func (c *Client) bundleByHash(ctx context.Context, topic string) (string, error) {
	_, namespace := event.Topic(topic)
	bundles, err := c.Bundles(ctx, namespace)
	if err != nil {
		return "", err
	}
	for _, name := range bundles {
		if b, err := event.ParseBundle(name); err == nil && b.Range.Contains(event.TopicHash(topic)) {
			return name, nil
		}
	}
	return "", fmt.Errorf("no bundle of %s holds %s", namespace, topic)
}

// Lookup is the web address (http://host:port) of the broker that serves a topic. Like a client's look-up it makes the
// cluster assign the topic's bundle if nobody owns it.
//
// The broker taker, unless it is "", is asked as the load manager's leader sends clients to the broker that it chose:
// it takes the bundle then. An Extensible one does not (Pulsar: NamespaceService.searchForCandidateBroker).
func (c *Client) Lookup(ctx context.Context, topic, taker string) (string, error) {
	var answer lookupAnswer
	err := c.lookup(ctx, "look up "+topic, topic, "", taker, func(r io.Reader) error {
		err := webclient.JSON(&answer)(r)
		return answered(err, answer.Plain != "" || answer.TLS != "")
	})
	return cmp.Or(answer.Plain, answer.TLS), err
}

// lookupAnswer has the web addresses of a topic's owner.
type lookupAnswer struct {
	Plain string `json:"httpUrl"`
	TLS   string `json:"httpUrlTls"`
}

// lookup asks for what the look-up knows of a topic: any broker or, as its load manager's leader sends clients, taker.
func (c *Client) lookup(ctx context.Context, op, topic, what, taker string, accept func(io.Reader) error) error {
	p, err := topicPath(topic)
	if err != nil {
		return webclient.Refuse(op, err)
	}
	r := webclient.Get("/lookup/v2/topic"+p+what, accept)
	if taker == "" {
		return c.Read(ctx, op, r)
	}
	r.Query = url.Values{"authoritative": {"true"}}
	return c.readAt(ctx, op+" at "+taker, taker, r)
}

// UseHint looks a topic up at the leader of a Modular cluster, and reports whether that redirected it: then the bundle
// is free, and the leader has forgotten the destination of its last unload. The redirect is not followed. Without
// one, it returns the owner's web address.
func (c *Client) UseHint(ctx context.Context, leader, topic string) (free bool, address string, err error) {
	op := "look up " + topic + " at " + leader
	p, err := topicPath(topic)
	if err != nil {
		return false, "", webclient.Refuse(op, err)
	}
	var to url.URL
	var answer lookupAnswer
	err = c.readAt(ctx, op, leader, webclient.Request{Path: "/lookup/v2/topic" + p, SentOn: &to,
		Accept: webclient.JSON(&answer), Timeout: webclient.Patience})
	return to.Host != "", cmp.Or(answer.Plain, answer.TLS), err
}

// Prepare has a broker read a namespace's policies and local policies into its cache, which blocks none of its threads.
//
// Topic policies cannot be preloaded safely. The only request that reads them on a broker that does not own the topic
// is GET .../backlog, which can block the only metadata thread of a 3.0 or 4.0 broker for a minute
// (PersistentTopicsBase.internalGetBacklogAsync).
func (c *Client) Prepare(ctx context.Context, broker, namespace string) error {
	return c.readAt(ctx, "prepare "+broker+" for "+namespace, broker, webclient.Request{Path: namespacePath(namespace)})
}

// Publishers is how many producers are connected to a topic; 0 when the topic does not exist.
func (c *Client) Publishers(ctx context.Context, topic string) (int, error) {
	var stats topicStatistics
	err := webclient.AcrossMove(ctx, webclient.Patience, webclient.Unowned, func() (err error) {
		stats, err = readStatistics(ctx, c.Read, topic, webclient.Request{Quick: true})
		return err
	})
	if err == nil && stats.Publishers == nil {
		err = webclient.Failure(ctx, "statistics of "+topic, answered(nil, false))
	}
	if errors.Is(err, webclient.NotFound) {
		return 0, nil
	}
	return len(stats.Publishers), err
}

// CreateTopic makes a non-partitioned topic where it does not exist yet. It looks first, because Pulsar 3.0 logs an
// attempt to create an existing topic as an error. It does nothing for a non-persistent topic that must not be used.
func (c *Client) CreateTopic(ctx context.Context, topic string) error {
	if strings.HasPrefix(topic, "non-persistent://") && c.NonPersistentError(ctx) != nil {
		return nil
	}
	return webclient.AcrossMove(ctx, c.Options.ReadTimeout, webclient.Unowned, func() error {
		return c.createTopic(ctx, topic)
	})
}

func (c *Client) createTopic(ctx context.Context, topic string) error {
	op := "create " + topic
	p, err := topicPath(topic)
	if err != nil {
		return webclient.Refuse(op, err)
	}
	// Neither a start nor an election waits for the load topics or the reporter's.
	inTurn := strings.HasPrefix(topic, "non-persistent://") || topic == topics.Reporter || topic == topics.Reported
	err = c.Read(ctx, op, webclient.Request{Path: "/admin/v2" + p + "/stats", Query: lightStats(), InTurn: inTurn})
	if failed, ok := errors.AsType[*webclient.Error](err); !ok || failed.Status == 0 || webclient.Unowned(err) {
		return err // it exists, or nobody can tell
	}
	err = c.WriteIdempotent(ctx, op, webclient.Request{Method: http.MethodPut, Path: "/admin/v2" + p})
	if errors.Is(err, webclient.Conflict) {
		return nil // it exists
	}
	return err
}
