package source

import (
	"context"
	"errors"
	"time"

	"github.com/ballast-lb/ballast/balance"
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

// Owned returns the bundles that a broker owns or may own. Only an Extensible broker is asked for the list, because
// that request can deadlock the others (see admin.Client.OwnerOf). For those, the candidates come from the snapshot,
// and each one counts as owned unless the cluster names another owner in time.
func (h Holdings) Owned(ctx context.Context, snap *balance.Snapshot, broker string) ([]string, error) {
	var stale bool
	if i := snap.BrokerIndex(broker); i >= 0 {
		why := snap.Brokers[i].Stale
		if why.Code == StaleNoAnswer.ID {
			return nil, errors.New(why.String())
		}
		stale = !why.IsZero()
	}
	limited, cancel := context.WithTimeout(ctx, ownedTimeout)
	defer cancel()
	if !h.Reported {
		return h.Cluster.Owned(limited, broker)
	}
	candidates, err := h.candidates(ctx, snap, broker, stale)
	if err != nil {
		return nil, err
	}
	var owned []string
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
	return owned, ctx.Err()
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
