package connect_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
)

func pause(r *http.Request, d time.Duration) error {
	return cluster.SystemClock{}.Sleep(r.Context(), d)
}

// afflict passes the requests to one broker through fault, which can delay or fail them.
func (m *mockCluster) afflict(broker int, fault func(*http.Request) error) {
	m.around = func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		if r.URL.Host == m.brokers[broker] {
			if err := fault(r); err != nil {
				return nil, err
			}
		}
		return next.RoundTrip(r)
	}
}

func (p *process) look(t *testing.T) *cluster.Look {
	t.Helper()
	look, err := p.views.Look(t.Context(), time.Now())
	must(t, err)
	return look
}

// saturated has its second broker above 90% CPU, and the others at a fifth.
func saturated() *mockCluster {
	m := newMock(3, 30, 30)
	for i := 1; i < len(m.namespaces); i += 3 {
		m.namespaces[i].subscriptions = 10
	}
	return m
}

func TestSlowBrokerIsRelieved(t *testing.T) {
	for _, delay := range []time.Duration{3 * time.Second, 6 * time.Second, 12 * time.Second, 25 * time.Second} {
		t.Run(delay.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := saturated()
				m.afflict(1, func(r *http.Request) error { return pause(r, delay) })
				p := m.govern(t, "leader")
				time.Sleep(2*delay + 15*time.Second)
				for range 12 {
					began := time.Now()
					look := p.look(t)
					if took := time.Since(began); took > 3*time.Second {
						t.Errorf("an observation took %v", took)
					}
					for _, b := range look.Snapshot.Brokers {
						if !b.Stale.IsZero() || look.Snapshot.Now-b.LoadHeard > 20_000 {
							t.Fatalf("%s was heard %dms ago: %v", b.ID, look.Snapshot.Now-b.LoadHeard, b.Stale)
						}
					}
					if barred := look.Snapshot.Brokers[1].Unhealthy != ""; barred != (delay > 5*time.Second) {
						t.Fatalf("barred as a destination: %t", barred)
					}
					time.Sleep(5 * time.Second)
				}
				if got := m.imbalance(); got > 1.3 {
					t.Errorf("imbalance %.2f", got)
				}
			})
		})
	}
}

func TestOverloadIsRelievedWhenEveryBrokerIsSlow(t *testing.T) {
	for _, delay := range []time.Duration{3 * time.Second, 6 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			m := saturated()
			m.around = func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
				// Topics are created under a mutex, which would stop synthetic time.
				if !strings.Contains(r.URL.Path, "persistent/pulsar/system") && pause(r, delay) != nil {
					return nil, r.Context().Err()
				}
				return next.RoundTrip(r)
			}
			m.govern(t, "leader")
			if time.Sleep(5 * time.Minute); m.imbalance() > 2 {
				t.Errorf("with answers after %v, the imbalance is still %.2f", delay, m.imbalance())
			}
		})
	}
}

func TestOnlyALiveBrokerIsUnrelieved(t *testing.T) {
	for name, tc := range map[string]struct {
		fault       func(*http.Request) error
		idle, alive bool
	}{
		"no answer": {alive: true, fault: func(r *http.Request) error { return pause(r, time.Hour) }},
		"no load report": {alive: true, fault: func(r *http.Request) error {
			if path.Base(r.URL.Path) == "load-report" {
				return pause(r, time.Hour)
			}
			return nil
		}},
		"no answer, and no traffic": {idle: true, fault: func(r *http.Request) error { return pause(r, time.Hour) }},
		"connection refused": {fault: func(*http.Request) error {
			return &net.OpError{Op: "dial", Err: errors.New("connection refused")}
		}},
		"connection closed": {fault: func(*http.Request) error { return io.EOF }},
		"host gone": {fault: func(r *http.Request) error {
			return errors.Join(pause(r, 5*time.Second), &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMock(3, 30, 30)
				if tc.idle {
					m = newMock(3, 2, 2)
				}
				var failing atomic.Bool
				m.afflict(2, func(r *http.Request) error {
					if failing.Load() {
						return tc.fault(r)
					}
					return nil
				})
				p := m.govern(t, "leader")
				time.Sleep(20 * time.Second)
				failing.Store(true)
				time.Sleep(40 * time.Second) // with the engine's 70s, this stays under two minutes
				for range 20 {
					if look := p.look(t); look.Unrelieved != tc.alive || look.Partial.IsZero() == tc.alive {
						t.Fatalf("unrelieved: %t, partial: %v", look.Unrelieved, look.Partial)
					}
					time.Sleep(5 * time.Second)
				}
				failing.Store(false)
				time.Sleep(45 * time.Second)
				if look := p.look(t); look.Unrelieved || !look.Snapshot.Brokers[2].Stale.IsZero() {
					t.Errorf("after its recovery: %v", look.Snapshot.Brokers[2].Stale)
				}
			})
		})
	}
}

func TestOthersAreNotRebalancedWithoutTheBusiest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := saturated()
		for i := 0; i < len(m.namespaces); i += 3 {
			m.namespaces[i].subscriptions = 4
		}
		m.hanging = m.brokers[1]
		p := m.govern(t, "leader")
		if time.Sleep(3 * time.Minute); p.take()["unload"] > 0 {
			t.Error("the others were rebalanced")
		}
		m.with(func() {
			for i := 0; i < len(m.namespaces); i += 3 {
				m.namespaces[i].subscriptions = 10
			}
		})
		if time.Sleep(2 * time.Minute); p.take()["unload"] == 0 {
			t.Error("the overload of another broker was not relieved")
		}
	})
}

// setClock gives a broker a clock that is ahead, a start time, and load reports of some age.
func (m *mockCluster) setClock(broker int, ahead, reportAge time.Duration, started time.Time) {
	m.around = func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		response, err := next.RoundTrip(r)
		if err != nil || r.URL.Host != m.brokers[broker] {
			return response, err
		}
		response.Header.Set("Date", time.Now().Add(ahead).UTC().Format(http.TimeFormat))
		var report object
		if path.Base(r.URL.Path) != "load-report" || json.NewDecoder(response.Body).Decode(&report) != nil {
			return response, nil
		}
		report["lastUpdate"] = time.Now().Add(ahead - reportAge).UnixMilli()
		report["startTimestamp"] = started.Add(ahead).UnixMilli()
		body, err := json.Marshal(report)
		response.Body = io.NopCloser(bytes.NewReader(body))
		return response, err
	}
}

func TestTimesAreReadOnTheBrokersClock(t *testing.T) {
	for _, ahead := range []time.Duration{-time.Hour, -2 * time.Minute, 0, 2 * time.Minute, time.Hour} {
		for _, age := range []time.Duration{50 * time.Second, 20 * time.Minute} {
			synctest.Test(t, func(t *testing.T) {
				m, started := newMock(3, 3, 3), time.Now().Add(-30*time.Minute)
				m.setClock(1, ahead, age, started)
				p, err := m.connect(t.Context())
				must(t, err)
				views, stop, err := p.conn.Follow(t.Context(), connect.Following{})
				must(t, err)
				defer stop()
				look, err := connect.Read(t.Context(), views, time.Minute)
				must(t, err)
				b, old := look.Snapshot.Brokers[1], age > 15*time.Minute
				if strings.Contains(b.Stale.Code, "OLD") != old || b.Stale.IsZero() == old {
					t.Errorf("clock %v ahead, report %v old: stale: %v", ahead, age, b.Stale)
				}
				if off := time.UnixMilli(b.StartedAt).Sub(started).Abs(); !old && off > time.Second {
					t.Errorf("clock %v ahead: the start time is off by %v", ahead, off)
				}
			})
		}
	}
}

func TestCommandsWaitForASlowBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := saturated()
		m.afflict(1, func(r *http.Request) error { return pause(r, 6*time.Second) })
		p, err := m.connect(t.Context())
		must(t, err)
		views, stop, err := p.conn.Follow(t.Context(), connect.Following{})
		must(t, err)
		defer stop()
		look, err := connect.Read(t.Context(), views, time.Minute)
		if must(t, err); !slices.Contains(look.Snapshot.BrokerIDs(), m.brokers[1]) || look.Snapshot.Brokers[1].Load == nil {
			t.Errorf("its load is unknown: %v", look.Snapshot.Brokers[1].Stale)
		}
	})
}
