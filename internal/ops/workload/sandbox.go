package workload

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/cenkalti/backoff/v4"
	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// The namespace properties that prove what a run created, even after a crash or a lost response.
const (
	runProperty    = "ballast-load-run"
	tenantProperty = "ballast-load-created-tenant"
)

// Sandbox creates and removes the namespaces of runs in one tenant.
type Sandbox struct {
	Admin  *admin.Client
	Tenant string

	run           string // id of the run; "" = any
	createdTenant bool
}

func adminPath(kind, name string) string {
	return "/admin/v2/" + kind + webclient.Path(strings.Split(name, "/")...)
}

func (s *Sandbox) put(ctx context.Context, kind, name string, body map[string]any) error {
	return s.Admin.Write(ctx, "create "+name,
		webclient.Request{Method: http.MethodPut, Path: adminPath(kind, name), Body: body})
}

// create fails if a namespace exists already. The caller must Remove in any case.
func (s *Sandbox) create(ctx context.Context, namespaces []*Namespace) error {
	cluster, err := s.Admin.Name(ctx)
	if err != nil {
		return err
	}
	err = s.put(ctx, "tenants", s.Tenant, map[string]any{"allowedClusters": []string{cluster}})
	if s.createdTenant = err == nil; err != nil && !errors.Is(err, webclient.Conflict) {
		return err
	}
	for _, ns := range namespaces {
		err := s.put(ctx, "namespaces", ns.Name, map[string]any{
			"bundles":                   map[string]any{"numBundles": ns.Bundles, "boundaries": ns.boundaries},
			"replication_clusters":      []string{cluster},
			"autoTopicCreationOverride": map[string]any{"allowAutoTopicCreation": true, "topicType": "non-partitioned"},
			"retention_policies":        map[string]int{"retentionTimeInMinutes": 0, "retentionSizeInMB": 0},
			"properties":                map[string]string{runProperty: s.run, tenantProperty: fmt.Sprint(s.createdTenant)},

			"autoSubscriptionCreationOverride": map[string]bool{"allowAutoSubscriptionCreation": true},
		})
		if errors.Is(err, webclient.Conflict) {
			return fmt.Errorf("namespace %s already exists; choose another --tenant, or remove what a killed run left "+
				"with ballast load --cleanup --tenant %s", ns.Name, s.Tenant)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// Namespaces lists the namespaces that Remove would delete.
func (s *Sandbox) Namespaces(ctx context.Context) (own []string, err error) {
	all, err := s.Admin.NamespacesOf(ctx, s.Tenant)
	if err != nil {
		return nil, ignoreNotFound(err)
	}
	for _, name := range slices.Sorted(slices.Values(all)) {
		var policies struct{ Properties map[string]string }
		err := s.Admin.Read(ctx, "read "+name, webclient.Get(adminPath("namespaces", name), webclient.JSON(&policies)))
		if ignoreNotFound(err) != nil {
			return nil, err
		}
		if run := policies.Properties[runProperty]; run != "" && (s.run == "" || run == s.run) {
			own, s.createdTenant = append(own, name), s.createdTenant || policies.Properties[tenantProperty] == "true"
		}
	}
	return own, nil
}

// Remove deletes the namespaces that runs created, with their topics, and the tenant if a run created it and it is
// empty.
func (s *Sandbox) Remove(ctx context.Context) error {
	// Deletion fails while a bundle is moving.
	return backoff.Retry(func() error { return s.remove(ctx) }, backoff.WithContext(
		backoff.WithMaxRetries(backoff.NewExponentialBackOff(backoff.WithInitialInterval(time.Second)), 5), ctx))
}

func (s *Sandbox) remove(ctx context.Context) error {
	own, err := s.Namespaces(ctx)
	for _, name := range own {
		err = errors.Join(err, s.removeNamespace(ctx, name))
	}
	if err != nil || !s.createdTenant {
		return err
	}
	if rest, err := s.Admin.NamespacesOf(ctx, s.Tenant); err != nil || len(rest) > 0 {
		return ignoreNotFound(err)
	}
	return s.delete(ctx, "tenants", s.Tenant, nil)
}

// removeNamespace deletes topics one by one, because forced deletion of a namespace is disabled by default.
func (s *Sandbox) removeNamespace(ctx context.Context, name string) error {
	var topics []string
	err := s.Admin.Read(ctx, "list "+name, webclient.Get(adminPath("persistent", name), webclient.JSON(&topics)))
	var group errgroup.Group
	group.SetLimit(8)
	for _, topic := range topics {
		if local, ok := strings.CutPrefix(topic, "persistent://"+name+"/"); ok && !strings.HasPrefix(local, "__") {
			group.Go(func() error { return s.delete(ctx, "persistent", name+"/"+local, url.Values{"force": {"true"}}) })
		}
	}
	if err := errors.Join(ignoreNotFound(err), group.Wait()); err != nil {
		return err
	}
	return s.delete(ctx, "namespaces", name, nil)
}

func (s *Sandbox) delete(ctx context.Context, kind, name string, query url.Values) error {
	return ignoreNotFound(s.Admin.Write(ctx, "delete "+name,
		webclient.Request{Method: http.MethodDelete, Path: adminPath(kind, name), Query: query}))
}

func ignoreNotFound(err error) error {
	if errors.Is(err, webclient.NotFound) {
		return nil
	}
	return err
}
