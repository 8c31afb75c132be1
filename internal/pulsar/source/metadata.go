package source

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// metadataCache is a cluster that serves policies and bundle lists from memory. admin.Cache is one.
type metadataCache interface {
	// Use declares the namespaces in use. The revision changes whenever the cached metadata does.
	Use(ctx context.Context, namespaces []string) (revision int64)
	// CachedBundles returns the bundles of a namespace without a request, or cluster.ErrNotRead.
	CachedBundles(ctx context.Context, namespace string) ([]string, error)
}

// policyAge is how often the policies of a cluster without a metadata cache are read.
const policyAge = 30 * time.Second

// metadata holds the policies between observations.
type metadata struct {
	policies *policy.Set
	read     time.Time
	revision int64 // of the metadata cache; 0 without one
}

// refresh updates the policies. inUse yields the namespaces that have bundles on brokers, with repetitions.
func (m *metadata) refresh(ctx context.Context, c cluster.Cluster, now time.Time, inUse iter.Seq[string]) error {
	if cache, ok := c.(metadataCache); ok {
		names := map[string]bool{}
		for name := range inUse {
			names[name] = true
		}
		m.revision = cache.Use(ctx, slices.Sorted(maps.Keys(names)))
	} else if now.Sub(m.read) < policyAge {
		return nil
	}
	set, err := c.Policies(ctx)
	if err != nil {
		return fmt.Errorf("read the policies: %w", err)
	}
	m.policies, m.read = set, now
	return ctx.Err()
}
