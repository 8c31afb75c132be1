package mover_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/mover"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// loading is a cluster whose brokers take time to load the topics of the lower bundle.
type loading struct {
	*busy
	takes     map[string]time.Duration // by broker
	only      string                   // the topic that is slow; "" = all
	timeout   time.Duration            // topicLoadTimeoutSeconds
	unhealthy []string
	listing   time.Duration // how long a broker takes to list its topics
	outage    [2]time.Time  // from and until when every health check hangs
	checking  time.Duration // how long a health check takes after that
}

func (w *loading) LiveTopics(ctx context.Context, broker string, _ time.Duration) ([]cluster.TopicClients, error) {
	if err := (cluster.SystemClock{}).Sleep(ctx, w.listing); err != nil {
		return nil, err
	}
	return w.busy.LiveTopics(ctx, broker, 0)
}

func everywhere(d time.Duration) map[string]time.Duration {
	return map[string]time.Duration{a: d, b: d, c: d}
}

// Clients holds a request until the topic is loaded. After its timeout, a broker fails requests at once until then.
func (w *loading) Clients(ctx context.Context, broker, topic string) (*cluster.TopicClients, error) {
	w.mu.Lock()
	at, moved := w.unloaded[lower]
	w.mu.Unlock()
	if takes := w.takes[broker]; moved && time.Since(at) < takes && (w.only == "" || topic == w.only) {
		if err := (cluster.SystemClock{}).Sleep(ctx, min(takes, w.timeout)-time.Since(at)); err != nil {
			return nil, err
		}
		if takes > w.timeout {
			return nil, errors.New("server error (HTTP 500): Failed to load topic within timeout")
		}
	}
	return w.busy.Clients(ctx, broker, topic)
}

func (w *loading) mover() *mover.Mover {
	if w.timeout == 0 {
		w.timeout = time.Minute
	}
	return mover.New(mover.Options{Cluster: w, Owners: w, Clock: cluster.SystemClock{}, Request: time.Minute,
		Verify: 30 * time.Second, Poll: 50 * time.Millisecond, LoadTimeout: w.timeout,
		Healthy: func(ctx context.Context, broker string) error {
			if slices.Contains(w.unhealthy, broker) {
				return errors.New("not enough bookies")
			}
			if time.Now().Before(w.outage[0]) {
				return cluster.SystemClock{}.Sleep(ctx, 50*time.Millisecond)
			}
			return cluster.SystemClock{}.Sleep(ctx, max(0, time.Until(w.outage[1]))+w.checking)
		}})
}

// loaded returns a broker's load time in ms, or -1 if the outcome has none.
func loaded(out engine.Outcome, broker string) int64 {
	if i := slices.IndexFunc(out.Loads, func(l engine.Load) bool { return l.Broker == broker }); i >= 0 {
		return out.Loads[i].Millis
	}
	return -1
}

func TestSlowLoadIsMovedOnce(t *testing.T) {
	for _, tc := range []struct {
		takes, timeout time.Duration
		unhealthy      []string
	}{
		{takes: 20 * time.Second},
		{takes: 45 * time.Second},
		{takes: 58 * time.Second},
		{takes: 100 * time.Second},
		{takes: 280 * time.Second, timeout: 5 * time.Minute},
		{takes: 45 * time.Second, unhealthy: []string{a, b, c}},
	} {
		bubble(t, fmt.Sprint(tc.takes, tc.timeout, tc.unhealthy), func(t *testing.T, base *busy) {
			w := &loading{busy: base, takes: everywhere(tc.takes), timeout: tc.timeout, unhealthy: tc.unhealthy}
			out, want := w.mover().Run(t.Context(), transfer(lower, a, b)), tc.takes.Milliseconds()
			if out.Result != engine.Done || out.Attempts != 1 || out.Why != "" || loaded(out, b) != out.UnservedMillis ||
				out.UnservedMillis < want || out.UnservedMillis > want+1000 {
				t.Errorf("%+v", out)
			}
		})
	}
	bubble(t, "a source that answers slowly", func(t *testing.T, base *busy) {
		w := &loading{busy: base, takes: everywhere(45 * time.Second), listing: 12 * time.Second}
		if out := w.mover().Run(t.Context(), transfer(lower, a, b)); out.Result != engine.Done || loaded(out, b) != 45_000 {
			t.Errorf("%+v", out)
		}
	})
	bubble(t, "one topic of many", func(t *testing.T, base *busy) {
		w := &loading{busy: base, takes: everywhere(45 * time.Second), only: "persistent://" + ns + "/t9"}
		for i := range 20 {
			w.listed = append(w.listed, withClients(fmt.Sprint("persistent://", ns, "/t", i), lower, 3))
		}
		if out := w.mover().Run(t.Context(), transfer(lower, a, b)); out.Result != engine.Done || out.Absent != nil ||
			loaded(out, b) != 45_000 {
			t.Errorf("%+v", out)
		}
	})
}

// The first health check is due after 30s. No broker is to blame if an outage begins or ends between two checks.
func TestALoadOutlastsAnOutage(t *testing.T) {
	for _, from := range []time.Duration{0, 30020 * time.Millisecond} {
		for until := 31 * time.Second; until < 100*time.Second; until += 5 * time.Second {
			bubble(t, fmt.Sprint(from, " to ", until), func(t *testing.T, base *busy) {
				w := &loading{busy: base, takes: everywhere(until + time.Second),
					outage: [2]time.Time{time.Now().Add(from), time.Now().Add(until)}}
				if out := w.mover().Run(t.Context(), transfer(lower, a, b)); out.Result != engine.Done || out.Owner != b {
					t.Errorf("%s on %s: %s", out.Result, out.Owner, out.Why)
				}
			})
		}
	}
}

// After an outage, every broker can be slow to pass its health check.
func TestALoadOutlastsSlowChecksAfterAnOutage(t *testing.T) {
	for _, checking := range []time.Duration{time.Second, 2500 * time.Millisecond, 8 * time.Second} {
		for until := 31 * time.Second; until < 70*time.Second; until += 2 * time.Second {
			bubble(t, fmt.Sprint(checking, " after ", until), func(t *testing.T, base *busy) {
				w := &loading{busy: base, takes: everywhere(until + 20*time.Second), checking: checking,
					outage: [2]time.Time{time.Now(), time.Now().Add(until)}}
				if out := w.mover().Run(t.Context(), transfer(lower, a, b)); out.Result != engine.Done || out.Owner != b {
					t.Errorf("%s on %s: %s", out.Result, out.Owner, out.Why)
				}
			})
		}
	}
}

func TestLoadThatDoesNotEnd(t *testing.T) {
	stuck := map[string]time.Duration{b: time.Hour}
	bubble(t, "an unhealthy destination gets no extra time", func(t *testing.T, base *busy) {
		w := &loading{busy: base, takes: stuck, unhealthy: []string{b}}
		if out := w.mover().Run(t.Context(), transfer(lower, a, b)); out.Faulty != b || out.Owner != a || out.Unserved ||
			out.UnservedMillis != 30_000 || loaded(out, b) != -1 {
			t.Errorf("%+v", out)
		}
	})
	bubble(t, "a healthy one gets two of Pulsar's attempts", func(t *testing.T, base *busy) {
		w := &loading{busy: base, takes: stuck}
		if out := w.mover().Run(t.Context(), transfer(lower, a, b)); out.Faulty != b || out.Owner != a || out.Unserved ||
			out.UnservedMillis/1000 != 130 || loaded(out, a) != 0 {
			t.Errorf("%+v", out)
		}
	})
	bubble(t, "a bundle that is slow on two brokers is awaited next time", func(t *testing.T, base *busy) {
		w := &loading{busy: base, takes: everywhere(200 * time.Second)}
		out := w.mover().Run(t.Context(), transfer(lower, a, b))
		if out.Result != engine.Failed || out.Faulty != "" || out.Unserved || loaded(out, b)/1000 != 130 ||
			loaded(out, a)/1000 != 200 {
			t.Errorf("%+v", out)
		}
		next := []plan.Decision{transfer(lower, a, b)} // as the next leader plans it
		engine.Warn(&balance.Snapshot{Costs: engine.CostsAfter(nil, &engine.Record{Outcome: &out})}, next)
		if out := w.mover().Run(t.Context(), next[0]); out.Result != engine.Done || out.Attempts != 1 {
			t.Errorf("the second move: %+v", out)
		}
	})
}

func TestNoUnloadIntoStorageOutage(t *testing.T) {
	bubble(t, "every broker is unhealthy", func(t *testing.T, base *busy) {
		w := &loading{busy: base, unhealthy: []string{a, b, c}}
		w.broken = w.unhealthy
		if out := w.mover().Run(t.Context(), transfer(lower, a, b)); out.Result != engine.Failed || out.Attempts != 1 ||
			!out.Unserved || out.Faulty != "" || out.Loads != nil || w.owners[lower] != b {
			t.Errorf("%+v", out)
		}
	})
	bubble(t, "a third broker is healthy", func(t *testing.T, base *busy) {
		w := &loading{busy: base, unhealthy: []string{a, b}}
		w.broken = []string{b}
		if out := w.mover().Run(t.Context(), transfer(lower, a, b)); out.Faulty != b || out.Owner != a || out.Unserved {
			t.Errorf("%+v", out)
		}
	})
}
