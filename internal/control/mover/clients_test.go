package mover_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/mover"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/outcome"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	whole        = ns + "/0x00000000_0xffffffff"
	lower, upper = ns + "/0x00000000_0x80000000", ns + "/0x80000000_0xffffffff"
)

var orders, refunds = mover.TopicIn("persistent", lower), mover.TopicIn("persistent", upper)

// busy is a cluster with clients, whose bundles start on broker a. It runs in a synctest bubble.
type busy struct {
	cluster.Cluster
	listed []cluster.TopicClients // in a's statistics
	broken []string               // brokers that serve nothing
	// consumers is how many of a topic's three are connected, some time after its unload; nil = all
	consumers func(topic string, since time.Duration) int

	mu       sync.Mutex
	owners   map[string]string
	unloaded map[string]time.Time // by bundle
	asked    []string             // topics
}

func withClients(topic, bundle string, consumers int) cluster.TopicClients {
	return cluster.TopicClients{Topic: topic, Bundle: bundle, Producers: 1, Consumers: map[string]int{"audit": consumers}}
}

func newBusy() *busy {
	return &busy{owners: map[string]string{lower: a, upper: a}, unloaded: map[string]time.Time{},
		listed: []cluster.TopicClients{withClients(orders, lower, 3), withClients(refunds, upper, 3)}}
}

func (w *busy) mover() *mover.Mover {
	return mover.New(mover.Options{Cluster: w, Owners: w, Clock: cluster.SystemClock{}, Request: time.Minute,
		Verify: 30 * time.Second, Poll: 50 * time.Millisecond})
}

func (w *busy) BrokerIDs(context.Context) ([]string, error)   { return []string{a, b, c}, nil }
func (w *busy) Prepare(context.Context, string, string) error { return nil }

func (w *busy) LiveTopics(ctx context.Context, broker string, _ time.Duration) ([]cluster.TopicClients, error) {
	if broker != a {
		return nil, nil
	}
	return w.listed, ctx.Err()
}

func (w *busy) Unload(_ context.Context, bundle, to string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.owners[bundle], w.unloaded[bundle] = to, time.Now()
	return nil
}

func (w *busy) Owner(_ context.Context, bundle string, _ ...string) (cluster.Ownership, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return cluster.Ownership{Bundle: bundle, Owner: w.owners[bundle], State: event.Owned}, nil
}

func (w *busy) Clients(_ context.Context, broker, topic string) (*cluster.TopicClients, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.asked = append(w.asked, topic)
	bundle := lower
	if event.TopicHash(topic) >= 1<<31 {
		bundle = upper
	}
	at, moved := w.unloaded[bundle]
	if moved && slices.Contains(w.broken, broker) {
		return nil, errors.New("failed to load the topic")
	}
	clients := withClients(topic, "", 3)
	if w.consumers != nil {
		clients.Consumers["audit"] = w.consumers(topic, map[bool]time.Duration{true: time.Since(at), false: -1}[moved])
	}
	return &clients, nil
}

// away has two of three consumers reconnect only after a time.
func away(d time.Duration) func(string, time.Duration) int {
	return func(_ string, since time.Duration) int {
		if since >= 0 && since < d {
			return 1
		}
		return 3
	}
}

func bubble(t *testing.T, name string, f func(*testing.T, *busy)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { f(t, newBusy()) }) })
}

func TestAMoveWaitsForItsClients(t *testing.T) {
	bubble(t, "at once", func(t *testing.T, w *busy) {
		if out := w.mover().Run(t.Context(), transfer(lower, a, b)); out.Result != engine.Done || out.Millis != 0 ||
			!slices.Equal(w.asked, []string{orders, orders}) {
			t.Errorf("%+v after counting %v", out, w.asked)
		}
	})
	bubble(t, "late", func(t *testing.T, w *busy) {
		w.consumers = away(2 * time.Second)
		if out := w.mover().Run(t.Context(), transfer(lower, a, b)); out.Millis < 2000 || out.Why != "" {
			t.Errorf("%+v", out)
		}
	})
	bubble(t, "stranded", func(t *testing.T, w *busy) {
		w.consumers = away(time.Minute)
		m := w.mover()
		out := m.Run(t.Context(), transfer(lower, a, b))
		want := []engine.Absent{{Topic: orders, Subscription: "audit", Before: 3, Now: 1}}
		if !cmp.Equal(out.Absent, want) || !strings.Contains(out.Why, `2 of 3 consumers of subscription "audit" on `+orders) {
			t.Errorf("%+v", out)
		}
		if still := m.Recount(t.Context(), want); !cmp.Equal(still, want) {
			t.Errorf("still absent: %v", still)
		}
		time.Sleep(time.Minute)
		if still := m.Recount(t.Context(), want); still != nil {
			t.Errorf("absent after they reconnected: %v", still)
		}
	})
	bubble(t, "short-lived clients are not expected", func(t *testing.T, w *busy) {
		w.listed[0], w.consumers = withClients(orders, lower, 1), away(time.Hour)
		if out := w.mover().Run(t.Context(), transfer(lower, a, b)); out.Absent != nil {
			t.Errorf("%+v", out)
		}
	})
	bubble(t, "after a split", func(t *testing.T, w *busy) {
		w.listed[0].Bundle, w.listed[1].Bundle = whole, whole
		if w.mover().Run(t.Context(), transfer(upper, a, b)); !slices.Equal(w.asked, []string{refunds, refunds}) {
			t.Errorf("counted %v", w.asked)
		}
	})
	bubble(t, "before the new owner's statistics list the bundle", func(t *testing.T, w *busy) {
		m := w.mover()
		m.Run(t.Context(), transfer(lower, a, b))
		first := w.unloaded[lower]
		if m.Run(t.Context(), transfer(lower, b, c)); len(w.asked) != 4 || w.unloaded[lower].Sub(first) < 3*time.Second {
			t.Errorf("counted %v, unloaded again after %v", w.asked, w.unloaded[lower].Sub(first))
		}
	})
	bubble(t, "after a stopped move", func(t *testing.T, w *busy) {
		ctx, stop := context.WithCancel(t.Context())
		stop()
		m := w.mover()
		m.Run(ctx, transfer(lower, a, b))
		if m.Run(t.Context(), transfer(lower, a, b)); len(w.asked) != 2 {
			t.Errorf("counted %v", w.asked)
		}
	})
	bubble(t, "requests are bounded", func(t *testing.T, w *busy) {
		w.consumers = away(time.Hour)
		w.listed = []cluster.TopicClients{withClients("persistent://"+ns+"/__change_events", lower, 9)}
		for i := range 5000 {
			w.listed = append(w.listed, withClients(fmt.Sprint("persistent://", ns, "/t", i), lower, 3))
		}
		w.unloaded[upper] = time.Now()
		if w.mover().Run(t.Context(), transfer(lower, a, b)); len(w.asked) > 64*12 ||
			slices.Contains(w.asked, w.listed[0].Topic) {
			t.Errorf("%d requests, first for %s", len(w.asked), w.asked[0])
		}
	})
}

func TestAnUnservedBundleHasFailedToMove(t *testing.T) {
	bubble(t, "it returns", func(t *testing.T, w *busy) {
		w.broken = []string{b}
		out := w.mover().Run(t.Context(), transfer(lower, a, b))
		if out.Result != engine.Failed || out.Faulty != b || out.Unserved || out.Owner != a || w.owners[lower] != a ||
			out.Absent != nil {
			t.Errorf("%+v, owned by %s", out, w.owners[lower])
		}
	})
	bubble(t, "no broker serves it", func(t *testing.T, w *busy) {
		w.broken = []string{a, b}
		out := w.mover().Run(t.Context(), transfer(lower, a, b))
		if out.Result != engine.Failed || out.Faulty != "" || !out.Unserved || engine.CountAbsent(out.Absent) != 4 {
			t.Errorf("%+v", out)
		}
	})
	bubble(t, "an earlier leader moved it", func(t *testing.T, w *busy) {
		w.broken, w.owners[lower], w.unloaded[lower] = []string{b}, b, time.Now()
		out := w.mover().Follow(t.Context(), transfer(lower, a, b), time.Now(), time.Now())
		if out.Result != engine.Failed || out.Faulty != b || !out.Inherited || w.owners[lower] != a {
			t.Errorf("%+v, owned by %s", out, w.owners[lower])
		}
	})
}

func TestASourceSettlesBeforeItsNextUnload(t *testing.T) {
	for delay, simultaneous := range map[time.Duration]bool{0: true, 200 * time.Millisecond: false} {
		bubble(t, fmt.Sprint("second move after ", delay), func(t *testing.T, w *busy) {
			w.consumers = away(time.Second)
			m := w.mover()
			var first sync.WaitGroup
			first.Go(func() { m.Run(t.Context(), transfer(lower, a, b)) })
			time.Sleep(delay)
			m.Run(t.Context(), transfer(upper, a, c))
			first.Wait()
			if apart := w.unloaded[upper].Sub(w.unloaded[lower]); simultaneous != (apart == 0) ||
				!simultaneous && apart < time.Second {
				t.Errorf("the unloads were %v apart", apart)
			}
		})
	}
	bubble(t, "an evacuation does not wait", func(t *testing.T, w *busy) {
		w.consumers = away(time.Second)
		m, d := w.mover(), transfer(upper, a, c)
		var first sync.WaitGroup
		first.Go(func() { m.Run(t.Context(), transfer(lower, a, b)) })
		time.Sleep(200 * time.Millisecond)
		d.Why = outcome.Evacuates.Because()
		m.Run(t.Context(), d)
		first.Wait()
		if apart := w.unloaded[upper].Sub(w.unloaded[lower]); apart != 200*time.Millisecond {
			t.Errorf("the unloads were %v apart", apart)
		}
	})
	bubble(t, "consumers of another bundle lost their connection", func(t *testing.T, w *busy) {
		w.consumers = func(topic string, _ time.Duration) int {
			if topic == refunds && time.Since(w.unloaded[lower]) < 700*time.Millisecond {
				return 0
			}
			return 3
		}
		m := w.mover()
		m.Run(t.Context(), transfer(lower, a, b))
		m.Run(t.Context(), transfer(upper, a, b))
		if apart := w.unloaded[upper].Sub(w.unloaded[lower]); apart < 700*time.Millisecond || apart > time.Second {
			t.Errorf("the unloads were %v apart", apart)
		}
	})
}

// hinting is a Modular cluster without automatic topic creation, whose leader stores destinations.
type hinting struct {
	*wayward
	hint string
}

type notFound struct{ error }

func (notFound) NotFound() bool { return true }

func (h *hinting) Leader(context.Context) (string, error) { return b, nil }

func (h *hinting) Unload(_ context.Context, _, to string) error {
	h.owner, h.hint = "", to
	return nil
}

func (h *hinting) UseHint(_ context.Context, _, topic string) (bool, string, error) {
	if strings.HasPrefix(topic, "persistent://") {
		return false, "", notFound{errors.New("topic not found")}
	}
	h.hint = ""
	return h.owner == "", "http://" + h.owner, nil
}

func (h *hinting) Lookup(_ context.Context, topic, taker string) (string, error) {
	if strings.HasPrefix(topic, "persistent://") {
		return "", notFound{errors.New("topic not found")}
	}
	h.owner = taker
	return "http://" + taker, nil
}

func TestAnIdleBundleIsTakenAndLeavesNoHint(t *testing.T) {
	for _, modular := range []bool{true, false} {
		w := &hinting{wayward: &wayward{owner: a}}
		o := mover.Options{Cluster: w, Owners: w, Clock: &testClock{now: time.Unix(0, 0)}, Reported: true,
			Request: time.Minute, Verify: time.Minute, Poll: time.Second}
		if modular {
			o.Hints = w
		}
		out := mover.New(o).Run(t.Context(), transfer(lower, a, c))
		if out.Result != engine.Done || out.Owner != c || out.Millis != 0 || modular && w.hint != "" {
			t.Errorf("modular %t: %+v, hint %q", modular, out, w.hint)
		}
	}
}

func TestAReleasedIdleBundleIsNotSlow(t *testing.T) {
	w := &wayward{owner: a, script: []string{""}}
	m := mover.New(mover.Options{Cluster: w, Owners: w, Clock: &testClock{now: time.Unix(0, 0)}, Reported: true,
		Request: time.Minute, Verify: time.Minute, Poll: time.Second})
	d := transfer(lower, a, c)
	d.PulsarReason, d.Why.Code = plan.Admin, "DRAIN"
	if out := m.Run(t.Context(), d); out.Result != engine.Done || out.Millis > 3000 {
		t.Errorf("%+v", out)
	}
}
