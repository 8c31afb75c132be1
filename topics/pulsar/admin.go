package pulsar

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/topics"
)

// admin is the little of admin REST that an event log needs.
type admin struct{ *webclient.Client }

func newAdmin(o Options) (admin, error) {
	c, err := webclient.New(webclient.Options{URLs: []string{o.AdminURL}, Addresses: o.Addresses, Auth: o.Auth, TLS: o.TLS,
		ConnectTimeout: o.ConnectTimeout, ReadTimeout: o.OperationTimeout, Logger: o.Logger,
		Retries: -1}) // who asks tries again
	return admin{c}, err
}

func topicPath(n topics.Name) string {
	return "/admin/v2" + webclient.Path(n.Domain(), n.Tenant, n.Namespace, n.Local)
}

// stats reads a topic's statistics. Those of the report topic are summed over its partitions if it has any.
func (a admin) stats(ctx context.Context, op string, n topics.Name, r webclient.Request) error {
	r.Path = topicPath(n) + "/stats"
	err := a.Read(ctx, op, r)
	if errors.Is(err, webclient.NotFound) && n.String() == topics.LocalBrokerData {
		r.Path = topicPath(n) + "/partitioned-stats"
		summed := a.Read(ctx, op, r)
		if !errors.Is(summed, webclient.NotFound) {
			return summed
		}
	}
	return err
}

// recreate creates a non-persistent topic of Ballast's, which vanishes whenever it is unloaded. With
// allowAutoTopicCreationType=partitioned, a client's lookup would bring it back partitioned, and subscribers would no
// longer hear the publishers from before. A refusal is no error: the topic exists, or the caller may only read.
func (a admin) recreate(ctx context.Context, n topics.Name) error {
	if !strings.HasPrefix(n.String(), ownVolatile) {
		return nil
	}
	return a.recreateToPublish(ctx, n)
}

// recreateToPublish also creates Pulsar's load topics, which brokers keep only if they publish to them.
func (a admin) recreateToPublish(ctx context.Context, n topics.Name) error {
	if !vanishes(n) {
		return nil
	}
	unloading := func(err error) bool { return errors.Is(err, webclient.Precondition) || moving(err) }
	err := webclient.AcrossMove(ctx, a.Options.ReadTimeout, unloading, func() error {
		// Pulsar logs the attempt as an error while the bundle has no owner, and in 3.0 also if the topic exists.
		err := a.stats(ctx, "look for "+n.String(), n, webclient.Request{InTurn: true})
		if err == nil || moving(err) || errors.Is(err, context.DeadlineExceeded) {
			return err // it exists, or nobody can tell
		}
		return a.create(ctx, n, err)
	})
	if failed, ok := errors.AsType[*webclient.Error](err); ok && !failed.Temporary && ctx.Err() == nil {
		return nil
	}
	return err
}

// create creates a topic whose statistics could not be read. If its owner said that it is missing, the request goes
// there: just after a move, another broker can still be competing for the bundle, and then fails and logs an error.
func (a admin) create(ctx context.Context, n topics.Name, statsErr error) error {
	op := "create " + n.String()
	put := webclient.Request{Method: http.MethodPut, Path: topicPath(n), Timeout: a.Options.ReadTimeout}
	if missing, ok := errors.AsType[*webclient.Error](statsErr); ok && missing.NotFound() {
		address, _, found := strings.Cut(missing.URL, put.Path)
		if owner, err := url.Parse(address); found && err == nil {
			_, err = a.WriteAt(ctx, op, owner, put)
			return err
		}
	}
	return a.WriteIdempotent(ctx, op, put)
}

// registered is a schema as the registry has it.
type registered struct {
	Version    int64             `json:"version"`
	Type       string            `json:"type"`
	Data       string            `json:"data"`
	Properties map[string]string `json:"properties"`
}

// schema asks for the newest schema of a topic, nil if it has none.
func (a admin) schema(ctx context.Context, n topics.Name) (*registered, error) {
	var r registered
	err := a.Read(ctx, "read the schema of "+n.String(),
		webclient.Get(webclient.SchemasPath(n.Tenant, n.Namespace, n.Local)+"/schema", webclient.JSON(&r)))
	if errors.Is(err, webclient.NotFound) {
		return nil, nil
	}
	return &r, err
}

// exists says whether a topic exists, or is loaded if it is a non-persistent one.
func (a admin) exists(ctx context.Context, n topics.Name) (bool, error) {
	return acrossMove(ctx, a.Options.ReadTimeout, func() (bool, error) {
		err := a.stats(ctx, "look for "+n.String(), n, webclient.Request{})
		if errors.Is(err, webclient.NotFound) {
			return false, nil
		}
		return err == nil, err
	})
}

// consumers counts the consumers of a subscription, 0 when there is no such subscription or topic.
func (a admin) consumers(ctx context.Context, n topics.Name, subscription string) (int, error) {
	var answer struct {
		Subscriptions map[string]struct{ Consumers []json.RawMessage }
	}
	err := a.stats(ctx, "consumers of "+n.String(), n, webclient.Request{Accept: webclient.JSON(&answer), InTurn: true})
	if errors.Is(err, webclient.NotFound) {
		return 0, nil
	}
	return len(answer.Subscriptions[subscription].Consumers), err
}

// holder identifies the connection of a topic's first producer. It is "" if the topic has none.
func (a admin) holder(ctx context.Context, n topics.Name) (string, error) {
	var answer struct {
		Publishers []struct{ ProducerName, Address string }
	}
	err := a.stats(ctx, "producers of "+n.String(), n,
		webclient.Request{Accept: webclient.JSON(&answer), InTurn: n.String() == topics.Reporter})
	if err != nil || len(answer.Publishers) == 0 {
		return "", err
	}
	return answer.Publishers[0].ProducerName + "@" + answer.Publishers[0].Address, nil
}

// unload closes a topic. Its broker loads it again for the next client.
func (a admin) unload(ctx context.Context, n topics.Name) error {
	return a.Write(ctx, "unload "+n.String(), webclient.Request{Method: http.MethodPut, Path: topicPath(n) + "/unload",
		Timeout: a.Options.ReadTimeout})
}
