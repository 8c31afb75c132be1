package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/topics/event"
)

// reportDelay is the time, in ms, from a broker's statistics update until a snapshot shows it.
const reportDelay = 30_000

// unreported searches for bundles that a draining broker acquired after its last statistics update. Its load report
// lacks them, so the broker would look empty while it serves clients.
type unreported struct {
	until   int64    // Unix ms from which the reports cover the time before the search; 0 = the search has not started
	pending []string // bundles whose owner is still to be checked
	partial bool     // the search leaves out bundles
	unknown bool     // namespaces that the snapshot lacks are still to be looked for
	serving bool     // the last listing had bundles that must leave
}

// search continues until ctx ends, and returns the bundles that it finds on the broker. A new search covers all
// bundles if complete is set, and otherwise only the likeliest, which lets them leave early.
func (u *unreported) search(ctx context.Context, c cluster.Cluster, snap *balance.Snapshot, broker string,
	complete bool) []string {
	if u.until == 0 {
		likely, others := suspects(snap, broker)
		if u.until, u.pending = snap.Now+statsPass(snap.Settings)+reportDelay, likely; complete {
			u.pending = append(likely, others...)
		}
		u.partial, u.unknown = !complete, complete
	}
	if snap.Now >= u.until {
		// No report ever has a bundle that holds only a transaction coordinator.
		transacts := slices.ContainsFunc(snap.Costs.All(), func(c balance.MoveCost) bool {
			return c.Kind == balance.CostTransactions || c.Kind == balance.CostAtShutdown
		})
		u.pending = slices.DeleteFunc(u.pending, func(bundle string) bool { return !transacts || !event.IsSystem(bundle) })
		u.unknown = false
	}
	found := u.check(ctx, c, broker)
	if u.unknown && len(u.pending) == len(found) {
		more, err := unknownBundles(ctx, c, snap, broker)
		if u.unknown = err != nil; len(more) > 0 {
			u.pending = append(u.pending, more...)
			return u.check(ctx, c, broker)
		}
	}
	return found
}

// check asks for the owners of the pending bundles, and returns those that the broker owns.
func (u *unreported) check(ctx context.Context, c cluster.Cluster, broker string) []string {
	owners, errs := make([]string, len(u.pending)), make([]error, len(u.pending))
	var g errgroup.Group
	g.SetLimit(atOnce(false))
	for i, bundle := range u.pending {
		g.Go(func() error {
			if errs[i] = ctx.Err(); errs[i] == nil {
				owners[i], errs[i] = c.OwnerOf(ctx, bundle, broker)
			}
			return nil
		})
	}
	_ = g.Wait() // no call returns an error
	var found, pending []string
	for i, bundle := range u.pending {
		if owners[i] == broker {
			found = append(found, bundle)
		}
		if owners[i] == broker || errs[i] != nil { // a bundle that was found is checked until it has left
			pending = append(pending, bundle)
		}
	}
	u.pending = pending
	return found
}

// incomplete returns an error while bundles other than the found ones are unchecked.
func (u *unreported) incomplete(found []string) error {
	if left := len(u.pending) - len(found); left > 0 {
		return fmt.Errorf("its load report may lack recent arrivals; bundles still to be checked: %d", left)
	}
	if u.unknown {
		return errors.New("its load report may lack recent arrivals, and its metrics have not been read yet")
	}
	return nil
}

// unknownBundles returns the bundles of the namespaces that a broker serves and the snapshot lacks. On a large cluster,
// a snapshot has only the namespaces that were reported, and listing all others would take thousands of requests.
func unknownBundles(ctx context.Context, c cluster.Cluster, snap *balance.Snapshot, broker string) ([]string, error) {
	live, ok := c.(interface {
		LoadedNamespaces(ctx context.Context, broker string) ([]string, error)
	})
	if !ok {
		return nil, nil
	}
	namespaces, err := live.LoadedNamespaces(ctx, broker)
	if err != nil {
		return nil, err
	}
	var bundles []string
	for _, name := range namespaces {
		known := func(b balance.Bundle) bool { return b.Namespace == name }
		if event.IsBrokerBound(name) || slices.ContainsFunc(snap.Bundles, known) {
			continue
		}
		list, err := c.Bundles(ctx, name)
		if err != nil && !isNotFound(err) {
			return nil, err
		}
		bundles = append(bundles, list...)
	}
	return bundles, nil
}

// suspects returns the bundles that a broker may own without reporting them. The likely ones are the busiest of the
// other brokers, and those that no broker reports.
func suspects(snap *balance.Snapshot, broker string) (likely, others []string) {
	traffic := func(b *balance.Bundle) float64 { return loadmodel.TrafficOf(&b.Stats).Bytes() }
	var claimed, unclaimed []*balance.Bundle
	for i := range snap.Bundles {
		switch b := &snap.Bundles[i]; {
		case b.Owner == broker || event.IsBrokerBound(b.Name):
		case b.Owner == "":
			unclaimed = append(unclaimed, b)
		default:
			claimed = append(claimed, b)
		}
	}
	slices.SortStableFunc(claimed, func(a, b *balance.Bundle) int { return cmp.Compare(traffic(b), traffic(a)) })
	busiest := min(len(claimed), ownersConfirmed)
	for _, b := range slices.Concat(claimed[:busiest], unclaimed) {
		likely = append(likely, b.Name)
	}
	for _, b := range claimed[busiest:] {
		others = append(others, b.Name)
	}
	return likely, others
}
