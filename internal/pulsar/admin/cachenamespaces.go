package admin

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/util/fetch"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// metadataAge is the minimum time between two routine reads of the same policy or list.
	metadataAge = 30 * time.Second
	// One namespace is refreshed per refreshEvery, and up to refreshBurst at once.
	refreshEvery, refreshBurst = 4 * time.Second, 16
	// listingAgePerTenant stretches the refresh of the namespace list, which takes one request per tenant.
	listingAgePerTenant = 2 * time.Second
	// standbyListings is how many times less often a standby reads that list.
	standbyListings = 20
	// smallCluster is the number of namespaces up to which all are read, in use or not.
	smallCluster = 100
)

// namespace is the cached metadata of one namespace.
type namespace struct {
	group   entry[string]
	bundles entry[[]string]
	queued  time.Time // when it was last put in a batch; zero = due at once
	// regrouped is when the group last changed.
	regrouped time.Time
}

// entry is a cached value. A failed refresh keeps the last value.
type entry[T any] struct {
	value T
	at    time.Time // when the read of value began
	err   error     // why there is no value
}

// Use declares the namespaces that have bundles on brokers, starts the reads that are due and waits for missing data.
// It returns a revision that changes whenever Policies, Namespaces or CachedBundles may answer differently.
func (c *Cache) Use(ctx context.Context, inUse []string) (revision int64) {
	c.mu.Lock()
	deadline := time.Now().Add(c.patience(len(c.namespaces) == 0 && len(inUse) > 0 || c.policies == nil))
	c.mu.Unlock()
	for missing := c.refresh(inUse); len(missing) > 0 && fetch.Wait(ctx, time.Until(deadline), missing...); {
		missing = c.refresh(inUse)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.buildPolicies()
	return c.revision
}

// refresh starts the reads that are due, and returns those that bring missing data.
func (c *Cache) refresh(inUse []string) (missing []fetch.Done) {
	now, standby := time.Now(), c.o.Standby()
	c.rules.Refresh(&c.reads, now, metadataAge, c.readRules)
	if s := c.rules.State(); !s.Finished() {
		missing = append(missing, s.Running)
	}
	listing := c.listing.State()
	age := listingAge(listing.Value)
	if standby && !listing.At.IsZero() {
		age *= standbyListings
	}
	c.listing.Refresh(&c.reads, now, age, c.Client.Namespaces)
	listing = c.listing.State()
	if !listing.Finished() {
		missing = append(missing, listing.Running)
	}
	if c.o.Sketch && !c.completed.Load() && len(inUse) > smallCluster {
		c.sketched.Store(true)
		inUse = nil
	} else if c.o.Unserved || len(listing.Value) <= smallCluster {
		inUse = slices.Concat(inUse, listing.Value)
	}
	c.catchUp(now, standby)
	running := c.batch.State().Running
	due, incomplete := c.track(inUse, listing, now, running == nil && !standby)
	if running == nil && len(due) > 0 {
		running = c.batch.Refresh(&c.reads, now, 0, func(ctx context.Context) (struct{}, error) {
			c.readNamespaces(ctx, due)
			return struct{}{}, nil
		})
	}
	if incomplete && running != nil {
		missing = append(missing, running)
	}
	return missing
}

// Complete ends CacheOptions.Sketch, and reports whether that has left namespaces unread.
func (c *Cache) Complete() bool { return !c.completed.Swap(true) && c.sketched.Load() }

// catchUp makes the namespaces due when a standby becomes the leader, because a standby does not refresh them.
func (c *Cache) catchUp(now time.Time, standby bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.standby && !standby {
		for _, ns := range c.namespaces {
			if now.Sub(ns.queued) >= metadataAge {
				ns.queued = time.Time{}
			}
		}
	}
	c.standby = standby
}

func listingAge(namespaces []string) time.Duration {
	tenants := map[string]bool{}
	for _, name := range namespaces {
		tenant, _, _ := strings.Cut(name, "/")
		tenants[tenant] = true
	}
	return max(metadataAge, time.Duration(len(tenants))*listingAgePerTenant)
}

// forgetAfter is how long after its last read an unused namespace stays cached, unless it is deleted. Bundles drop out
// of the load reports while they move or their broker restarts.
const forgetAfter = 6 * time.Hour

// track adds the wanted namespaces to the cache and returns those to read now: new ones and, with routine, as many of
// the oldest as the budget allows. incomplete reports that some have never been read.
func (c *Cache) track(wanted []string, listing fetch.State[[]string], now time.Time,
	routine bool) (due []string, incomplete bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before, old := c.namespaces, []string(nil)
	c.namespaces = make(map[string]*namespace, len(before))
	for _, name := range wanted {
		if c.namespaces[name] != nil || event.IsBrokerBound(name) {
			continue
		}
		ns := before[name]
		if ns == nil {
			ns = new(namespace)
			ns.group.err, ns.bundles.err = cluster.ErrNotRead, cluster.ErrNotRead
			c.revision++
		}
		c.namespaces[name] = ns
		incomplete = incomplete || errors.Is(ns.group.err, cluster.ErrNotRead) ||
			c.o.Bundles && errors.Is(ns.bundles.err, cluster.ErrNotRead)
		switch age := now.Sub(ns.queued); {
		case ns.queued.IsZero(), ns.group.err != nil && age >= metadataAge:
			due = append(due, name)
		case routine && age >= metadataAge:
			old = append(old, name)
		}
	}
	for name, ns := range before {
		if c.namespaces[name] != nil || ns.group.err != nil || now.Sub(ns.queued) >= forgetAfter {
			continue
		}
		if _, exists := slices.BinarySearch(listing.Value, name); exists || !listing.At.After(ns.queued) {
			c.namespaces[name] = ns
		}
	}
	if len(c.namespaces) != len(before) {
		c.revision++
	}
	slices.SortFunc(old, func(a, b string) int {
		return cmp.Or(c.namespaces[a].queued.Compare(c.namespaces[b].queued), strings.Compare(a, b))
	})
	for i := 0; i < len(old) && c.budget.AllowN(now, 1); i++ {
		due = append(due, old[i])
	}
	return due, incomplete
}

// readNamespaces reads the groups first, because bundles cannot move without them.
func (c *Cache) readNamespaces(ctx context.Context, names []string) {
	began := time.Now()
	for _, name := range names {
		c.update(name, func(ns *namespace) { ns.queued = began })
	}
	spread(ctx, c.Client, names, readGroup, func(name, group string, err error) { c.storeGroup(name, began, group, err) })
	if c.o.Bundles {
		spread(ctx, c.Client, names, readBundles, func(name string, bundles []string, err error) {
			c.storeBundles(name, began, bundles, err)
		})
	}
}

// update calls change with the lock held, if the namespace is cached.
func (c *Cache) update(name string, change func(*namespace)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ns := c.namespaces[name]; ns != nil {
		change(ns)
	}
}

func (c *Cache) storeBundles(name string, began time.Time, bundles []string, err error) {
	c.update(name, func(ns *namespace) {
		last := ns.bundles
		if began.Before(last.at) || err != nil && last.err == nil && !errors.Is(err, webclient.NotFound) {
			return
		}
		ns.bundles = entry[[]string]{bundles, began, err}
		if errors.Is(last.err, cluster.ErrNotRead) || !slices.Equal(last.value, bundles) {
			c.revision++
		}
	})
}

// Namespaces returns the last list of all namespaces plus those read since, or cluster.ErrNotRead.
func (c *Cache) Namespaces(context.Context) ([]string, error) {
	s := c.listing.State()
	if s.At.IsZero() {
		return nil, cmp.Or(s.Err, cluster.ErrNotRead)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	names := slices.Clone(s.Value)
	for name, ns := range c.namespaces {
		if ns.bundles.at.After(s.At) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// CachedBundles returns the cached bundles of a namespace, or cluster.ErrNotRead. The caller must not modify them.
func (c *Cache) CachedBundles(_ context.Context, name string) (bundles []string, err error) {
	err = cluster.ErrNotRead
	c.update(name, func(ns *namespace) { bundles, err = ns.bundles.value, ns.bundles.err })
	return bundles, err
}

// Bundles reads the bundles of a namespace from the cluster and caches them.
func (c *Cache) Bundles(ctx context.Context, name string) ([]string, error) {
	began := time.Now()
	bundles, err := c.Client.Bundles(ctx, name)
	c.storeBundles(name, began, bundles, err)
	return bundles, err
}
