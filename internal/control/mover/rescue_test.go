package mover_test

import (
	"context"
	"errors"
	"maps"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/control/mover"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// Bundles of pulsar/system, when it has 16.
const (
	lock     = "pulsar/system/0x20000000_0x30000000" // also that of the decision log
	commands = "pulsar/system/0xb0000000_0xc0000000"
	takeOver = "pulsar/system/0xe0000000_0xf0000000"
	other    = "pulsar/system/0x50000000_0x60000000"
)

// system is a cluster with only those bundles. It is safe for concurrent use.
type system struct {
	cluster.Cluster
	mu     sync.Mutex
	owners map[string]string
}

func (*system) BrokerIDs(context.Context) ([]string, error) { return []string{a, b, c}, nil }

func (*system) Bundles(context.Context, string) ([]string, error) {
	return []string{lock, other, commands, takeOver}, nil
}

func (s *system) Owner(_ context.Context, bundle string, _ ...string) (cluster.Ownership, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return cluster.Ownership{Bundle: bundle, Owner: s.owners[bundle], State: event.Owned}, nil
}

func (s *system) Unload(ctx context.Context, bundle, destination string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.owners[bundle] != cluster.SourceOf(ctx).Broker {
		return errors.New("it names another source")
	}
	s.owners[bundle] = destination
	return nil
}

func TestLeaderTopicsLeaveAFailingBroker(t *testing.T) {
	const fails, hangs, quick, slower = -1, time.Hour, 50 * time.Millisecond, 100 * time.Millisecond
	for name, tc := range map[string]struct {
		a, b, c time.Duration // of the health checks
		drained []string
		primary []string // of an isolation policy
		want    string
	}{
		"its check fails":                 {a: fails, b: quick, c: slower, want: b},
		"its check hangs":                 {a: hangs, b: slower, c: quick, want: c},
		"a peer hangs too":                {a: hangs, b: hangs, c: quick, want: c},
		"the quickest peer is drained":    {a: hangs, b: quick, c: slower, drained: []string{b}, want: c},
		"only a drained peer passes":      {a: hangs, b: quick, c: fails, drained: []string{b}, want: b},
		"a policy bars the quickest peer": {a: hangs, b: quick, c: slower, primary: []string{a, c}, want: c},
		"it is healthy":                   {a: slower, b: quick, c: quick, want: a},
		"it pauses for a moment":          {a: 2 * time.Second, b: quick, c: quick, want: a},
		"all are slow":                    {a: 8 * time.Second, b: 3 * time.Second, c: 4 * time.Second, want: a},
		"storage is down":                 {a: fails, b: fails, c: hangs, want: a},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &system{owners: map[string]string{lock: a, commands: a, other: a, takeOver: tc.want}}
				took := map[string]time.Duration{a: tc.a, b: tc.b, c: tc.c}
				m := mover.New(mover.Options{Cluster: s, Owners: s, Clock: cluster.SystemClock{}, Request: time.Minute,
					Verify: 10 * time.Second, Poll: time.Second, Healthy: func(ctx context.Context, broker string) error {
						if took[broker] == fails {
							return errors.New("no bookie")
						}
						return cluster.SystemClock{}.Sleep(ctx, took[broker])
					}})
				outcomes := m.Rescue(t.Context(), isolating(tc.primary), tc.drained)
				want := map[string]string{lock: tc.want, commands: tc.want, other: a, takeOver: tc.want}
				if !maps.Equal(s.owners, want) || (len(outcomes) == 2) != (tc.want != a) {
					t.Errorf("the owners are %v after %d moves, want %v", s.owners, len(outcomes), want)
				}
				for _, out := range outcomes {
					if !out.Moved() || !strings.Contains(out.Decision.Why.String(), "health check") {
						t.Errorf("%s: %s", out.Result, out.Decision.Why)
					}
				}
			})
		})
	}
}

func TestLeaderTopicsStayIfAnOutageBeginsDuringTheChecks(t *testing.T) {
	took := map[string]time.Duration{a: 300 * time.Millisecond, b: 50 * time.Millisecond, c: 50 * time.Millisecond}
	for _, length := range []time.Duration{5 * time.Second, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			s := &system{owners: map[string]string{lock: a, commands: a, other: a, takeOver: a}}
			outage := time.Now().Add(100 * time.Millisecond)
			m := mover.New(mover.Options{Cluster: s, Owners: s, Clock: cluster.SystemClock{}, Request: time.Minute,
				Verify: 10 * time.Second, Poll: time.Second, Healthy: func(ctx context.Context, broker string) error {
					if time.Now().Add(took[broker]).After(outage) {
						return cluster.SystemClock{}.Sleep(ctx, time.Until(outage.Add(length)))
					}
					return cluster.SystemClock{}.Sleep(ctx, took[broker])
				}})
			if outcomes := m.Rescue(t.Context(), nil, nil); len(outcomes) > 0 || s.owners[lock] != a {
				t.Errorf("in an outage of %v, the owners are %v after %d moves", length, s.owners, len(outcomes))
			}
		})
	}
}

// An outage ends just too late for the owner's check, and in time for the others'. Only an owner that fails afterwards
// too loses its topics.
func TestLeaderTopicsStayIfAnOutageEndsDuringTheChecks(t *testing.T) {
	for name, tc := range map[string]struct {
		length time.Duration // of the outage
		broken bool          // the owner
		want   string
	}{
		"its check was refused":       {length: 10 * time.Millisecond, want: a},
		"its check timed out":         {length: 9900 * time.Millisecond, want: a},
		"it fails afterwards too":     {length: 10 * time.Millisecond, broken: true, want: b},
		"it times out afterwards too": {length: 9900 * time.Millisecond, broken: true, want: b},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &system{owners: map[string]string{lock: a, commands: a, other: a, takeOver: a}}
				end := time.Now().Add(tc.length)
				healthy := func(ctx context.Context, broker string) error {
					switch fails := broker == a && (tc.broken || time.Now().Before(end)); {
					case broker == c, fails && tc.length > time.Second:
						return cluster.SystemClock{}.Sleep(ctx, time.Hour)
					case fails:
						return errors.New("no bookie")
					}
					return cluster.SystemClock{}.Sleep(ctx, max(time.Until(end), 50*time.Millisecond))
				}
				m := mover.New(mover.Options{Cluster: s, Owners: s, Clock: cluster.SystemClock{}, Request: time.Minute,
					Verify: 10 * time.Second, Poll: time.Second, Healthy: healthy})
				outcomes := m.Rescue(t.Context(), nil, nil)
				if s.owners[lock] != tc.want || (len(outcomes) == 0) != (tc.want == a) {
					t.Errorf("the owners are %v after %d moves, want %s", s.owners, len(outcomes), tc.want)
				}
			})
		})
	}
}

// The owner ignores the request to release the bundle, and only the third forced event, after 12s, is accepted.
func TestAHaltDoesNotAbandonARescueOnExtensible(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &writable{system: system{owners: map[string]string{lock: a, commands: b, takeOver: b}}, ignores: true,
			refuses: 2}
		ctx, halt := cluster.WithHalt(t.Context())
		defer halt(nil)
		time.AfterFunc(500*time.Millisecond, func() { halt(errors.New("balancing was paused")) })
		if outcomes := w.mover(b).Rescue(ctx, nil, nil); w.owners[lock] != b {
			t.Errorf("it wrote %v, and the outcomes are %+v", w.written, outcomes)
		}
	})
}

// stubborn is a system that gives every unloaded bundle back to its source.
type stubborn struct {
	system
	unloads int
}

func (s *stubborn) Unload(ctx context.Context, _, _ string) error {
	s.mu.Lock()
	s.unloads++
	s.mu.Unlock()
	return cluster.SystemClock{}.Sleep(ctx, time.Second)
}

func (*stubborn) Lookup(context.Context, string, string) (string, error) { return a, nil }

func TestAHaltEndsTheRetriesOfARescueOnModular(t *testing.T) {
	for _, halts := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := &stubborn{system: system{owners: map[string]string{lock: a, commands: b, takeOver: b}}}
			m := mover.New(mover.Options{Cluster: s, Owners: s, Clock: cluster.SystemClock{}, Request: time.Minute,
				Verify: 10 * time.Second, Poll: time.Second, Reported: true, Attempts: 3, Healthy: passing(b)})
			ctx, halt := cluster.WithHalt(t.Context())
			defer halt(nil)
			if halts {
				time.AfterFunc(500*time.Millisecond, func() { halt(errors.New("balancing was paused")) })
			}
			if m.Rescue(ctx, nil, nil); s.unloads == 0 || (s.unloads == 1) != halts {
				t.Errorf("halted: %v; it sent %d unloads", halts, s.unloads)
			}
		})
	}
}

// lostHost is a system whose broker a answers nothing, until Pulsar gives its bundles to b after 32s.
type lostHost struct {
	system
	expiry time.Time
}

func (s *lostHost) BrokerIDs(ctx context.Context) ([]string, error) {
	if time.Now().After(s.expiry) {
		return []string{b, c}, nil
	}
	return s.system.BrokerIDs(ctx)
}

func (s *lostHost) Unload(ctx context.Context, bundle, _ string) error {
	<-ctx.Done()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.owners[bundle] = b
	return ctx.Err()
}

func TestARescueTakesNoCreditForPulsarsReassignment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &lostHost{system{owners: map[string]string{lock: a, commands: b, takeOver: b}}, time.Now().Add(32 * time.Second)}
		m := mover.New(mover.Options{Cluster: s, Owners: s, Clock: cluster.SystemClock{}, Request: time.Minute,
			Verify: 10 * time.Second, Poll: time.Second, Healthy: func(_ context.Context, broker string) error {
				if broker == a {
					return errors.New("no answer")
				}
				return nil
			}})
		outcomes := m.Rescue(t.Context(), nil, nil)
		if len(outcomes) != 1 || outcomes[0].Moved() || outcomes[0].Owner != b ||
			!strings.Contains(outcomes[0].Why, "Pulsar reassigned") {
			t.Errorf("the outcomes are %+v", outcomes)
		}
	})
}

// isolating returns policies that allow pulsar/system only on some brokers, or nil if there are none.
func isolating(primary []string) *policy.View {
	if primary == nil {
		return nil
	}
	var hosts []string
	for _, id := range primary {
		host, _, _ := strings.Cut(id, ":")
		hosts = append(hosts, host)
	}
	var brokers []policy.Broker
	for _, id := range []string{a, b, c} {
		brokers = append(brokers, policy.Broker{ID: id, PersistentTopics: true})
	}
	return policy.New([]policy.Isolation{{Name: "system", Namespaces: []string{event.SystemNamespace}, Primary: hosts}},
		nil, nil, nil).Over(brokers)
}
