package source_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics/event"
)

// stored is a small cluster with ownership in the metadata store, whose answers a test can override.
type stored struct {
	*simulate.Embedded
	views   *source.Published
	bundles []string

	lists   map[string][]string // by broker: replaces its list; nil = the request fails
	owners  map[string]string   // by bundle: replaces the cluster's answer; "?" = the request fails
	syncer  string
	lookups int
}

func newStored(t *testing.T) *stored {
	t.Helper()
	s := &stored{Embedded: simtest.Small(t, nil), lists: map[string][]string{}, owners: map[string]string{}}
	set := settings.Defaults()
	set.LoadManagerServiceUnitStateTableViewClassName = "ServiceUnitStateMetadataStoreTableViewImpl"
	s.views = source.NewPublished(source.PublishedOptions{Cluster: s, Log: s.Log(), Settings: set, Version: "4.2.4",
		Stepwise: true, Now: s.Now, Logger: quiet})
	var err error
	s.bundles, err = s.Bundles(t.Context(), ns)
	if err := errors.Join(err, s.views.Open(t.Context()), s.Sleep(t.Context(), 2*time.Minute)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.views.Close() })
	return s
}

func heartbeat(broker string) string { return "pulsar/" + broker + "/0x00000000_0xffffffff" }

func (s *stored) Owned(ctx context.Context, broker string) ([]string, error) {
	list, replaced := s.lists[broker]
	switch {
	case !replaced:
		owned, err := s.Embedded.Owned(ctx, broker)
		return slices.Sorted(slices.Values(append(owned, heartbeat(broker)))), err
	case list == nil:
		return nil, errors.New("no answer")
	}
	return slices.Sorted(slices.Values(list)), nil
}

func (s *stored) OwnerOf(ctx context.Context, bundle string, _ ...string) (string, error) {
	s.lookups++
	switch owner, replaced := s.owners[bundle]; {
	case owner == "?":
		return "", errors.New("no answer")
	case replaced:
		return owner, nil
	}
	return s.Embedded.OwnerOf(ctx, bundle)
}

func (s *stored) RuntimeConfig(context.Context) (map[string]string, error) {
	return map[string]string{"loadBalancerServiceUnitTableViewSyncer": s.syncer}, nil
}

// after observes the cluster once some time has passed.
func (s *stored) after(t *testing.T, d time.Duration) *cluster.Look {
	t.Helper()
	if err := s.Sleep(t.Context(), d); err != nil {
		t.Fatal(err)
	}
	look, err := s.views.Look(t.Context(), s.Now())
	if err != nil {
		t.Fatal(err)
	}
	return look
}

// want checks the first bundle after some time.
func (s *stored) want(t *testing.T, d time.Duration, state event.ServiceUnitState, owner string) balance.Bundle {
	t.Helper()
	snap := s.after(t, d).Snapshot
	x := snap.Bundles[snap.BundleIndex(s.bundles[0])]
	if x.State != state || x.Owner != owner {
		t.Errorf("the bundle is %s on %q, want %s on %q", x.State, x.Owner, state, owner)
	}
	return x
}

func TestListedOwnersFollowAMove(t *testing.T) {
	s := newStored(t)
	before := s.want(t, 0, event.Owned, a)
	if snap := s.after(t, 0).Snapshot; snap.BundleIndex(heartbeat(a)) >= 0 || !before.Known || s.lookups > 0 {
		t.Errorf("bundles %+v after %d lookups, want traffic, no heartbeat and no lookup", snap.Bundles, s.lookups)
	}
	if err := s.Unload(t.Context(), s.bundles[0], b); err != nil {
		t.Fatal(err)
	}
	if x := s.want(t, 5*time.Second, event.Owned, b); x.OwnerSince != s.Now().UnixMilli() || x.Stats != before.Stats {
		t.Errorf("after the move: %+v, want a new owner with the traffic of %+v", x, before)
	}
}

func TestMoveCompletesWhenTheDestinationListsTheBundle(t *testing.T) {
	s := newStored(t)
	s.want(t, 0, event.Owned, a)
	s.owners[s.bundles[0]] = b
	o, err := s.views.Owner(t.Context(), s.bundles[0])
	if err != nil || o.State != event.Assigning || o.Owner != "" || o.To != b {
		t.Errorf("named early: %+v, %v", o, err)
	}
	s.lists[b] = []string{heartbeat(b), s.bundles[0]}
	if o, err = s.views.Owner(t.Context(), s.bundles[0]); err != nil || o.State != event.Owned || o.Owner != b {
		t.Errorf("listed: %+v, %v", o, err)
	}
	s.want(t, 0, event.Owned, b) // the cached lists are from before the move
}

func TestBundleInNoListIsInFlight(t *testing.T) {
	for answer, later := range map[string]event.ServiceUnitState{b: event.Assigning, "?": event.Free} {
		s := newStored(t)
		s.want(t, 0, event.Owned, a)
		s.lists[a], s.owners[s.bundles[0]] = append([]string{heartbeat(a)}, s.bundles[1:]...), answer
		s.want(t, 5*time.Second, event.Assigning, "")
		s.want(t, 2*time.Minute, later, "")
		s.lists[b] = []string{heartbeat(b), s.bundles[0]}
		if x := s.want(t, 5*time.Second, event.Owned, b); !x.Known {
			t.Errorf("answer %s: the bundle has lost its traffic", answer)
		}
	}
}

func TestLastingDuplicateIsResolvedAndDoesNotBlockADrain(t *testing.T) {
	s := newStored(t)
	s.lists[c], s.owners[s.bundles[0]] = []string{heartbeat(c), s.bundles[0]}, "?"
	s.want(t, 0, event.Assigning, "")
	clear(s.owners)
	s.want(t, 5*time.Second, event.Owned, a)
	s.lookups = 0
	for range 30 {
		s.want(t, 5*time.Second, event.Owned, a)
	}
	if s.lookups != 2 {
		t.Errorf("%d lookups in 150s, want one a minute", s.lookups)
	}
	owned, err := source.Holdings{Cluster: s, Owners: s.views}.Track(c)(t.Context(), s.after(t, 0).Snapshot)
	if err != nil || !slices.Equal(owned, []string{heartbeat(c)}) {
		t.Errorf("the draining broker owns %v, %v", owned, err)
	}
}

func TestBrokerWithoutAListIsNotEmpty(t *testing.T) {
	for name, list := range map[string][]string{"silent": nil, "starting": {}} {
		s := newStored(t)
		s.want(t, 0, event.Owned, a)
		s.lists[a] = list
		s.want(t, 3*time.Minute, event.Owned, a)
		snap := s.after(t, 0).Snapshot
		if x := snap.Brokers[snap.BrokerIndex(a)]; x.Stale.Code != source.StaleUnlisted.ID || x.Load != nil {
			t.Errorf("%s: the broker is %+v, want it stale", name, x)
		}
		if owned, err := (source.Holdings{Cluster: s, Owners: s.views}).Track(a)(t.Context(), snap); err == nil {
			t.Errorf("%s: a drain takes it to own %v", name, owned)
		}
	}
}

func TestSplitBundleIsForgotten(t *testing.T) {
	s := newStored(t)
	s.want(t, 0, event.Owned, a)
	if err := s.Split(t.Context(), s.bundles[0], "", nil, false); err != nil {
		t.Fatal(err)
	}
	s.want(t, 5*time.Second, event.Free, "")
	owners := map[string]string{}
	for _, x := range s.after(t, 11*time.Minute).Snapshot.Bundles {
		if x.Namespace == ns {
			owners[x.Name] = x.Owner
		}
	}
	now, err := s.Bundles(t.Context(), ns)
	if got := slices.Sorted(maps.Keys(owners)); err != nil || !slices.Equal(got, now) || owners[now[0]] != a {
		t.Errorf("the snapshot has %v, the namespace %v, %v", owners, now, err)
	}
}

func TestOwnershipSyncerFreezes(t *testing.T) {
	s := newStored(t)
	for _, value := range []string{"None", "MetadataStoreToSystemTopicSyncer", "None"} {
		s.syncer = value
		frozen := s.after(t, time.Minute).Frozen
		if is := len(frozen) == 1 && frozen[0].Code == source.Syncing.ID; is != (value != "None") {
			t.Errorf("with %s: frozen %v", value, frozen)
		}
	}
}
