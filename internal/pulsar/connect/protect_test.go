package connect_test

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

const system = "pulsar/system"

// transactional adds transactions to a mock cluster of three brokers. The first has the coordinator and twelve
// namespaces. Of those, the even ones are the busiest and use transactions: half of them only for acknowledgments.
type transactional struct {
	*mockCluster
	enabled, used bool
	simple        bool // the load manager
	mode          engine.Mode
	last          *engine.Cycle
	delay         time.Duration // of the first broker's answers
	checkDelay    time.Duration // of the transaction API
	subscriptions int           // of each topic, before the one that can acknowledge in transactions
	unreadable    bool          // the transaction API fails
	checks        int           // requests to it
	unloads       []string      // namespaces, with "+" for a hint
}

func newTransactional() *transactional { return newTransactionalOf(12) }

func newTransactionalOf(n int) *transactional {
	m := &transactional{mockCluster: newMock(3, n, n), enabled: true, used: true, mode: engine.Govern}
	for i, ns := range m.namespaces {
		ns.owner, ns.rate = 0, float64(9000-2000*(i%2))
	}
	ns := &mockNamespace{name: system}
	m.namespaces, m.byName[system] = append(m.namespaces, ns), ns
	return m
}

func (m *transactional) index(namespace string) int {
	return slices.Index(m.namespaces, m.byName[strings.TrimSuffix(namespace, "+")])
}

// answer returns nil for a request that the plain mock serves.
func (m *transactional) answer(r *http.Request) (status int, body any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	parts := strings.Split(strings.Trim(r.URL.Path, "/"), "/")
	switch kind := path.Base(r.URL.Path); {
	case kind == "runtime" && m.enabled:
		config := m.document(kind, 0).(object)
		config["transactionCoordinatorEnabled"] = "true"
		if m.simple {
			config["loadManagerClassName"] = strings.Replace(modularClass, "Modular", "Simple", 1)
		}
		return 200, config
	case kind == "topics":
		all := m.document(kind, slices.Index(m.brokers, r.URL.Host)).(object)
		for ns, bundles := range all {
			topic := bundles.(object)[wholeRange[1:]].(object)["persistent"].(object)["persistent://"+ns+"/t"]
			subscriptions := object{"s": object{}}
			for i := range m.subscriptions {
				subscriptions[fmt.Sprint("plain-", i)] = object{}
			}
			topic.(object)["subscriptions"] = subscriptions
		}
		return 200, all
	case kind == "partitions":
		return 200, object{"partitions": 1}
	case kind == "bundle":
		return 200, wholeRange[1:]
	case kind == "unload" && r.URL.Query().Has("destinationBroker"):
		m.unloads = append(m.unloads, parts[3]+"/"+parts[4]+"+")
	case kind == "unload":
		name := parts[3] + "/" + parts[4]
		if m.unloads = append(m.unloads, name); m.used && m.index(name)%2 == 0 { // its clients are faster than Ballast
			m.byName[name].owner = 2
			return 200, object{}
		}
	case len(parts) > 3 && parts[2] == "transactions":
		if m.checks++; m.unreadable {
			return 403, object{"reason": "forbidden"}
		}
		if kind == "coordinatorStats" {
			return 200, object{"leastSigBits": map[bool]int{true: 7, false: -1}[m.used]}
		}
		state := map[string]string{"transactionBufferStats": "NoSnapshot", "pendingAckStats": "None"}[parts[3]]
		if i := m.index(parts[4]+"/"+parts[5]) % 4; i == 0 && state == "NoSnapshot" || i == 2 && kind == "s" {
			state = "Ready"
		}
		return 200, object{"state": state}
	}
	return 0, nil
}

// start runs a governing process until the returned function is called.
func (m *transactional) start(t *testing.T, given map[string]string) (*process, func()) {
	p := &process{Log: m.log, cluster: m.mockCluster, counts: map[string]int{}}
	transport := roundTripper(func(r *http.Request) (*http.Response, error) {
		if r.URL.Host == m.brokers[0] && pause(r, m.delay) != nil {
			return nil, r.Context().Err()
		}
		if strings.Contains(r.URL.Path, "/transactions/") && pause(r, m.checkDelay) != nil {
			return nil, r.Context().Err()
		}
		status, body := m.answer(r)
		if body == nil {
			return p.RoundTrip(r)
		}
		w := httptest.NewRecorder()
		if w.WriteHeader(status); path.Base(r.URL.Path) == "bundle" {
			_, _ = w.WriteString(body.(string))
		} else {
			_ = json.NewEncoder(w).Encode(body)
		}
		response := w.Result()
		response.Request = r
		return response, nil
	})
	var err error
	p.conn, err = connect.To(t.Context(), connect.Options{Logger: slog.New(slog.DiscardHandler),
		Layers: []settings.Layer{connect.Given(map[string]string{"serviceUrl": "simulated://" + m.brokers[0]}, "test"),
			connect.Given(given, "test")},
		Embedded: func(string) (http.RoundTripper, topics.Log) { return transport, p }})
	must(t, err)
	views, unfollow, err := p.conn.Follow(t.Context(),
		connect.Following{Publish: true, Keep: m.mode == engine.Govern, Continuous: true})
	must(t, err)
	options, _, err := p.conn.Engine(m.mode)
	must(t, err)
	service := p.conn.Service(views, options)
	service.Ended = func(cy *engine.Cycle) { m.last = cy }
	end := connect.Background(t.Context(), service.Run)
	return p, func() {
		_ = end() // its error is the cancellation
		unfollow()
		_ = p.conn.Admin.Close()
	}
}

func (m *transactional) run(t *testing.T, d time.Duration, given map[string]string) {
	_, stop := m.start(t, given)
	time.Sleep(d)
	stop()
}

// moved counts the unloads of the even and of the odd namespaces.
func (m *transactional) moved() (counts [2]int) {
	for _, ns := range m.unloads {
		counts[m.index(ns)%2]++
	}
	return counts
}

func TestAutomaticMovesSkipTransactions(t *testing.T) {
	const key = "ballastProtectTransactions"
	for _, tc := range []struct {
		name            string
		given           map[string]string
		change          func(*transactional)
		even, odd, asks bool
	}{
		{name: "by default", odd: true, asks: true},
		{name: "under Pulsar's strategy", given: map[string]string{"ballastStrategy": "Pulsar"}, odd: true, asks: true},
		{name: "on a slow broker", change: func(m *transactional) { m.delay = 6 * time.Second }, odd: true, asks: true},
		{name: "with many subscriptions on a slow broker", odd: true, asks: true,
			change: func(m *transactional) { m.delay, m.subscriptions = 3*time.Second, 8 }},
		{name: "with more subscriptions than one check can read", odd: true, asks: true,
			change: func(m *transactional) { m.checkDelay, m.subscriptions = 100*time.Millisecond, 500 }},
		{name: "off", given: map[string]string{key: "off"}, even: true, odd: true},
		{name: "all", given: map[string]string{key: "all"}},
		{name: "a wrong declaration", given: map[string]string{key: "all-except:team0/*, team1/ns-0001"}, odd: true,
			asks: true},
		{name: "unreadable", change: func(m *transactional) { m.unreadable = true }, asks: true},
		{name: "unreadable, but declared", given: map[string]string{key: "all-except:team1/*"},
			change: func(m *transactional) { m.unreadable = true }, odd: true, asks: true},
		{name: "never used", change: func(m *transactional) { m.used = false }, even: true, odd: true, asks: true},
		{name: "disabled", given: map[string]string{key: "all"}, change: func(m *transactional) { m.enabled = false },
			even: true, odd: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newTransactional()
				if tc.change != nil {
					tc.change(m)
				}
				m.run(t, 3*time.Minute, tc.given)
				if n := m.moved(); n[0] > 0 != tc.even || n[1] > 0 != tc.odd || m.checks > 0 != tc.asks ||
					!m.used && m.checks > 2 {
					t.Errorf("unloaded %v after %d requests about transactions", m.unloads, m.checks)
				}
			})
		})
	}
}

func TestAdviceSkipsTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTransactional()
		m.mode = engine.Advise
		m.run(t, 5*time.Minute, nil)
		for _, d := range m.last.Verdict.Run {
			m.unloads = append(m.unloads, event.NamespaceOf(d.Bundle))
		}
		if m.moved() != [2]int{0, 6} || m.checks > 3*len(m.namespaces) {
			t.Errorf("advised to move %v after %d requests about transactions", m.unloads, m.checks)
		}
	})
}

func TestTransactionsAreRememberedAcrossFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTransactional()
		m.run(t, 3*time.Minute, nil)
		m.used, m.checks = false, 0 // the evidence is gone, and the first broker is still the busiest
		m.run(t, 3*time.Minute, nil)
		if n := m.moved(); n != [2]int{0, 6} || m.checks > 0 {
			t.Errorf("unloaded %v; the second leader sent %d requests about transactions", m.unloads, m.checks)
		}
	})
}

func TestTransactionsAreNoticedWhenEnabledLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTransactional()
		m.enabled = false
		_, stop := m.start(t, nil)
		m.with(func() { m.enabled = true })
		time.Sleep(3 * time.Minute)
		if stop(); m.moved()[0] > 0 || m.moved()[1] == 0 {
			t.Errorf("unloaded %v", m.unloads)
		}
	})
}

// Ballast outlives the restart of the brokers that enables transactions.
func TestNoDestinationIsNamedOnceTransactionsAreEnabled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTransactional()
		m.enabled, m.used = false, false
		p, stop := m.start(t, onlyOrders)
		time.Sleep(10 * time.Second)
		m.with(func() { m.enabled = true })
		time.Sleep(3 * time.Minute)
		p.order(t, engine.CommandDrain, engine.DrainArgs{Broker: m.brokers[0]})
		time.Sleep(time.Minute)
		stop()
		hinted := func(ns string) bool { return ns != system+"+" && strings.HasSuffix(ns, "+") }
		if !m.last.Drains[0].Empty() || slices.ContainsFunc(m.unloads, hinted) {
			t.Errorf("unloaded %v, and the drain is %+v", m.unloads, m.last.Drains)
		}
	})
}

func TestDrainWithoutConsentLeavesTransactions(t *testing.T) {
	for _, tc := range []struct {
		owner      string
		unreadable bool
		odd        int // unloads of namespaces without transactions
		stuck      int
	}{
		{odd: 6, stuck: 6},
		{unreadable: true, stuck: 12},
		{owner: engine.RolloutOwner, odd: 6},
		{owner: engine.RolloutOwner, unreadable: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newTransactional()
			m.unreadable = tc.unreadable
			p, stop := m.start(t, map[string]string{"ballastMaintenanceWindows": "Sun 12:00-12:01 UTC"})
			time.Sleep(10 * time.Second)
			p.order(t, engine.CommandDrain, engine.DrainArgs{Broker: m.brokers[0], Owner: tc.owner})
			time.Sleep(40 * time.Second)
			stop()
			if i := slices.IndexFunc(m.unloads, func(ns string) bool {
				return ns != system+"+" && strings.HasSuffix(ns, "+")
			}); i >= 0 {
				t.Errorf("%+v: %s has left a destination on Pulsar's leader", tc, m.unloads[i])
			}
			// The coordinator's namespace counts as an even one.
			if x := m.last.Drains[0]; m.moved() != [2]int{1, tc.odd} || !slices.Contains(m.unloads, system+"+") ||
				len(x.Stuck) != tc.stuck || x.Empty() != (tc.stuck == 0) {
				t.Errorf("%+v: unloaded %v, and the drain is %+v", tc, m.unloads, x)
			}
		})
	}
}

func TestCommandsLearnOfTransactionsBeforehand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTransactional()
		m.mode = engine.Observe
		p, stop := m.start(t, nil)
		defer stop()
		races, _ := p.conn.Checks().DrainHarms(t.Context(), m.brokers...)
		for _, race := range races {
			if m.index(race.Scope)%2 != 0 || race.Harm() != plan.CommitLoss {
				t.Errorf("a wrong finding: %+v", race)
			}
		}
		if len(races) != 6 {
			t.Errorf("found %d of 6 namespaces", len(races))
		}
	})
}

func TestDrainMovesCoordinatorsBeforeTransactions(t *testing.T) {
	for delay, limit := range map[time.Duration]time.Duration{0: time.Minute, 4 * time.Second: 10 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			m := newTransactional()
			m.delay = delay
			p, stop := m.start(t, map[string]string{"ballastMaintenanceWindows": "Sun 12:00-12:01 UTC"})
			time.Sleep(limit / 6)
			p.order(t, engine.CommandDrain, engine.DrainArgs{Broker: m.brokers[0], Accept: []plan.Waiver{plan.CommitLoss}})
			time.Sleep(limit)
			stop()
			coordinator := slices.Index(m.unloads, system+"+")
			for i, ns := range m.unloads {
				transacts := m.index(ns)%2 == 0 && i != coordinator
				if transacts && i < coordinator || strings.HasSuffix(ns, "+") != (i == coordinator) {
					t.Errorf("%s is out of order, or has the wrong procedure", ns)
				}
			}
			if len(m.unloads) != 13 || coordinator < 0 || t.Failed() {
				t.Errorf("with a delay of %v, it unloaded %v", delay, m.unloads)
			}
		})
	}
}

func TestManyBundlesAreLeftToAShutdownAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTransactionalOf(200)
		p, stop := m.start(t, map[string]string{"ballastProtectTransactions": "all"})
		time.Sleep(10 * time.Second)
		p.order(t, engine.CommandDrain, engine.DrainArgs{Broker: m.brokers[0], Owner: engine.RolloutOwner,
			Accept: []plan.Waiver{plan.Overload}}) // one broker has nearly all the load
		time.Sleep(30 * time.Second)
		if stop(); !m.last.Drains[0].Empty() || !slices.Equal(m.unloads, []string{system + "+"}) {
			t.Errorf("unloaded %v, and the drain is %+v", m.unloads, m.last.Drains)
		}
	})
}
