package leader_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
)

// sight is a Viewer that changes what another one sees.
type sight struct {
	cluster.Viewer
	change func(*balance.Snapshot) *balance.Snapshot
}

func (s sight) Look(ctx context.Context, now time.Time) (*cluster.Look, error) {
	l, err := s.Viewer.Look(ctx, now)
	if err == nil {
		l.Snapshot = s.change(l.Snapshot)
	}
	return l, err
}

// ownersOf answers ownership requests, which come concurrently and so take no simulated time.
type ownersOf struct {
	cluster.Cluster
	town *town
}

func (o ownersOf) OwnerOf(_ context.Context, bundle string, _ ...string) (string, error) {
	return o.town.owners[bundle], nil
}

// asked is a drainTown whose brokers are asked what they own, which is counted.
type asked struct {
	*town
	fails error // of the question what a broker owns
	owned int
}

func newAsked(seed uint64, change func(w *asked, snap *balance.Snapshot) *balance.Snapshot) *asked {
	w := &asked{town: drainTown(seed)}
	options := w.town.options
	w.town.options = func(s *leader.Service) {
		options(s)
		s.Engine.Reported = w.reported
		s.Owned = source.Holdings{Cluster: ownersOf{s.Cluster, w.town}, Owners: s.Viewer, Reported: w.reported}.Track
		if change != nil {
			s.Viewer = sight{s.Viewer, func(s *balance.Snapshot) *balance.Snapshot { return change(w, s) }}
		}
	}
	w.town.tells = func(*proc) error { w.owned++; return w.fails }
	return w
}

// waits are the codes for which a broker is not empty, in the order in which they came.
func (t *asked) waits(from time.Time) (codes []string) {
	for _, r := range t.since(from, engine.KindPlan) {
		for _, l := range r.LeftOut {
			if l.Broker == a && l.Why.Code != engine.DrainStands.ID && !slices.Contains(codes, l.Why.Code) {
				codes = append(codes, l.Why.Code)
			}
		}
	}
	return codes
}

const system = "pulsar/system/0x00000000_0xffffffff"

// A drain that stands asks no more than the cycles ask anyway, and the broker itself once in
// each; what arrives leaves soon all the same.
func TestAStandingDrainAsksLittle(t *testing.T) {
	w := newAsked(21, nil)
	w.weights[system], w.owners[system] = 1e6, a
	defer w.stop()
	w.start()
	w.run(5 * time.Second)
	begun := w.now
	if answer := w.order(t, engine.CommandDrain, drainOf(a)); !answer.Done {
		t.Fatal(answer.Text)
	}
	w.run(20 * time.Second)
	if w.on(a) != 1 || w.drained(a, begun).IsZero() {
		t.Fatalf("%d bundles are left, empty since %v", w.on(a), w.drained(a, begun))
	}
	w.owned = 0
	w.run(2 * time.Minute)
	if w.owned > 13 {
		t.Errorf("in 2 minutes the broker was asked %d times", w.owned)
	}
	w.owners[w.bundles()[5]] = a
	w.run(15 * time.Second)
	if w.on(a) != 1 {
		t.Errorf("%d bundles are left", w.on(a))
	}
}

// Of a broker that does not report, its statistics tell what may be on it, and that leaves. It is not empty before.
func TestADrainedBrokerThatDoesNotReport(t *testing.T) {
	w := newAsked(22, func(_ *asked, s *balance.Snapshot) *balance.Snapshot {
		owners := map[string]string{}
		for i := range s.Bundles {
			if s.Bundles[i].Owner == a {
				owners[s.Bundles[i].Name] = ""
			}
		}
		s = s.WithOwners(owners)
		at := s.BrokerIndex(a)
		s.Brokers[at].Load, s.Brokers[at].Stale = nil, source.StaleNotHeard.Because()
		return s
	})
	w.reported, w.fails = true, errors.New("connection refused")
	defer w.stop()
	w.start()
	w.run(5 * time.Second)
	begun := w.now
	if answer := w.order(t, engine.CommandDrain, drainOf(a)); !answer.Done {
		t.Fatal(answer.Text)
	}
	w.run(30 * time.Second)
	if !w.drained(a, begun).IsZero() || w.on(a) != 12 || !slices.Equal(w.waits(begun), []string{drain.NotTold.ID}) {
		t.Fatalf("while it does not answer: empty since %v, %d bundles are left, it waits for %v", w.drained(a, begun),
			w.on(a), w.waits(begun))
	}
	w.fails = nil
	w.run(40 * time.Second)
	if w.on(a) > 0 || w.drained(a, begun).IsZero() {
		t.Errorf("%d bundles are left, empty since %v", w.on(a), w.drained(a, begun))
	}
}

// Where ownership is not on a log, what has left a drained broker unseen is not moved: its owner is asked for first.
func TestADrainedBrokerWhoseReportIsOld(t *testing.T) {
	left := ""
	w := newAsked(25, func(_ *asked, s *balance.Snapshot) *balance.Snapshot {
		if left == "" {
			return s
		}
		return s.WithOwners(map[string]string{left: a})
	})
	w.reported = true
	defer w.stop()
	w.start()
	w.run(5 * time.Second)
	begun := w.now
	left = w.bundles()[3]
	w.owners[left] = b
	if answer := w.order(t, engine.CommandDrain, drainOf(a)); !answer.Done {
		t.Fatal(answer.Text)
	}
	w.run(30 * time.Second)
	if w.on(a) > 0 || w.drained(a, begun).IsZero() {
		t.Errorf("%d bundles are left, empty since %v", w.on(a), w.drained(a, begun))
	}
	for _, r := range w.since(begun, engine.KindIntent) {
		if r.Decision.Bundle == left {
			t.Errorf("%s was moved, and %s had it", left, b)
		}
	}
}

func TestEveryDrainSearchesForUnreportedBundles(t *testing.T) {
	w := newAsked(26, func(w *asked, s *balance.Snapshot) *balance.Snapshot {
		return s.WithOwners(map[string]string{w.bundles()[3]: ""})
	})
	w.reported = true
	defer w.stop()
	w.start()
	for round, undrain := range []bool{true, false, true} {
		w.run(time.Minute)
		w.owners[w.bundles()[3]] = a
		w.order(t, engine.CommandDrain, drainOf(a))
		if w.run(30 * time.Second); w.on(a) > 0 {
			t.Errorf("drain %d left %d bundles", round, w.on(a))
		}
		if undrain {
			w.order(t, engine.CommandUndrain, drainOf(a))
		}
	}
}

// What a broker says it owns although the ownership log does not is a doubt: it is not empty until both agree.
func TestADrainedBrokerThatSaysMore(t *testing.T) {
	hidden := true
	w := newAsked(23, func(w *asked, s *balance.Snapshot) *balance.Snapshot {
		if !hidden {
			return s
		}
		return s.WithOwners(map[string]string{w.bundles()[3]: ""})
	})
	defer w.stop()
	w.start()
	w.run(5 * time.Second)
	begun := w.now
	if answer := w.order(t, engine.CommandDrain, drainOf(a)); !answer.Done {
		t.Fatal(answer.Text)
	}
	w.run(30 * time.Second)
	if !w.drained(a, begun).IsZero() || w.on(a) != 1 || !slices.Contains(w.waits(begun), drain.StillOwned.ID) {
		t.Fatalf("empty since %v, %d bundles are left, it waits for %v", w.drained(a, begun), w.on(a), w.waits(begun))
	}
	hidden = false
	w.run(20 * time.Second)
	if w.on(a) > 0 || w.drained(a, begun).IsZero() {
		t.Errorf("%d bundles are left, empty since %v", w.on(a), w.drained(a, begun))
	}
}

// While policies cannot be read a broker is not empty; when they can be, its bundles leave.
func TestADrainWaitsForPolicies(t *testing.T) {
	unread := map[string]string{"": "503 Service Unavailable"}
	w := newAsked(24, func(_ *asked, s *balance.Snapshot) *balance.Snapshot {
		s.Policies = policy.New(nil, nil, nil, unread)
		return s
	})
	defer w.stop()
	w.start()
	w.run(5 * time.Second)
	begun := w.now
	if answer := w.order(t, engine.CommandDrain, drainOf(a)); !answer.Done {
		t.Fatal(answer.Text)
	}
	w.run(30 * time.Second)
	if !w.drained(a, begun).IsZero() || w.on(a) != 12 || !slices.Equal(w.waits(begun), []string{policy.Frozen.ID}) {
		t.Fatalf("empty since %v, %d bundles are left, it waits for %v", w.drained(a, begun), w.on(a), w.waits(begun))
	}
	unread = nil
	w.run(30 * time.Second)
	if w.on(a) > 0 || w.drained(a, begun).IsZero() {
		t.Errorf("%d bundles are left, empty since %v", w.on(a), w.drained(a, begun))
	}
}

func TestReportingBrokersAreNeverAskedForTheirBundles(t *testing.T) {
	w := drainTown(1)
	defer w.stop()
	w.reported = true // asking panics
	w.options = func(s *leader.Service) { s.Engine.Reported = true }
	w.start()
	w.run(time.Second)
	w.order(t, engine.CommandDrain, drainOf(a))
	if w.run(time.Minute); w.on(a) > 0 {
		t.Errorf("%d bundles are left", w.on(a))
	}
}
