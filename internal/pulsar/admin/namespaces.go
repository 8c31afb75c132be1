package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/topics/event"
)

// Tenants are the tenants of the instance, ordered.
func (c *Client) Tenants(ctx context.Context) (tenants []string, err error) {
	err = c.Read(ctx, "list the tenants", webclient.Get("/admin/v2/tenants", webclient.NotNull(&tenants)))
	slices.Sort(tenants)
	return tenants, err
}

// NamespacesOf are the namespaces of a tenant (tenant/ns), ordered.
func (c *Client) NamespacesOf(ctx context.Context, tenant string) (namespaces []string, err error) {
	err = c.Read(ctx, "list the namespaces of "+tenant,
		webclient.Get(namespacePath(tenant), webclient.NotNull(&namespaces)))
	slices.Sort(namespaces)
	return namespaces, err
}

// Namespaces are all namespaces of the instance, ordered. A tenant that is deleted meanwhile has none.
func (c *Client) Namespaces(ctx context.Context) ([]string, error) {
	tenants, err := c.Tenants(ctx)
	if err != nil {
		return nil, err
	}
	lists, failed := make([][]string, len(tenants)), make([]error, len(tenants))
	c.each(len(tenants), func(i int) {
		if failed[i] = c.pace(ctx, ""); failed[i] == nil {
			lists[i], failed[i] = c.NamespacesOf(ctx, tenants[i])
		}
	})
	for _, err := range failed {
		if err != nil && !errors.Is(err, webclient.NotFound) {
			return nil, webclient.Failure(ctx, "list the namespaces", err)
		}
	}
	out := slices.Concat(lists...)
	slices.Sort(out)
	return slices.Compact(out), nil
}

// namespacePath is the path of a namespace, tenant/ns or tenant/cluster/ns.
func namespacePath(namespace string) string {
	return "/admin/v2/namespaces" + webclient.Path(strings.Split(namespace, "/")...)
}

// Bundles are the names of all bundles of a namespace (tenant/ns/0x........_0x........), in range order.
func (c *Client) Bundles(ctx context.Context, namespace string) ([]string, error) {
	return readBundles(ctx, c.Read, namespace)
}

func readBundles(ctx context.Context, read reader, namespace string) (bundles []string, err error) {
	err = read(ctx, "list the bundles of "+namespace, webclient.Get(namespacePath(namespace)+"/bundles",
		func(r io.Reader) error {
			var answer struct{ Boundaries []string }
			if err := webclient.JSON(&answer)(r); err != nil {
				return err
			}
			bundles, err = bundleNames(namespace, answer.Boundaries)
			return err
		}))
	return bundles, err
}

// bundleNames makes names of boundaries, which must rise from 0x00000000 to 0xffffffff.
func bundleNames(namespace string, boundaries []string) ([]string, error) {
	if len(boundaries) < 2 {
		return nil, webclient.AnswerError("%d boundaries, want at least 2", len(boundaries))
	}
	if first, last := boundaries[0], boundaries[len(boundaries)-1]; first != "0x00000000" || last != "0xffffffff" {
		return nil, webclient.AnswerError("boundaries from %q to %q, want 0x00000000 to 0xffffffff", webclient.OneLine(first),
			webclient.OneLine(last))
	}
	var out []string
	for i, upper := range boundaries[1:] {
		r, err := event.ParseRange(boundaries[i] + "_" + upper)
		if err != nil {
			return nil, webclient.AnswerError("boundaries: %v", err)
		}
		out = append(out, event.BundleName{Namespace: namespace, Range: r}.String())
	}
	return out, nil
}

// Owned are the bundles that a broker says it owns, ordered; its heartbeat and SLA namespaces' bundles are among them.
// Ask Extensible brokers alone: see OwnerOf.
func (c *Client) Owned(ctx context.Context, broker string) (bundles []string, err error) {
	name, err := c.Name(ctx)
	if err != nil {
		return nil, err
	}
	var owned map[string]struct{}
	err = c.readAt(ctx, "list the bundles that "+broker+" owns", broker,
		webclient.Get("/admin/v2/brokers"+webclient.Path(name, broker, "ownedNamespaces"), webclient.NotNull(&owned)))
	if err != nil {
		return nil, err
	}
	return slices.Sorted(maps.Keys(owned)), nil
}

// OwnerOf is the broker that serves a bundle, "" if none does. Every broker knows it, since it sends requests about the
// bundle on to its owner. likely are asked first, the last one first: the owner itself would list its topics.
// Nobody is asked what it owns (Owned): on Modular and Simple clusters a broker that is getting bundles at that moment
// may hang on that for ever, and with it all that it does (Pulsar 4.2.4,
// NamespaceService.getOwnedNameSpacesStatusAsync).
func (c *Client) OwnerOf(ctx context.Context, bundle string, likely ...string) (string, error) {
	op := "find the owner of " + bundle
	b, err := event.ParseBundle(bundle)
	if err != nil {
		return "", webclient.Refuse(op, err)
	}
	ids, err := c.recentBrokerIDs(ctx)
	if err != nil {
		return "", err
	}
	whom := slices.DeleteFunc(slices.Clone(likely), func(id string) bool { return !slices.Contains(ids, id) })
	slices.Reverse(whom)
	for _, id := range c.promptFirst(append(whom, ids...)) {
		var at *url.URL
		if at, err = c.address(ctx, id); err != nil {
			return "", err
		}
		var to url.URL
		var free bool
		to, free, err = c.askOwner(ctx, op, at, b, webclient.Patience+2*c.Contact(id).Delay)
		var e *webclient.Error
		switch {
		case free:
			return "", nil
		case to.Host == at.Host:
			return "", nil // it has just given the bundle away
		case errors.Is(err, webclient.Precondition), errors.Is(err, webclient.NotFound):
			return "", nil
		case err == nil && to.Host == "":
			return id, nil
		case err == nil && slices.Contains(ids, to.Host):
			return to.Host, nil
		case err == nil:
			return c.idOf(ctx, to.Host)
		case !errors.As(err, &e) || !e.Temporary:
			return "", err
		}
	}
	return "", err
}

// askOwner sends a broker a request that only a bundle's owner answers, and returns where it was redirected. It lists
// the bundle's non-persistent topics, because Pulsar logs no error when that finds the bundle free. Where that request
// is refused, it asks for the topics' hash positions.
func (c *Client) askOwner(ctx context.Context, op string, at *url.URL, b event.BundleName,
	timeout time.Duration) (to url.URL, free bool, err error) {
	bundle := webclient.Path(strings.Split(b.String(), "/")...)
	routeRefused := false
	if !c.noBundleLists.Load() {
		err = c.ReadAt(ctx, op, at, webclient.Request{Path: "/admin/v2/non-persistent" + bundle, Timeout: timeout,
			SentOn: &to, Accept: func(r io.Reader) error {
				n, err := io.Copy(io.Discard, r)
				free = n == 0 && err == nil // the owner sends at least an empty list
				return err
			}})
		failed, ok := errors.AsType[*webclient.Error](err)
		if !ok || failed.Temporary {
			return to, free, err
		}
		routeRefused = failed.Kind != webclient.Precondition
	}
	err = c.ReadAt(ctx, op, at,
		webclient.Request{Path: "/admin/v2/namespaces" + bundle + "/topicHashPositions", Timeout: timeout, SentOn: &to})
	if err == nil && routeRefused {
		c.noBundleLists.Store(true)
	}
	return to, false, err
}

// Split splits a bundle by an algorithm of the brokers, "" for their default; boundaries ("0x........") only for
// specified_positions_divide. The children stay where the parent was; unload asks for them to be unloaded afterwards.
func (c *Client) Split(ctx context.Context, bundle, algorithm string, boundaries []string, unload bool) error {
	query := url.Values{"unload": {strconv.FormatBool(unload)}}
	if algorithm != "" {
		query.Set("splitAlgorithmName", algorithm)
	}
	op := "split " + bundle
	var positions []int64
	for _, b := range boundaries {
		n, err := strconv.ParseUint(b, 0, 32)
		if err != nil || !strings.HasPrefix(b, "0x") {
			return webclient.Refuse(op, fmt.Errorf("boundary %q: want 0x and eight digits", b))
		}
		positions = append(positions, int64(n))
	}
	var body any
	if positions != nil {
		body = positions
	}
	r, err := bundleRequest(op, bundle, "/split", query, body)
	if err != nil {
		return err
	}
	return c.Write(ctx, op, r)
}

// bundleRequest returns the request that changes a bundle.
func bundleRequest(op, bundle, what string, query url.Values, body any) (webclient.Request, error) {
	b, err := event.ParseBundle(bundle)
	if err != nil {
		return webclient.Request{}, webclient.Refuse(op, err)
	}
	p := namespacePath(b.Namespace) + webclient.Path(b.Range.String()) + what
	return webclient.Request{Method: http.MethodPut, Path: p, Query: query, Body: body}, nil
}
