//go:build unix

package cost

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/sim/wire"
)

// layout describes a Modular cluster with balanced traffic.
type layout struct {
	Brokers, Namespaces, Bundles, Topics int

	Policies  int           // each isolates one namespace on all brokers
	Consumers int           // of each topic in the first bundle
	Segments  bool          // the topics are listed as the segments of one scalable topic per namespace
	SurgeIn   time.Duration // from the start until the first broker is overloaded; 0 = never
}

var sizes = map[string]layout{
	"usual": {Brokers: 10, Namespaces: 10, Bundles: 500, Topics: 5000},
	"large": {Brokers: 100, Namespaces: 100, Bundles: 5000, Topics: 50_000},
	"dense": {Brokers: 30, Namespaces: 30, Bundles: 600, Topics: 30_000},
	"huge":  {Brokers: 300, Namespaces: 300, Bundles: 6000, Topics: 300_000},
}

var shapes = map[string]func(*layout){
	"plain":         func(*layout) {},
	"namespaces":    func(l *layout) { l.Namespaces, l.Bundles = 50*l.Brokers, 200*l.Brokers },
	"one-namespace": func(l *layout) { l.Namespaces, l.Bundles = 1, 2*l.Brokers },
	"policies":      func(l *layout) { l.Policies = 200 },
	"clients":       func(l *layout) { l.Consumers = 2000 },
	"segments":      func(l *layout) { l.Segments = true },
}

// history is how long a cluster has run before it is served.
const history = 3 * time.Minute

func (l layout) config() simulate.Config {
	c := simulate.Config{Kind: simulate.Modular, Seed: 1, Start: time.Now().Add(-history).UnixMilli(),
		Settings: simulate.DemoCluster(1).Settings, Queues: &simulate.Queues{}} // without them, no topic has statistics
	c.Settings.LoadBalancerSheddingEnabled = false
	for i := range l.Brokers {
		c.Brokers = append(c.Brokers,
			simulate.Broker{ID: simulate.DemoBroker(i), Cores: 8, HeapMiB: 2048, DirectMiB: 4096, NICKbit: 1e6})
	}
	for i := range l.Namespaces {
		c.Namespaces = append(c.Namespaces, simulate.Namespace{Name: namespace(i)})
	}
	for i := range l.Bundles {
		owner, rate := i%l.Brokers, float64(4000+i*37%3000)*float64(l.Brokers)/float64(l.Bundles)
		b := simulate.Bundle{Traffic: simulate.Messages(rate, 2000), Owner: simulate.DemoBroker(owner),
			NumTopics: (i+1)*l.Topics/l.Bundles - i*l.Topics/l.Bundles}
		if i == 0 {
			b.Consumers = l.Consumers
		}
		if owner == 0 && l.SurgeIn > 0 {
			b.Shape = simulate.Step{At: history + l.SurgeIn, Before: 1, After: 10}
		}
		ns := &c.Namespaces[i*l.Namespaces/l.Bundles]
		ns.Bundles = append(ns.Bundles, b)
	}
	return c
}

func namespace(i int) string { return fmt.Sprintf("team%d/ns-%d", i%10, i) }

func (l layout) isolation() map[string]any {
	all := map[string]any{}
	for i := range l.Policies {
		all[fmt.Sprint("policy-", i)] = map[string]any{"namespaces": []string{namespace(i)}, "secondary": []string{},
			"primary": []string{".*-broker-[01].*", ".*-broker-[23].*", ".*-broker-[4-6].*", ".*-broker-[7-9].*"},
			"auto_failover_policy": map[string]any{"policy_type": "min_available",
				"parameters": map[string]string{"min_limit": "1", "usage_threshold": "100"}}}
	}
	return all
}

// served counts the requests to a cluster's admin API, and the bytes of its responses.
type served struct{ Requests, Bytes int64 }

type countingWriter struct {
	http.ResponseWriter
	bytes *atomic.Int64
}

func (w countingWriter) Write(p []byte) (int, error) {
	w.bytes.Add(int64(len(p)))
	return w.ResponseWriter.Write(p)
}

// serve prints the address of a simulated cluster, and serves it until the standard input ends.
func serve(l layout) error {
	debug.SetGCPercent(200)
	ctx := context.Background()
	c, err := simulate.New(l.config())
	if err != nil {
		return err
	}
	e, err := simulate.NewEmbedded(ctx, c, simulate.EmbeddedOptions{})
	if err != nil {
		return err
	}
	if err := e.Advance(ctx, history); err != nil {
		return err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	handler := l.counting(l.keepingLists(listingBundles(wire.Handler(e))))
	ended := make(chan error, 2)
	go func() { ended <- http.Serve(listener, handler) }()
	go func() {
		_, err := io.Copy(io.Discard, os.Stdin)
		ended <- err
	}()
	fmt.Println(listener.Addr())
	for tick := time.Tick(200 * time.Millisecond); err == nil; {
		select {
		case <-tick:
			err = e.Advance(ctx, time.Since(e.Now()))
		case err := <-ended:
			return err
		}
	}
	return err
}

// counting adds the isolation policies to a cluster, and /served.
func (l layout) counting(cluster http.Handler) http.Handler {
	var requests, bytes atomic.Int64
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/served":
			_ = json.NewEncoder(w).Encode(served{requests.Load(), bytes.Load()})
			return
		case !strings.HasPrefix(r.URL.Path, "/log/"):
			requests.Add(1)
			w = countingWriter{w, &bytes}
		}
		if strings.HasSuffix(r.URL.Path, "/namespaceIsolationPolicies") {
			_ = json.NewEncoder(w).Encode(l.isolation())
		} else {
			cluster.ServeHTTP(w, r)
		}
	})
}

// listingBundles adds the lists of a bundle's topics, as Pulsar has them. They are empty, because the brokers'
// statistics have all topics.
func listingBundles(cluster http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", cluster)
	mux.HandleFunc("GET /admin/v2/persistent/{tenant}/{namespace}", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "[]")
	})
	mux.HandleFunc("GET /admin/v2/non-persistent/{tenant}/{namespace}/{range}",
		func(w http.ResponseWriter, r *http.Request) {
			path := strings.Replace(r.URL.Path, "non-persistent", "namespaces", 1) + "/topicHashPositions"
			owner := httptest.NewRecorder()
			cluster.ServeHTTP(owner, httptest.NewRequest(http.MethodGet, "http://"+r.Host+path, nil))
			maps.Copy(w.Header(), owner.Header())
			w.WriteHeader(owner.Code)
			fmt.Fprint(w, "[]")
		})
	return mux
}

// keepingLists prepares each broker's topic list ahead, and renews it at most once a minute, as Pulsar does. Otherwise
// a large cluster answers so slowly that its brokers seem to be in trouble.
func (l layout) keepingLists(cluster http.Handler) http.Handler {
	const path = "/admin/v2/broker-stats/topics"
	type list struct {
		at   time.Time
		body []byte
	}
	var lists sync.Map
	renew := func(broker string) list {
		w := httptest.NewRecorder()
		cluster.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://"+broker+path, nil))
		renewed := list{time.Now(), w.Body.Bytes()}
		if l.Segments {
			renewed.body = asSegments(renewed.body)
		}
		lists.Store(broker, renewed)
		return renewed
	}
	for i := range l.Brokers {
		renew(simulate.DemoBroker(i))
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		kept, ok := lists.Load(r.Host)
		if r.URL.Path != path || !ok {
			cluster.ServeHTTP(w, r)
			return
		}
		if time.Since(kept.(list).at) >= time.Minute {
			kept = renew(r.Host)
		}
		_, _ = w.Write(kept.(list).body)
	})
}

var topicName = regexp.MustCompile(`persistent://([^"]+)/topic-(\d+)`)

// asSegments renames the topics of a list. The cluster cannot serve the statistics of such a segment.
func asSegments(list []byte) []byte {
	return topicName.ReplaceAllFunc(list, func(name []byte) []byte {
		m := topicName.FindSubmatch(name)
		n, _ := strconv.Atoi(string(m[2])) // it has only digits
		return fmt.Appendf(nil, "segment://%s/wide/%04x-%04x-%d", m[1], n%0x10000, n%0x10000, n)
	})
}
