package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/util/semver"
)

// Policies are the isolation policies, anti-affinity groups and failure domains. What cannot be read is frozen inside
// the set: all namespaces without the isolation policies, one namespace without its group, those with a group without
// the failure domains. The error is for when nothing could be asked at all. It asks for the group of every namespace of
// the instance, at the rate of bulk requests.
func (c *Client) Policies(ctx context.Context) (*policy.Set, error) {
	name, err := c.Name(ctx)
	if err != nil {
		return nil, err
	}
	unread := map[string]string{}
	isolation, isolationErr := c.Isolation(ctx, name)
	if isolationErr != nil {
		unread[""] = isolationErr.Error()
	}
	asked := time.Now()
	namespaces, err := c.Namespaces(ctx)
	switch {
	case ctx.Err() != nil || err != nil && isolationErr != nil:
		return nil, webclient.Failure(ctx, "read the policies", errors.Join(isolationErr, err, ctx.Err()))
	case err != nil:
		unread[""] = err.Error()
	}
	groups := c.groups(ctx, namespaces, unread)
	domains, err := c.FailureDomains(ctx, name)
	if err != nil {
		for ns := range groups {
			unread[ns] = err.Error()
		}
	}
	if ctx.Err() != nil {
		return nil, webclient.Failure(ctx, "read the policies", ctx.Err())
	}
	opts := []policy.Option{policy.WithPorts(ports(isolation, func() []string { return c.versions(ctx) }))}
	if namespaces != nil {
		opts = append(opts, policy.WithNamespaces(namespaces, asked.UnixMilli()))
	}
	return policy.New(isolation, groups, domains, unread, opts...), nil
}

// groups asks for the anti-affinity group of each namespace; what cannot be read goes into unread.
func (c *Client) groups(ctx context.Context, namespaces []string, unread map[string]string) map[string]string {
	var mu sync.Mutex
	out := map[string]string{}
	spread(ctx, c, namespaces, readGroup, func(namespace, group string, err error) {
		mu.Lock()
		defer mu.Unlock()
		switch {
		case err == nil && group != "":
			out[namespace] = group
		case err != nil && !errors.Is(err, webclient.NotFound): // not found: deleted meanwhile
			unread[namespace] = err.Error()
		}
	})
	return out
}

// AntiAffinityGroup is the anti-affinity group of a namespace, "" for none.
func (c *Client) AntiAffinityGroup(ctx context.Context, namespace string) (string, error) {
	return readGroup(ctx, c.Read, namespace)
}

func readGroup(ctx context.Context, read reader, namespace string) (group string, err error) {
	err = read(ctx, "anti-affinity group of "+namespace, webclient.Get(namespacePath(namespace)+"/antiAffinity",
		webclient.Text(&group)))
	return strings.TrimSpace(group), err
}

// FailureDomains are the failure domains of a cluster, ordered by name.
func (c *Client) FailureDomains(ctx context.Context, clusterName string) (domains []policy.Domain, err error) {
	var answer map[string]struct{ Brokers []string }
	err = c.Read(ctx, "list the failure domains",
		webclient.Get("/admin/v2/clusters"+webclient.Path(clusterName)+"/failureDomains", webclient.NotNull(&answer)))
	for _, name := range slices.Sorted(maps.Keys(answer)) {
		brokers := slices.Clone(answer[name].Brokers)
		slices.Sort(brokers)
		domains = append(domains, policy.Domain{Name: name, Brokers: brokers})
	}
	return domains, err
}

// Isolation are the namespace isolation policies of a cluster in the order in which it stores them, which is the order
// in which its brokers look for the one that a namespace has.
func (c *Client) Isolation(ctx context.Context, clusterName string) ([]policy.Isolation, error) {
	policies, err := c.storedIsolation(ctx, clusterName)
	if errors.Is(err, webclient.NotFound) {
		return nil, nil // the cluster, which the brokers name themselves, has none
	}
	return policies, err
}

// storedIsolation returns webclient.NotFound if the cluster has never had a policy. The broker logs that as an error.
func (c *Client) storedIsolation(ctx context.Context, clusterName string) (policies []policy.Isolation, err error) {
	err = c.Read(ctx, "list the isolation policies",
		webclient.Get("/admin/v2/clusters"+webclient.Path(clusterName)+"/namespaceIsolationPolicies",
			func(r io.Reader) error {
				policies, err = readIsolation(r)
				return err
			}))
	return policies, err
}

// isolationData is an isolation policy as the web service has it.
type isolationData struct {
	Namespaces, Primary, Secondary []string
	Failover                       struct {
		Type       string            `json:"policy_type"`
		Parameters map[string]string `json:"parameters"`
	} `json:"auto_failover_policy"`
}

// readIsolation reads a map of policies in the order in which it is written.
func readIsolation(r io.Reader) (out []policy.Isolation, err error) {
	var document json.RawMessage
	if err := webclient.JSON(&document)(r); err != nil {
		return nil, err
	}
	d := json.NewDecoder(bytes.NewReader(document))
	if first, _ := d.Token(); first != json.Delim('{') { // the document is valid, so every token is
		return nil, webclient.AnswerError("%v, want {", first)
	}
	for d.More() {
		name, _ := d.Token()
		var answer *isolationData
		if err := d.Decode(&answer); err != nil {
			return nil, fmt.Errorf("isolation policy %v: %w", name, err)
		}
		p, err := isolationOf(fmt.Sprint(name), answer)
		if err != nil {
			return nil, webclient.AnswerError("isolation policy %v: %v", name, err)
		}
		out = append(out, p)
	}
	return out, nil
}

// isolationOf reads one policy. What brokers could not use is an error: without it they would see no policy at all.
func isolationOf(name string, answer *isolationData) (policy.Isolation, error) {
	if answer == nil {
		return policy.Isolation{}, errors.New("null")
	}
	p := policy.Isolation{Name: name, Namespaces: answer.Namespaces, Primary: answer.Primary, Secondary: answer.Secondary}
	failover := answer.Failover
	if failover.Type != "min_available" {
		return p, fmt.Errorf("auto_failover_policy is %q, want min_available", failover.Type)
	}
	for key, to := range map[string]*int{"min_limit": &p.AutoFailover.MinLimit,
		"usage_threshold": &p.AutoFailover.UsageThreshold} {
		n, err := strconv.ParseInt(failover.Parameters[key], 10, 32)
		if err != nil {
			return p, fmt.Errorf("%s is %q, want a number", key, failover.Parameters[key])
		}
		*to = int(n)
	}
	return p, nil
}

// ports says how the brokers match patterns with a colon, which depends on their version. It asks them only if there
// is such a pattern.
func ports(isolation []policy.Isolation, versions func() []string) policy.PortPatterns {
	colon := func(pattern string) bool { return strings.Contains(pattern, ":") }
	if !slices.ContainsFunc(isolation, func(p policy.Isolation) bool {
		return slices.ContainsFunc(p.Primary, colon) || slices.ContainsFunc(p.Secondary, colon)
	}) {
		return policy.HostOnly
	}
	all := versions()
	if len(all) == 0 {
		return policy.HostPortUnknown
	}
	old, unknown := make([]bool, len(all)), make([]bool, len(all))
	for i, v := range all {
		old[i], unknown[i] = !advise.PortPatterns.In(v), semver.Release(v) == ""
	}
	switch {
	case slices.Contains(unknown, true) || slices.Contains(old, true) && slices.Contains(old, false):
		return policy.HostPortUnknown
	case old[0]:
		return policy.HostOnly
	}
	return policy.HostAndPort
}

// versions returns the version of each registered broker, "" where it is unknown.
func (c *Client) versions(ctx context.Context) []string {
	ids, err := c.BrokerIDs(ctx)
	if err != nil {
		return nil
	}
	versions := make([]string, len(ids))
	c.each(len(ids), func(i int) {
		if v, err := c.Version(ctx, ids[i]); err == nil {
			versions[i] = v
		}
	})
	return versions
}
