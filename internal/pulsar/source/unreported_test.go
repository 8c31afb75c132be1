package source_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
)

// actualOwners is a cluster whose ownership is ahead of its load reports.
type actualOwners struct {
	cluster.Cluster
	owners   map[string]string
	err      error // for bundles that are not in owners
	searches atomic.Int64
}

func (c *actualOwners) OwnerOf(_ context.Context, bundle string, _ ...string) (string, error) {
	c.searches.Add(1)
	if owner, ok := c.owners[bundle]; ok {
		return owner, nil
	}
	return "", c.err
}

func (c *actualOwners) Owner(_ context.Context, bundle string, _ ...string) (cluster.Ownership, error) {
	return cluster.Ownership{Bundle: bundle, Owner: c.owners[bundle]}, nil
}

// laggingReports has two bundles on the second broker and two that nobody reports.
func laggingReports() *balance.Snapshot {
	c := loadtest.New(8, 8).Add("t/n", 1, 1, 1).Add("t/n", 1, 1, 1).Add("t/n", 1, 0, 0).Add("t/n", 1, 0, 0)
	return c.Snapshot().WithOwners(map[string]string{c.Bundles[2].Name: "", c.Bundles[3].Name: ""})
}

func TestDrainFindsBundlesMissingFromTheLoadReport(t *testing.T) {
	snap, draining := laggingReports(), loadtest.ID(0)
	moved, assigned := snap.Bundles[0].Name, snap.Bundles[2].Name
	c := &actualOwners{owners: map[string]string{moved: draining, assigned: draining}}
	owned := source.Holdings{Cluster: c, Owners: c, Reported: true}.Track(draining)
	for _, want := range [][]string{{moved, assigned}, {assigned}, nil, nil} {
		if got, err := owned(t.Context(), snap); err != nil || !slices.Equal(got, want) {
			t.Fatalf("owned = %v, %v; want %v", got, err, want)
		}
		if len(want) > 0 {
			c.owners[want[0]] = loadtest.ID(1)
		}
	}
	if got := c.searches.Load(); got != 4+2+1+4 {
		t.Errorf("%d requests, want one per bundle at the start and the end, and otherwise only for found ones", got)
	}
}

func TestDrainWaitsForTheNextReportIfOwnersAreUnreadable(t *testing.T) {
	snap, c := laggingReports(), &actualOwners{err: errors.New("503")}
	owned, began := source.Holdings{Cluster: c, Owners: c, Reported: true}.Track(loadtest.ID(0)), snap.Now
	for _, seconds := range []int64{0, 60, 90} {
		snap.Now = began + 1000*seconds
		if _, err := owned(t.Context(), snap); (err == nil) != (seconds == 90) {
			t.Errorf("after %ds: %v; want an error until the reports have caught up", seconds, err)
		}
	}
}

func TestDrainOutwaitsNoCoordinator(t *testing.T) {
	town, draining := loadtest.New(8, 8).Add("pulsar/system", 1, 0, 0), loadtest.ID(0)
	coordinator := town.Bundles[0].Name
	snap := town.Snapshot().WithOwners(map[string]string{coordinator: ""})
	c := &actualOwners{err: context.DeadlineExceeded}
	owned := source.Holdings{Cluster: c, Owners: c, Reported: true}.Track(draining)
	plain := source.Holdings{Cluster: c, Owners: c, Reported: true}.Track(draining)
	transactions, _ := snap.Costs.With(balance.MoveCost{Kind: balance.CostTransactions, Scope: "t/n", At: snap.Now})
	for _, caughtUp := range []bool{false, true} {
		snap.Costs = nil
		if _, err := plain(t.Context(), snap); (err == nil) != caughtUp {
			t.Errorf("without transactions: %v; want an error until the reports have caught up", err)
		}
		snap.Costs = transactions
		if _, err := owned(t.Context(), snap); err == nil {
			t.Fatal("the broker counts as empty while a system bundle is unchecked")
		}
		snap.Now += 600_000
	}
	c.owners = map[string]string{coordinator: draining}
	if got, err := owned(t.Context(), snap); err != nil || !slices.Equal(got, []string{coordinator}) {
		t.Errorf("owned = %v, %v; want %s", got, err, coordinator)
	}
}

func TestDrainSearchesOnceTheRestIsLeftToTheShutdown(t *testing.T) {
	snap, draining := laggingReports(), loadtest.ID(0)
	left, late := snap.Bundles[0].Name, snap.Bundles[1].Name
	c := &actualOwners{owners: map[string]string{left: draining}}
	owned := source.Holdings{Cluster: c, Owners: c, Reported: true}.Track(draining)
	if got, err := owned(t.Context(), snap); err != nil || len(got) != 1 {
		t.Fatalf("owned = %v, %v", got, err)
	}
	c.owners[late] = draining
	snap.Costs, _ = snap.Costs.With(balance.MoveCost{Kind: balance.CostAtShutdown, Scope: left, Broker: draining,
		At: snap.Now, Until: snap.Now + 60_000})
	if got, err := owned(t.Context(), snap); err != nil || !slices.Contains(got, late) {
		t.Errorf("owned = %v, %v; want also %s", got, err, late)
	}
}

func TestDrainFindsBundlesThatArriveMeanwhile(t *testing.T) {
	snap, draining, c := laggingReports(), loadtest.ID(0), new(actualOwners)
	owned := source.Holdings{Cluster: c, Owners: c, Reported: true}.Track(draining)
	for _, b := range snap.Bundles {
		c.owners = map[string]string{b.Name: draining}
		if got, err := owned(t.Context(), snap); err != nil || !slices.Equal(got, []string{b.Name}) {
			t.Fatalf("owned = %v, %v; want %s", got, err, b.Name)
		}
	}
}

func TestFoundBundlesLeaveBeforeTheSearchEnds(t *testing.T) {
	snap, draining := laggingReports(), loadtest.ID(0)
	busy := snap.Bundles[0].Name
	c := &actualOwners{owners: map[string]string{busy: draining}, err: context.DeadlineExceeded}
	owned := source.Holdings{Cluster: c, Owners: c, Reported: true}.Track(draining)
	if got, err := owned(t.Context(), snap); err != nil || !slices.Equal(got, []string{busy}) {
		t.Errorf("owned = %v, %v; want %s", got, err, busy)
	}
	c.owners[busy] = loadtest.ID(1)
	if _, err := owned(t.Context(), snap); err == nil {
		t.Error("the broker counts as empty while bundles are unchecked")
	}
}

func TestDrainFindsAnIdleBundleThatItsFormerOwnerStillReports(t *testing.T) {
	snap, draining := loadtest.New(8, 8).Add("t/n", 1, 0, 0).Snapshot(), loadtest.ID(0)
	idle := snap.Bundles[0].Name
	c := &actualOwners{owners: map[string]string{idle: draining}}
	owned := source.Holdings{Cluster: c, Owners: c, Reported: true}.Track(draining)
	if got, err := owned(t.Context(), snap); err != nil || !slices.Equal(got, []string{idle}) {
		t.Errorf("owned = %v, %v; want %s", got, err, idle)
	}
}

func TestDrainChecksEveryBundleBeforeItIsEmpty(t *testing.T) {
	for _, reported := range []bool{false, true} {
		town, draining := loadtest.New(8, 8), loadtest.ID(0)
		for i := range 600 {
			town.Add("t/n", 1, float64(600-i), 1)
		}
		quietest, c := town.Bundles[599].Name, new(actualOwners)
		if c.owners = map[string]string{quietest: draining}; reported {
			town.Add("t/n", 0, 1, 1) // it has already left
		}
		owned := source.Holdings{Cluster: c, Owners: c, Reported: true}.Track(draining)
		if got, err := owned(t.Context(), town.Snapshot()); err != nil || !slices.Equal(got, []string{quietest}) {
			t.Errorf("with a reported bundle %t: owned = %v, %v; want %s", reported, got, err, quietest)
		}
	}
}

func TestDrainIsNotEmptyWhileItsLastSearchIsIncomplete(t *testing.T) {
	snap, draining := laggingReports(), loadtest.ID(0)
	first, late := snap.Bundles[0].Name, snap.Bundles[1].Name
	c := &actualOwners{owners: map[string]string{first: draining}}
	owned := source.Holdings{Cluster: c, Owners: c, Reported: true}.Track(draining)
	if got, err := owned(t.Context(), snap); err != nil || len(got) != 1 {
		t.Fatalf("owned = %v, %v", got, err)
	}
	c.owners[first], c.err = loadtest.ID(1), context.DeadlineExceeded
	for range 2 {
		if _, err := owned(t.Context(), snap); err == nil {
			t.Fatal("the broker counts as empty while bundles are unchecked")
		}
	}
	c.owners[late], c.err = draining, nil
	if got, err := owned(t.Context(), snap); err != nil || !slices.Equal(got, []string{late}) {
		t.Errorf("owned = %v, %v; want %s", got, err, late)
	}
}
