package source

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// Extensible brokers can keep ownership in the metadata store, which Ballast does not read. This file derives it from
// the lists of bundles that the brokers say they own; listing.go reads those.

const (
	// verdictLife is how long the cluster's answer outranks lists that keep contradicting it.
	verdictLife = time.Minute
	// inFlightLimit is how long a bundle that left all lists counts as in flight if nobody can be asked about it.
	inFlightLimit = time.Minute
)

// ownedList is what a broker said that it owned.
type ownedList struct {
	bundles []string  // ordered
	at      time.Time // when the request began
}

func (l ownedList) has(bundle string) bool {
	_, found := slices.BinarySearch(l.bundles, bundle)
	return found
}

// verdict is the cluster's answer about one bundle. It outranks the lists that were read before it.
type verdict struct {
	owner  string // "" = nobody
	serves bool   // the owner's list has the bundle
	at     time.Time
	claims string // the brokers that listed the bundle when it was asked for, if that was the reason
	asked  bool   // it was the reason
}

// listedOwners is the ownership that follows from the brokers' lists. It is safe for concurrent use.
type listedOwners struct {
	cluster cluster.Cluster
	now     func() time.Time
	atOnce  int

	mu       sync.Mutex
	owners   map[string]cluster.Ownership // as of the last update
	unowned  map[string]time.Time         // since when
	verdicts map[string]verdict
}

// Owner asks the cluster. That names the destination of a move early, so a new owner must also list the bundle.
func (o *listedOwners) Owner(ctx context.Context, bundle string, likely ...string) (cluster.Ownership, error) {
	owner, err := o.cluster.OwnerOf(ctx, bundle, likely...)
	if err != nil {
		return cluster.Ownership{}, err
	}
	o.mu.Lock()
	v, answered := o.verdicts[bundle]
	serves := owner != "" && (answered && v.serves && v.owner == owner || !answered && o.owners[bundle].Owner == owner)
	o.mu.Unlock()
	if owner != "" && !serves {
		bundles, err := o.cluster.Owned(ctx, owner)
		if err != nil {
			return cluster.Ownership{}, err
		}
		serves = slices.Contains(bundles, bundle)
	}
	v = verdict{owner: owner, serves: serves, at: o.now()}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.verdicts[bundle] = v
	return v.ownership(bundle), nil
}

func (v verdict) ownership(bundle string) cluster.Ownership {
	switch {
	case v.owner == "":
		return cluster.Ownership{Bundle: bundle, State: event.Free}
	case v.serves:
		return cluster.Ownership{Bundle: bundle, State: event.Owned, Owner: v.owner}
	}
	return cluster.Ownership{Bundle: bundle, State: event.Assigning, To: v.owner}
}

// update takes in the registered brokers' latest lists. It returns the ownerships that changed or, with anew, all.
func (o *listedOwners) update(ctx context.Context, lists map[string]ownedList) (changed []cluster.Ownership,
	anew bool) {
	claims := map[string][]string{}
	for _, id := range slices.Sorted(maps.Keys(lists)) {
		for _, bundle := range lists[id].bundles {
			if !event.IsBrokerBound(bundle) {
				claims[bundle] = append(claims[bundle], id)
			}
		}
	}
	o.resolve(ctx, o.doubtful(claims, lists), claims, lists)

	o.mu.Lock()
	defer o.mu.Unlock()
	now, before := o.now(), o.owners
	for bundle := range before {
		claims[bundle] = slices.Clip(claims[bundle]) // adds those that nobody lists
	}
	o.owners = make(map[string]cluster.Ownership, len(claims))
	for bundle, brokers := range claims {
		was, known := before[bundle]
		is := o.judge(bundle, brokers, now)
		switch since, unowned := o.unowned[bundle]; {
		case is.Owner != "":
			if delete(o.unowned, bundle); is.Owner == was.Owner {
				is.Since = was.Since
			} else if before != nil {
				is.Since = now.UnixMilli()
			}
		case !unowned:
			o.unowned[bundle] = now
		case len(brokers) == 0 && now.Sub(since) > leftFor: // it was split, or is not in use
			delete(o.unowned, bundle)
			anew = true
			continue
		}
		if o.owners[bundle], anew = is, anew || !known; is != was {
			changed = append(changed, is)
		}
	}
	maps.DeleteFunc(o.verdicts, func(bundle string, v verdict) bool {
		return o.owners[bundle].Bundle == "" && now.Sub(v.at) > verdictLife
	})
	if anew = anew || before == nil; anew {
		changed = slices.Collect(maps.Values(o.owners))
	}
	slices.SortFunc(changed, func(a, b cluster.Ownership) int { return strings.Compare(a.Bundle, b.Bundle) })
	return changed, anew
}

// judge decides who owns a bundle that some brokers list. Without exactly one of them or a verdict, that is unknown.
func (o *listedOwners) judge(bundle string, brokers []string, now time.Time) cluster.Ownership {
	if v, ok := o.verdicts[bundle]; ok {
		return v.ownership(bundle)
	}
	switch since, unowned := o.unowned[bundle]; {
	case len(brokers) == 1:
		return cluster.Ownership{Bundle: bundle, State: event.Owned, Owner: brokers[0]}
	case len(brokers) == 0 && unowned && now.Sub(since) > inFlightLimit:
		return cluster.Ownership{Bundle: bundle, State: event.Free}
	}
	return cluster.Ownership{Bundle: bundle, State: event.Assigning}
}

// doubtful drops the verdicts that newer lists have confirmed or overtaken, and returns the bundles to ask about: those
// that several brokers list, that have left all lists, or whose lists contradict a verdict.
func (o *listedOwners) doubtful(claims map[string][]string, lists map[string]ownedList) (bundles []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for bundle, v := range o.verdicts {
		brokers := claims[bundle]
		predates := func(id string) bool { list, ok := lists[id]; return ok && !list.at.After(v.at) }
		_, registered := lists[v.owner]
		switch {
		case len(brokers) == 1 && brokers[0] == v.owner && !predates(v.owner), v.owner != "" && !registered:
			delete(o.verdicts, bundle)
		case v.owner == "" && len(brokers) == 0:
		case predates(v.owner), slices.ContainsFunc(brokers, predates):
			// A list that cannot be read predates every verdict, and must not keep one in force while others change.
			if o.now().Sub(v.at) > verdictLife && !slices.Equal(brokers, []string{v.owner}) {
				bundles = append(bundles, bundle)
			}
		case !v.asked || v.claims != strings.Join(brokers, " ") || v.owner != "" && !v.serves:
			delete(o.verdicts, bundle)
			bundles = append(bundles, bundle)
		case o.now().Sub(v.at) > verdictLife:
			bundles = append(bundles, bundle)
		}
	}
	for bundle, brokers := range claims {
		if _, answered := o.verdicts[bundle]; len(brokers) > 1 && !answered {
			bundles = append(bundles, bundle)
		}
	}
	for bundle, was := range o.owners {
		if _, answered := o.verdicts[bundle]; len(claims[bundle]) == 0 && !answered && was.State != event.Free {
			bundles = append(bundles, bundle)
		}
	}
	slices.Sort(bundles)
	return slices.Compact(bundles)
}

// resolve asks the cluster about some of the bundles. The next update asks about those that got no answer.
func (o *listedOwners) resolve(ctx context.Context, bundles []string, claims map[string][]string,
	lists map[string]ownedList) {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	var g errgroup.Group
	g.SetLimit(o.atOnce)
	began := o.now()
	for _, bundle := range bundles[:min(len(bundles), ownersChecked)] {
		g.Go(func() error {
			owner, err := o.cluster.OwnerOf(ctx, bundle)
			o.mu.Lock()
			defer o.mu.Unlock()
			if err == nil && !o.verdicts[bundle].at.After(began) { // the mover may have a later answer
				o.verdicts[bundle] = verdict{owner: owner, serves: lists[owner].has(bundle), at: began,
					claims: strings.Join(claims[bundle], " "), asked: true}
			}
			return nil
		})
	}
	_ = g.Wait()
}

// withoutRefuted removes from a broker's list the bundles that the cluster says are not its own. A broker that has lost
// its metadata session can list such bundles until it restarts.
func (o *listedOwners) withoutRefuted(broker string, bundles []string) []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.DeleteFunc(bundles, func(bundle string) bool {
		v := o.verdicts[bundle]
		return v.asked && v.owner != broker && slices.Contains(strings.Fields(v.claims), broker)
	})
}
