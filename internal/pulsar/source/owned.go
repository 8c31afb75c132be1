package source

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// ownersChecked is how many owners one observation confirms with the cluster.
	ownersChecked = 64
	// ownedTimeout keeps a draining broker that hangs from delaying an observation. The next one asks again.
	ownedTimeout = 1500 * time.Millisecond
)

// Holdings finds the bundles that a draining broker still owns.
type Holdings struct {
	Cluster  cluster.Cluster
	Owners   cluster.Owners
	Reported bool // the cluster runs the Modular or the Simple load manager
}

// Track returns a function that lists the bundles that a broker owns or may own. It serves one drain and one caller.
func (h Holdings) Track(broker string) func(context.Context, *balance.Snapshot) ([]string, error) {
	recent := new(unreported)
	return func(ctx context.Context, snap *balance.Snapshot) ([]string, error) {
		return h.owned(ctx, snap, broker, recent)
	}
}

// owned asks only an Extensible broker for the list, because that request can deadlock the others (see
// admin.Client.OwnerOf). For those, each candidate counts as owned unless the cluster names another owner in time.
func (h Holdings) owned(ctx context.Context, snap *balance.Snapshot, broker string,
	recent *unreported) ([]string, error) {
	var stale bool
	if i := snap.BrokerIndex(broker); i >= 0 {
		why := snap.Brokers[i].Stale
		if why.Code == cluster.StaleNoAnswer.ID {
			return nil, errors.New(why.String())
		}
		stale = !why.IsZero()
	}
	limited, cancel := context.WithTimeout(ctx, ownedTimeout)
	defer cancel()
	if !h.Reported {
		listed, err := h.Cluster.Owned(limited, broker)
		if v, ok := h.Owners.(*Published); ok && err == nil {
			return v.stillOwned(broker, listed)
		}
		return listed, err
	}
	candidates, err := h.candidates(ctx, snap, broker, stale)
	if err != nil {
		return nil, err
	}
	var owned, found []string
	if snap.BrokerIndex(broker) >= 0 {
		found = recent.search(limited, h.Cluster, snap, broker, !anyMovable(snap, broker, candidates))
	}
	candidates = slices.Concat(found, slices.DeleteFunc(candidates, func(b string) bool {
		return slices.Contains(found, b)
	}))
	for i, bundle := range candidates {
		if i < ownersChecked && !event.IsBrokerBound(bundle) && limited.Err() == nil {
			o, err := h.Owners.Owner(limited, bundle)
			if err != nil && limited.Err() == nil {
				return nil, err
			}
			if err == nil && o.Owner != broker {
				continue
			}
		}
		owned = append(owned, bundle)
	}
	if (recent.serving || recent.partial) && !anyMovable(snap, broker, owned) && snap.BrokerIndex(broker) >= 0 {
		// Bundles can also arrive during the drain, so the broker is empty only after a complete search from now on.
		*recent = unreported{}
		found = recent.search(limited, h.Cluster, snap, broker, true)
		owned = append(owned, found...)
	}
	if recent.serving = anyMovable(snap, broker, owned); anyMovable(snap, broker, found) && recent.serving {
		return owned, ctx.Err() // with an error, the found bundles would stay until the search ends
	}
	return owned, cmp.Or(ctx.Err(), recent.incomplete(found))
}

// anyMovable reports whether one of a draining broker's bundles can leave it before its shutdown.
func anyMovable(snap *balance.Snapshot, broker string, bundles []string) bool {
	var policies *policy.View
	if snap.Policies != nil && len(bundles) > 0 {
		policies = snap.Policies.Over(snap.PolicyBrokers()).Without(broker)
	}
	return slices.ContainsFunc(bundles, func(b string) bool {
		if i := snap.BundleIndex(b); policies != nil && i >= 0 {
			if v := policies.Allowed(snap.Bundles[i].Namespace, !snap.Bundles[i].NonPersistent); !v.Others(broker) {
				return false
			}
		}
		return snap.Bound(b).IsZero() && !slices.ContainsFunc(snap.Costs.Of(b), func(c balance.MoveCost) bool {
			return c.Kind == balance.CostAtShutdown && c.Broker == broker && c.Until > snap.Now
		})
	})
}

// candidates are a broker's bundles by the snapshot and, if its reports are stale, by its topic statistics.
func (h Holdings) candidates(ctx context.Context, snap *balance.Snapshot, broker string, stale bool) ([]string, error) {
	var bundles []string
	for i := range snap.Bundles {
		if snap.Bundles[i].Owner == broker {
			bundles = append(bundles, snap.Bundles[i].Name)
		}
	}
	if !stale {
		return bundles, nil
	}
	stats, err := h.Cluster.BundleStats(ctx, broker)
	for i := range stats { // up to a minute old, so another broker's claim wins
		if at := snap.BundleIndex(stats[i].Bundle); at < 0 || snap.Bundles[at].Owner == "" {
			bundles = append(bundles, stats[i].Bundle)
		}
	}
	return bundles, err
}
