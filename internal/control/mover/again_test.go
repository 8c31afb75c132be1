package mover_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/mover"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/outcome"
	"github.com/ballast-lb/ballast/topics/event"
)

// wayward is a cluster that puts each unloaded bundle where a script says, "" = nowhere for ever.
type wayward struct {
	cluster.Cluster
	owner   string
	script  []string
	asked   []string // destinations of the requests
	fail    error
	leaving string // a broker that is gone after the first request
	lookups int
	// how many requests to move bundles had been sent each time that a broker was told to prepare
	prepared []int
}

func (w *wayward) BrokerIDs(context.Context) ([]string, error) {
	return slices.DeleteFunc([]string{a, b, c}, func(id string) bool { return len(w.asked) > 0 && id == w.leaving }), nil
}

func (w *wayward) Lookup(_ context.Context, topic, _ string) (string, error) {
	if !strings.HasPrefix(topic, "persistent://") {
		return "", fmt.Errorf("%q is no topic", topic)
	}
	w.lookups++
	return "", errors.New("it has no owner")
}

func (w *wayward) Prepare(context.Context, string, string) error {
	w.prepared = append(w.prepared, len(w.asked))
	return nil
}

func (w *wayward) LiveTopics(context.Context, string, time.Duration) ([]cluster.TopicClients, error) {
	return nil, nil
}

func (w *wayward) Unload(ctx context.Context, _, destination string) error {
	if source := cluster.SourceOf(ctx).Broker; source != w.owner {
		return fmt.Errorf("%s no longer owns the bundle", source)
	}
	next := w.script[min(len(w.asked), len(w.script)-1)]
	w.asked = append(w.asked, destination)
	w.owner = next
	return w.fail
}

func (w *wayward) Owner(_ context.Context, bundle string, _ ...string) (cluster.Ownership, error) {
	if w.owner == "" {
		return cluster.Ownership{Bundle: bundle, State: event.Free}, nil
	}
	return cluster.Ownership{Bundle: bundle, Owner: w.owner, State: event.Owned}, nil
}

type testClock struct{ now time.Time }

func (c *testClock) Now() time.Time { return c.now }

func (c *testClock) Sleep(ctx context.Context, d time.Duration) error {
	c.now = c.now.Add(d)
	return ctx.Err()
}

// A move without the Extensible load manager: how often it is asked for, and what is said of it.
func TestItAsksAgain(t *testing.T) {
	for _, tc := range []struct {
		name        string
		destination string
		script      []string
		leaving     string
		result      engine.Result
		owner       string
		asked       string
	}{
		{"it goes where it should", c, []string{c}, "", engine.Done, c, c},
		{"a client is faster once", c, []string{b, c}, "", engine.Done, c, c + " " + c},
		{"it comes back once", c, []string{a, c}, "", engine.Done, c, c + " " + c},
		{"never", c, []string{b, a, b}, "", engine.Elsewhere, b, c + " " + c + " " + c},
		{"it always comes back", c, []string{a}, "", engine.Failed, a, c + " " + c + " " + c},
		{"the destination has left", c, []string{b}, c, engine.Elsewhere, b, c},
		{"the source has left", c, []string{b}, a, engine.Elsewhere, b, c},
		{"nobody asks for it", c, []string{""}, "", engine.Done, "", c},
		{"no destination", "", []string{b}, "", engine.Done, b, "-"},
		{"no destination, and it came back", "", []string{a, b}, "", engine.Done, b, "- -"},
		{"no destination, and it always comes back", "", []string{a}, "", engine.Failed, a, "- - -"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w := &wayward{owner: a, script: tc.script, leaving: tc.leaving}
			clock := &testClock{now: time.Unix(0, 0)}
			x := mover.New(mover.Options{Cluster: w, Owners: w, Clock: clock, Reported: true, Attempts: 3,
				Request: time.Minute, Verify: 10 * time.Second, Poll: time.Second})
			out := x.Run(t.Context(), plan.Decision{Action: plan.Transfer, Bundle: ns + "/0x00000000_0x40000000", Source: a,
				Destination: tc.destination})
			if rested, want := clock.now.Sub(time.Unix(0, 0)), time.Duration(len(w.asked)-1)*3*time.Second; rested < want {
				t.Errorf("asked %d times within %v: clients come back meanwhile, want %v at least", len(w.asked), rested, want)
			}
			var asked []string
			for _, d := range w.asked {
				if d == "" {
					d = "-"
				}
				asked = append(asked, d)
			}
			if out.Result != tc.result || out.Owner != tc.owner || strings.Join(asked, " ") != tc.asked ||
				out.Attempts != len(asked) {
				t.Errorf("%s, owner %q, %d attempts, asked %v: %s", out.Result, out.Owner, out.Attempts, asked, out.Why)
			}
			if w.lookups == 0 {
				t.Error("no topic of the idle bundle was looked up: nobody may ever ask for it")
			}
		})
	}
}

// What changed since the plan is not unloaded.
func TestItLooksFirst(t *testing.T) {
	w := &wayward{owner: b, script: []string{c}}
	x := mover.New(mover.Options{Cluster: w, Owners: w, Clock: &testClock{}, Reported: true, Attempts: 3,
		Verify: time.Second, Poll: time.Second})
	if out := x.Run(t.Context(), transfer(ns+"/0x00000000_0x40000000", a, c)); out.Result != engine.Skipped ||
		len(w.asked) > 0 {
		t.Errorf("%+v, asked %v", out, w.asked)
	}
}

// reassigning is a cluster that gives the bundle to b while its move is being prepared.
type reassigning struct {
	*wayward
	clock *testClock
}

func (r reassigning) Prepare(context.Context, string, string) error {
	r.owner, r.clock.now = b, r.clock.now.Add(20*time.Second)
	return nil
}

func TestItLooksAgainAfterALongPreparation(t *testing.T) {
	w := reassigning{&wayward{owner: a, script: []string{c}}, &testClock{}}
	x := mover.New(mover.Options{Cluster: w, Owners: w, Clock: w.clock, Reported: true, Attempts: 3,
		Verify: time.Second, Poll: time.Second})
	if out := x.Run(t.Context(), transfer(ns+"/0x00000000_0x40000000", a, c)); out.Result != engine.Skipped ||
		w.owner != b {
		t.Errorf("%+v, and %s owns it", out, w.owner)
	}
}

// stopped is a cluster during whose first unload the process is told to stop.
type stopped struct {
	*wayward
	stop context.CancelFunc
}

func (s stopped) Unload(ctx context.Context, bundle, to string) error {
	s.stop()
	return errors.Join(ctx.Err(), s.wayward.Unload(ctx, bundle, to))
}

// Told to stop, it sees a request through and asks for nothing again.
func TestItIsStopped(t *testing.T) {
	for _, tc := range []struct {
		to   string
		want engine.Result
	}{{c, engine.Done}, {b, engine.Elsewhere}, {a, engine.Failed}} {
		ctx, stop := context.WithCancel(t.Context())
		w := stopped{&wayward{owner: a, script: []string{tc.to}}, stop}
		x := mover.New(mover.Options{Cluster: w, Owners: w, Clock: &testClock{now: time.Unix(0, 0)},
			Reported: true, Attempts: 3, Request: time.Minute, Verify: time.Minute, Poll: time.Second})
		d := transfer(ns+"/0x00000000_0x40000000", a, c)
		if out := x.Run(ctx, d); out.Result != tc.want || out.Attempts != 1 || len(w.asked) != 1 ||
			strings.Contains(out.Why, "canceled") {
			t.Errorf("it went to %s: %+v, asked %v, want %s", tc.to, out, w.asked, tc.want)
		}
		if out := x.Run(ctx, d); out.Result != engine.Skipped || out.Why != engine.NotBegun {
			t.Errorf("after the stop: %+v", out)
		}
	}
}

// greedy is a cluster in which the first to look a free bundle up gets it.
type greedy struct {
	*wayward
	takers chan string
}

func (g greedy) Lookup(_ context.Context, _, taker string) (string, error) {
	select {
	case g.takers <- taker:
	default:
	}
	return "", errors.New("it is being unloaded")
}

func (g greedy) Unload(ctx context.Context, bundle, to string) error {
	select {
	case taker := <-g.takers:
		g.script = []string{taker}
	case <-ctx.Done():
	}
	return g.wayward.Unload(ctx, bundle, to)
}

// The destination asks for the bundle while it is still being unloaded.
func TestTheDestinationIsFirst(t *testing.T) {
	w := greedy{&wayward{owner: a, script: []string{b}}, make(chan string)}
	x := mover.New(mover.Options{Cluster: w, Owners: w, Clock: cluster.SystemClock{}, Reported: true, Attempts: 1,
		Request: 10 * time.Second, Verify: 10 * time.Second, Poll: time.Millisecond})
	if out := x.Run(t.Context(), transfer(ns+"/0x00000000_0x40000000", a, c)); out.Result != engine.Done ||
		out.Owner != c {
		t.Errorf("%+v", out)
	}
}

// A destination learns of a namespace before its first bundle moves there, and again when it may have started anew.
func TestTheDestinationIsPreparedFirst(t *testing.T) {
	w := &wayward{owner: a, script: []string{c}}
	clock := &testClock{now: time.Unix(0, 0)}
	x := mover.New(mover.Options{Cluster: w, Owners: w, Clock: clock, Request: time.Minute, Verify: time.Minute,
		Poll: time.Second})
	for _, after := range []time.Duration{0, 9 * time.Second, 9 * time.Second, 11 * time.Second} {
		clock.now, w.owner = clock.now.Add(after), a
		if out := x.Run(t.Context(), transfer(ns+"/0x00000000_0x40000000", a, c)); out.Result != engine.Done {
			t.Fatalf("%+v", out)
		}
	}
	if want := []int{0, 3}; !slices.Equal(w.prepared, want) {
		t.Errorf("prepared after %v requests to move bundles, want %v", w.prepared, want)
	}
}

// starved is a cluster whose source releases a bundle long after its unload has timed out.
type starved struct {
	wayward
	clock    *testClock
	released time.Time
}

func (s *starved) Lookup(_ context.Context, _, broker string) (string, error) {
	if len(s.asked) > 0 && s.clock.Now().After(s.released) {
		s.owner = broker
	}
	return "http://" + s.owner, nil
}

func TestAnEvacuationClaimsABundleThatIsReleasedLate(t *testing.T) {
	clock := &testClock{}
	s := &starved{wayward: wayward{owner: a, script: []string{a}, fail: context.DeadlineExceeded}, clock: clock,
		released: clock.Now().Add(time.Minute)}
	m := mover.New(mover.Options{Cluster: s, Owners: s, Clock: clock, Reported: true, Attempts: 3, Request: time.Minute,
		Verify: 30 * time.Second, Poll: time.Second})
	d := transfer(ns+"/0x00000000_0xffffffff", a, c)
	d.Why = outcome.Evacuates.Because(plan.S("source", a), plan.S("why", "it is stalled"))
	if out := m.Run(t.Context(), d); out.Result != engine.Done || out.Owner != c || len(s.asked) != 1 {
		t.Errorf("after %d unloads: %+v", len(s.asked), out)
	}
}

func TestAnEvacuatedBundleStaysOnAnyHealthyBroker(t *testing.T) {
	for unhealthy, want := range map[string]string{a: b, b: c} {
		w := &wayward{owner: a, script: []string{b, c}}
		x := mover.New(mover.Options{Cluster: w, Owners: w, Clock: &testClock{}, Reported: true, Attempts: 3,
			Request: time.Minute, Verify: time.Second, Poll: time.Second,
			Healthy: func(_ context.Context, id string) error {
				if id == unhealthy {
					return errors.New("it has no bookie")
				}
				return nil
			}})
		d := transfer(ns+"/0x00000000_0x40000000", a, c)
		d.Why = outcome.Evacuates.Because()
		if out := x.Run(t.Context(), d); out.Owner != want {
			t.Errorf("with %s unhealthy: %+v, want it on %s", unhealthy, out, want)
		}
	}
}
