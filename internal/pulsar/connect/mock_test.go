package connect_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/time/rate"

	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/source"
	"github.com/ballast-lb/ballast/topics"
)

const (
	modularClass = "org.apache.pulsar.broker.loadbalance.impl.ModularLoadManagerImpl"
	wholeRange   = "/0x00000000_0xffffffff"
)

type object = map[string]any

// mockNamespace has one bundle.
type mockNamespace struct {
	free          bool // it was unloaded without a destination, and goes to the first broker that is asked
	name, group   string
	owner         int     // index of a broker; -1 = none
	reportedBy    int     // the owner at the last statistics pass
	rate          float64 // incoming messages of 1 kB per second
	subscriptions float64
	topics        int // in load reports; 0 = 1
}

// mockCluster is the admin API of a Modular cluster, without sockets, so that it can run in synthetic time.
type mockCluster struct {
	log     *topics.Memory
	stalls  stalls
	latency time.Duration
	// around, if set, handles each request; next asks the mock.
	around func(r *http.Request, next http.RoundTripper) (*http.Response, error)

	mu         sync.Mutex
	version    string
	brokers    []string
	namespaces []*mockNamespace
	byName     map[string]*mockNamespace
	pass       time.Time              // of the brokers' statistics, once a minute
	hanging    string                 // a broker that never answers
	failing    string                 // a kind of request that gets status 500
	faults     map[int]map[string]int // by broker: its "latency" in ms, and the status of its "health"; -1 = it hangs
	limiters   []*rate.Limiter        // by broker; nil = httpRequestsLimitEnabled=false
}

// newMock spreads the first served namespaces evenly over the brokers.
func newMock(brokers, namespaces, served int) *mockCluster {
	m := &mockCluster{log: topics.NewMemory(topics.MemoryOptions{}), version: "4.2.4",
		byName: map[string]*mockNamespace{}}
	for i := range brokers {
		m.brokers = append(m.brokers, fmt.Sprintf("broker-%02d.test:8080", i))
	}
	for i := range namespaces {
		ns := &mockNamespace{name: fmt.Sprintf("team%d/ns-%04d", i%10, i), owner: -1, subscriptions: 1}
		if i < served {
			ns.owner, ns.rate = i%brokers, 20_000*float64(brokers)/float64(served)
		}
		m.namespaces, m.byName[ns.name] = append(m.namespaces, ns), ns
	}
	return m
}

func (m *mockCluster) with(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

// imbalance is max/mean of the brokers' real traffic.
func (m *mockCluster) imbalance() float64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	traffic, sum := make([]float64, len(m.brokers)), 0.0
	for _, ns := range m.namespaces {
		traffic[max(ns.owner, 0)] += ns.rate * (1 + ns.subscriptions)
		sum += ns.rate * (1 + ns.subscriptions)
	}
	return slices.Max(traffic) * float64(len(traffic)) / sum
}

func (m *mockCluster) serve(w http.ResponseWriter, r *http.Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	broker, kind := slices.Index(m.brokers, r.URL.Host), path.Base(r.URL.Path)
	parts := strings.Split(strings.Trim(r.URL.Path, "/"), "/")
	switch {
	case m.limiters != nil && !m.limiters[broker].Allow():
		w.WriteHeader(http.StatusTooManyRequests)
	case kind == m.failing:
		w.WriteHeader(http.StatusInternalServerError)
	case kind == "health" && m.faults[broker][kind] > 0:
		w.WriteHeader(m.faults[broker][kind])
	case kind == "metrics":
		fmt.Fprintf(w, "# TYPE x summary\npulsar_broker_publish_latency{quantile=\"0.99\"} %d\n",
			max(7, m.faults[broker]["latency"]))
	case parts[0] == "lookup":
		ns := m.byName[parts[4]+"/"+parts[5]]
		if ns.free && r.FormValue("authoritative") != "true" {
			http.Redirect(w, r, r.URL.Path+"?authoritative=true", http.StatusTemporaryRedirect)
			return
		}
		if ns.free {
			ns.owner, ns.free = broker, false
		}
		_ = json.NewEncoder(w).Encode(object{"httpUrl": "http://" + m.brokers[ns.owner]})
	case len(parts) == 6 && parts[2] == "non-persistent" && strings.HasPrefix(kind, "0x"):
		if owner := m.brokers[m.byName[parts[3]+"/"+parts[4]].owner]; owner != r.URL.Host {
			http.Redirect(w, r, "http://"+owner+r.URL.Path, http.StatusTemporaryRedirect)
		} else {
			_, _ = io.WriteString(w, "[]")
		}
	case len(parts) == 5 && parts[2] == "persistent":
		_, _ = io.WriteString(w, "[]") // none that the topic list lacks
	case strings.HasPrefix(kind, "max") || kind == "subscriptionTypesEnabled": // a topic has no limits of its own
	case len(parts) > 4 && strings.HasPrefix(parts[4], "ballast-probe-"):
		w.WriteHeader(http.StatusNotFound)
		_, _ = io.WriteString(w, `{"reason":"Namespace does not exist"}`)
	case len(parts) > 5 && parts[2] == "namespaces":
		m.serveNamespace(w, r, m.byName[parts[3]+"/"+parts[4]])
	default:
		_ = json.NewEncoder(w).Encode(m.document(kind, broker))
	}
}

func (m *mockCluster) serveNamespace(w http.ResponseWriter, r *http.Request, ns *mockNamespace) {
	switch path.Base(r.URL.Path) {
	case "antiAffinity":
		_, _ = io.WriteString(w, ns.group)
	case "bundles":
		_, _ = io.WriteString(w, `{"boundaries":["0x00000000","0xffffffff"]}`)
	case "unload":
		to := slices.Index(m.brokers, r.URL.Query().Get("destinationBroker"))
		if ns.free = to < 0; !ns.free {
			ns.owner = to
		}
	}
}

func (m *mockCluster) document(kind string, broker int) any {
	names := map[string]bool{}
	switch kind {
	case "runtime":
		return object{"clusterName": "c", "loadManagerClassName": modularClass, "loadBalancerSheddingEnabled": "false",
			"enablePersistentTopics": "true", "enableNonPersistentTopics": "true", "webServicePort": "Optional[8080]",
			"httpRequestsLimitEnabled": fmt.Sprint(m.limiters != nil), "httpRequestsMaxPerSecond": "100.0"}
	case "brokers":
		return m.brokers
	case "version":
		return m.version
	case "health", "ready":
		return "ok"
	case "leaderBroker":
		return object{"brokerId": m.brokers[1]}
	case "load-report":
		return m.report(broker)
	case "mbeans":
		return []object{{"metrics": object{"ProcessCpuTime": 1e9}}}
	case "topics":
		all := object{}
		for _, ns := range m.namespaces {
			if ns.owner == broker {
				all[ns.name] = object{wholeRange[1:]: object{"persistent": m.topicsOf(ns)}}
			}
		}
		return all
	case "stats":
		return object{"publishers": []object{{}}, "bytesInCounter": 0, "bytesOutCounter": 0, "msgInCounter": 0,
			"msgOutCounter": 0}
	}
	for _, ns := range m.namespaces {
		if tenant, _, _ := strings.Cut(ns.name, "/"); kind == "tenants" {
			names[tenant] = true
		} else if kind == tenant {
			names[ns.name] = true
		}
	}
	if len(names) == 0 {
		return object{}
	}
	return slices.Collect(maps.Keys(names))
}

func (m *mockCluster) topicsOf(ns *mockNamespace) object {
	return object{"persistent://" + ns.name + "/t": object{"producerCount": 1, "msgRateIn": ns.rate,
		"msgThroughputIn": 1000 * ns.rate}}
}

func (m *mockCluster) report(broker int) object {
	if time.Since(m.pass) >= time.Minute {
		m.pass = time.Now()
		for _, ns := range m.namespaces {
			ns.reportedBy = ns.owner
		}
	}
	stats, in, out := map[string]json.RawMessage{}, 0.0, 0.0
	for _, ns := range m.namespaces {
		if ns.reportedBy == broker {
			stats[ns.name+wholeRange] = fmt.Appendf(nil, `{"msgRateIn":%[1]v,"msgThroughputIn":%[1]ve3,"msgRateOut":%[2]v,`+
				`"msgThroughputOut":%[2]ve3,"topics":%[3]d}`, ns.rate, ns.rate*ns.subscriptions, max(ns.topics, 1))
			in, out = in+ns.rate, out+ns.rate*ns.subscriptions
		}
	}
	usage := func(used, limit float64) object { return object{"usage": used, "limit": limit} }
	return object{"loadReportType": "LocalBrokerData", "webServiceUrl": "http://" + m.brokers[broker],
		"loadManagerClassName": modularClass, "persistentTopicsEnabled": true, "nonPersistentTopicsEnabled": true,
		"cpu": usage(20+(in+out)/300, 800), "memory": usage(1000+float64(time.Now().Second()), 8000),
		"directMemory": usage(100, 8000), "bandwidthIn": usage(in*8, 1e7), "bandwidthOut": usage(out*8, 1e7),
		"msgRateIn": in, "msgRateOut": out, "msgThroughputIn": in * 1000, "msgThroughputOut": out * 1000,
		"lastUpdate": time.Now().UnixMilli(), "lastStats": stats, "numTopics": len(stats), "numBundles": len(stats)}
}

// process is one governing Ballast with default settings. It counts what it asks for and publishes.
type process struct {
	topics.Log
	cluster *mockCluster
	conn    *connect.Cluster
	views   source.View
	mover   leader.Mover
	stop    func() error

	outageAt func(context.Context) int64

	mu        sync.Mutex
	counts    map[string]int // "requests", "429", by last path element; "messages", by topic
	cycles    []time.Time    // those that were not frozen
	firstPlan time.Time      // when the first plan with a move was made
	latest    *engine.Cycle
	output    strings.Builder
}

func (p *process) count(keys ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, key := range keys {
		p.counts[key]++
	}
}

// take returns the counts since the last call.
func (p *process) take() map[string]int {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer clear(p.counts)
	return maps.Clone(p.counts)
}

func (p *process) cycleTimes() []time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.cycles)
}

func (p *process) Write(line []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.output.Write(line)
}

func (p *process) logged() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.output.String()
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func (p *process) RoundTrip(r *http.Request) (*http.Response, error) {
	if around := p.cluster.around; around != nil {
		return around(r, roundTripper(p.roundTrip))
	}
	return p.roundTrip(r)
}

// holds reports whether a fault keeps a request waiting. A broker answers it when the fault ends.
func (m *mockCluster) holds(r *http.Request) (held bool) {
	m.with(func() { held = m.faults[slices.Index(m.brokers, r.URL.Host)][path.Base(r.URL.Path)] < 0 })
	return held
}

func (p *process) roundTrip(r *http.Request) (*http.Response, error) {
	p.count("requests", path.Base(r.URL.Path))
	if path.Base(r.URL.Path) == "stats" && !r.URL.Query().Has("excludeConsumers") {
		p.count("queues")
	}
	m := p.cluster
	var frozen bool
	if m.with(func() { frozen = m.hanging == r.URL.Host }); frozen {
		<-r.Context().Done()
	}
	for m.holds(r) && r.Context().Err() == nil {
		time.Sleep(100 * time.Millisecond)
	}
	if time.Sleep(p.cluster.latency); r.Context().Err() != nil {
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	p.cluster.serve(w, r)
	p.count(fmt.Sprint(w.Code))
	response := w.Result()
	response.Request = r
	return response, nil
}

func (p *process) Publisher(ctx context.Context, topic string, o topics.PublishOptions) (topics.Publisher, error) {
	if err := p.cluster.stalls.wait(ctx, topic); err != nil {
		return nil, err
	}
	pub, err := p.Log.Publisher(ctx, topic, o)
	return countingPublisher{pub, p, topic}, err
}

type countingPublisher struct {
	topics.Publisher
	process *process
	topic   string
}

func (c countingPublisher) Publish(ctx context.Context, key string, payload []byte) (topics.MessageID, error) {
	if err := c.process.cluster.stalls.wait(ctx, c.topic); err != nil {
		return topics.MessageID{}, err
	}
	c.process.count("messages", c.topic)
	return c.Publisher.Publish(ctx, key, payload)
}

// connect takes settings as key=value.
func (m *mockCluster) connect(ctx context.Context, set ...string) (p *process, err error) {
	p = &process{Log: m.log, cluster: m, counts: map[string]int{}}
	given := map[string]string{"serviceUrl": "simulated://" + m.brokers[0]}
	for _, pair := range set {
		key, value, _ := strings.Cut(pair, "=")
		given[key] = value
	}
	p.conn, err = connect.To(ctx, connect.Options{Logger: slog.New(slog.NewTextHandler(p, nil)),
		Layers:   []settings.Layer{connect.Given(given, "test")},
		Embedded: func(string) (http.RoundTripper, topics.Log) { return p, p }})
	if err == nil {
		context.AfterFunc(ctx, func() { _ = p.conn.Admin.Close() })
	}
	return p, err
}

// govern starts a process the way `ballast run --mode govern` does.
func (m *mockCluster) govern(t testing.TB, name string, set ...string) *process {
	t.Helper()
	p, err := m.connect(t.Context(), set...)
	must(t, err)
	t.Cleanup(p.disconnect)
	p.conn.Instance = name
	views, unfollow, err := p.conn.Follow(t.Context(),
		connect.Following{Publish: true, Keep: true, Estimate: true, Continuous: true})
	must(t, err)
	options, _, err := p.conn.Engine(engine.Govern)
	must(t, err)
	service := p.conn.Service(views, options)
	if p.conn.Settings.Ballast.BallastTakeOver {
		service.TakeOvers, service.TakeOver, service.Leave = p.conn.TakeOvers(p.conn.Admin), true, time.Minute
	}
	service.Ended = func(cy *engine.Cycle) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if len(cy.Frozen) == 0 {
			p.cycles = append(p.cycles, time.UnixMilli(cy.At))
		}
	}
	planned := service.Planned
	service.Planned = func(cy *engine.Cycle) {
		planned(cy)
		p.mu.Lock()
		defer p.mu.Unlock()
		p.latest = cy
		if p.firstPlan.IsZero() && len(cy.Verdict.Run) > 0 {
			p.firstPlan = time.Now()
		}
	}
	p.mover, p.outageAt = service.Mover, service.OutageAt
	end := connect.Background(t.Context(), service.Run)
	p.views, p.stop = views, sync.OnceValue(func() error {
		defer unfollow()
		return end()
	})
	t.Cleanup(func() {
		if err := p.stop(); t.Failed() {
			log := p.logged()
			t.Logf("%s ended with %v; its log ends:\n%s", name, err, log[max(0, len(log)-2000):])
		}
	})
	return p
}

// disconnect closes the process's connection, and waits for what that runs in the background.
func (p *process) disconnect() { p.conn.CloseWithin(time.Minute) }

// Close leaves the log open, because all processes share it.
func (p *process) Close() error { return nil }

// command sends a drain or an undrain over the log, and returns how long the leader took to accept it.
func (p *process) command(t testing.TB, what, broker string) time.Duration {
	t.Helper()
	return p.order(t, what, engine.DrainArgs{Broker: broker})
}

func (p *process) order(t testing.TB, what string, drain engine.DrainArgs) time.Duration {
	t.Helper()
	args, err := json.Marshal(drain)
	must(t, err)
	began := time.Now()
	r, err := leader.Send(t.Context(), p.cluster.log, p.conn.Admin, engine.Command{Version: 1, What: what, Args: args,
		ID: fmt.Sprint(what, began.UnixNano()), At: began.UnixMilli(), Reason: "test", Wait: 15_000})
	if err == nil && !r.Answer.Done {
		err = errors.New(r.Answer.Text)
	}
	must(t, err)
	return time.Since(began)
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
