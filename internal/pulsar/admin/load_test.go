package admin_test

import (
	"encoding/json"
	"errors"
	"math"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
)

func TestLoadReports(t *testing.T) {
	f := broker(t)
	client := newClient(t, webclient.Options{}, f.URL)
	const path = "GET /admin/v2/broker-stats/load-report"
	f.On(path, fake.Text(200, sample(t, "load-report-modular.json")))
	r, err := client.LoadReport(t.Context(), f.ID())
	if err != nil || r.Simple != nil || r.Local == nil || !sameJSON(t, sample(t, "load-report-modular.json"), r.Local) {
		t.Errorf("%+v, %v", r, err)
	}
	f.On(path, fake.Text(200, sample(t, "load-report-simple.json")))
	r, err = client.LoadReport(t.Context(), f.ID())
	if err != nil || r.Local != nil || r.Simple == nil || r.Simple.Name != "127.0.0.1:18081" {
		t.Errorf("%+v, %v", r, err)
	}
	f.On(path, fake.Text(500, sample(t, "load-report-extensible.json")))
	_, err = client.LoadReport(t.Context(), f.ID())
	is(t, err, webclient.Unsupported)
	for _, bad := range []string{"", "[]", "null", "{", `{"cpu":7}`} {
		f.On(path, fake.Text(200, bad))
		_, err = client.LoadReport(t.Context(), f.ID())
		is(t, err, webclient.BadAnswer)
	}
	_, err = client.LoadReport(t.Context(), "no port")
	is(t, err, webclient.BadRequest)
}

func sameJSON(t *testing.T, want string, v any) bool {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	var a, c map[string]any
	if json.Unmarshal([]byte(want), &a) != nil || json.Unmarshal(b, &c) != nil {
		t.Fatal("no JSON")
	}
	return cmp.Equal(a["cpu"], c["cpu"]) && cmp.Equal(a["lastStats"], c["lastStats"])
}

func TestEstimateLoad(t *testing.T) {
	f := broker(t).On("GET /metrics/", fake.Text(200, sample(t, "metrics.prom"))).On("GET /admin/v2/broker-stats/topics",
		fake.Text(200, sample(t, "topics.json")))
	now := time.Now().UnixMilli()
	client := newClient(t, webclient.Options{}, f.URL)
	d, top, err := client.EstimateLoad(t.Context(), f.ID())
	if err != nil {
		t.Fatal(err)
	}
	near := func(what string, got, want float64) {
		t.Helper()
		if math.Abs(got-want) > 1e-6*math.Abs(want) {
			t.Errorf("%s is %v, want %v", what, got, want)
		}
	}
	near("cpu", d.CPU.Usage, 72.17786)
	near("memory", d.Memory.Usage, 32.64801)
	near("maxResourceUsage", d.MaxResourceUsage, 0.7217786)
	near("weightedMaxEMA", d.WeightedMaxEMA, 0.721778564453125)
	near("msgRateIn", d.MsgRateIn, 56.24+56.25+56.234)
	near("msgThroughputOut", d.MsgThroughputOut, 30541.046+30544.503+30535.768)
	if d.BundleCount != 3 || d.Topics != 9 || d.UpdatedAt < now || d.ReportedAt != d.UpdatedAt ||
		d.BandwidthIn.Limit != 100 {
		t.Errorf("%+v", d)
	}
	if len(top) != 2 { // loadBalancerMaxNumberOfBundlesInBundleLoadReport
		t.Fatalf("%+v", top)
	}
	s := top[0].Stats
	if math.Abs(s.MsgRateIn-56.24) > 0.02 || s.Topics != 3 || s.ProducerCount != 3 || s.ConsumerCount != 3 {
		t.Errorf("%+v", top)
	}
	topics, err := client.TopicStats(t.Context(), f.ID())
	if err != nil || len(topics) != 9 || topics[0].Bundle != "public/h2/0x90000000_0xa0000000" ||
		topics[0].Producers != 1 || topics[0].Consumers != 1 {
		t.Errorf("%d, %v", len(topics), err)
	}
	for i := 1; i < len(topics); i++ {
		if topics[i-1].Bundle+topics[i-1].Topic >= topics[i].Bundle+topics[i].Topic {
			t.Errorf("not ordered: %v", topics)
		}
	}
}

func TestEstimateLoadFromBadAnswers(t *testing.T) {
	metrics, topics := sample(t, "metrics.prom"), sample(t, "topics.json")
	withoutMemory := strings.ReplaceAll(metrics, "pulsar_lb_memory_usage", "pulsar_lb_other")
	for name, c := range map[string]struct{ metrics, topics, config string }{
		"no metrics":     {"hello", topics, runtimeConfig},
		"empty":          {"", topics, runtimeConfig},
		"a metric fewer": {withoutMemory, topics, runtimeConfig},
		"broken metric":  {metrics + "\npulsar_lb_cpu_usage{ 7\n", topics, runtimeConfig},
		"garbage topics": {metrics, "garbage", runtimeConfig},
		"half of topics": {metrics, topics[:len(topics)/2], runtimeConfig},
		"no range":       {metrics, `{"t/ns":{"all":{}}}`, runtimeConfig},
		"another form":   {metrics, `{"t/ns":[]}`, runtimeConfig},
		"negative report": {metrics, topics, strings.Replace(runtimeConfig, `InBundleLoadReport":"2"`,
			`InBundleLoadReport":"two"`, 1)},
	} {
		t.Run(name, func(t *testing.T) {
			f := broker(t).On("GET /metrics/", fake.Text(200, c.metrics)).On("GET /admin/v2/broker-stats/topics",
				fake.Text(200, c.topics)).
				On("GET /admin/v2/brokers/configuration/runtime", fake.Text(200, c.config))
			_, top, err := newClient(t, webclient.Options{}, f.URL).EstimateLoad(t.Context(), f.ID())
			if top != nil || !errors.Is(err, webclient.BadAnswer) {
				t.Errorf("%v, %v", top, err)
			}
		})
	}
	// A usage that is not known is not 0.
	unknown := strings.Replace(metrics, "72.17786", "NaN", 1)
	f := broker(t).
		On("GET /metrics/", fake.Text(200, unknown)).
		On("GET /admin/v2/broker-stats/topics", fake.Text(200, "{}"))
	d, top, err := newClient(t, webclient.Options{}, f.URL).EstimateLoad(t.Context(), f.ID())
	if err != nil || d.CPU.Limit != -1 || d.Memory.Limit != 100 || len(top) != 0 || d.BundleCount != 0 {
		t.Errorf("%+v, %v, %v", d, top, err)
	}
}

// The fixture is the /metrics response of a Pulsar 4.2.4 broker whose topics have nine subscriptions.
func TestCounters(t *testing.T) {
	f := fake.New(t).On("GET /metrics/", gzipped("testdata/fan-out-metrics.txt.gz"))
	c := newClient(t, webclient.Options{}, f.URL)
	if got, err := c.Counters(t.Context(), f.ID()); err != nil || got.Latency != 192.427 || got.Connections != 11 {
		t.Errorf("got %+v, %v, want 192.427 ms and 11 connections", got, err)
	}
	f.On("GET /metrics/", fake.Text(200, "# TYPE x summary\npulsar_broker_publish_latency{quantile=\"0.99\"} NaN\n"))
	if got, err := c.Counters(t.Context(), f.ID()); err != nil || got != (cluster.Counters{Latency: -1, Connections: -1}) {
		t.Errorf("without producers: got %+v, %v, want both unknown", got, err)
	}
}

// The fixture is the topic statistics of the same broker.
func TestBundleStatsCountEverySubscription(t *testing.T) {
	f := fake.New(t).On("GET /admin/v2/broker-stats/topics", gzipped("testdata/fan-out-topics.json.gz"))
	stats, err := newClient(t, webclient.Options{}, f.URL).BundleStats(t.Context(), f.ID())
	var in, out float64
	for _, s := range stats {
		if !strings.HasPrefix(s.Bundle, "pulsar/") {
			in, out = in+s.Stats.MsgRateIn, out+s.Stats.MsgRateOut
		}
	}
	if err != nil || !(out > 8.5*in && out < 9.5*in) {
		t.Errorf("%v msg/s in and %v out (%v), want a fan-out of nine", in, out, err)
	}
}

func gzipped(file string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		http.ServeFile(w, r, file)
	}
}

func TestEstimateLoadAsksAgainIfTheMetricsChangeMeanwhile(t *testing.T) {
	var failed atomic.Bool
	metrics := fake.Text(200, sample(t, "metrics.prom"))
	f := broker(t).On("GET /metrics/", func(w http.ResponseWriter, r *http.Request) {
		if failed.Swap(true) {
			metrics(w, r)
		} else {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}).On("GET /admin/v2/broker-stats/topics", fake.Text(200, sample(t, "topics.json")))
	if d, _, err := newClient(t, webclient.Options{}, f.URL).EstimateLoad(t.Context(), f.ID()); d.CPU.Usage == 0 {
		t.Errorf("%+v, %v", d, err)
	}
}
