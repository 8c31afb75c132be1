package promimport

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ballast-lb/ballast/internal/ops/promimport/promtest"
)

// behindProxy serves twoBrokers, except for the requests that the proxy answers itself, and counts all requests.
func behindProxy(proxy func(n int64, w http.ResponseWriter, r *http.Request) bool) (http.Handler, *atomic.Int64) {
	cluster, requests := twoBrokers(), new(atomic.Int64)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !proxy(requests.Add(1), w, r) {
			cluster.ServeHTTP(w, r)
		}
	}), requests
}

func parameter(r *http.Request, name string) int64 {
	x, _ := strconv.ParseFloat(r.FormValue(name), 64)
	return int64(x)
}

func TestBriefGatewayFaultDoesNotShortenQueries(t *testing.T) {
	healthy, usual := behindProxy(func(int64, http.ResponseWriter, *http.Request) bool { return false })
	mustImport(t, healthy, halfHour())
	for code, text := range map[int]string{504: "", 503: "upstream connect error, reset reason: connection timeout"} {
		for _, from := range []int64{1, 2, 4, 12, 30} {
			const failures = 6
			h, requests := behindProxy(func(n int64, w http.ResponseWriter, _ *http.Request) bool {
				if n < from || n >= from+failures {
					return false
				}
				http.Error(w, text, code)
				return true
			})
			mustImport(t, h, halfHour()).expect(t, "0: "+steady)
			if extra := requests.Load() - usual.Load(); extra > 2*failures {
				t.Errorf("HTTP %d from request %d on cost %d more requests", code, from, extra)
			}
		}
	}
}

func TestQueriesThatAlwaysTimeOutAreDivided(t *testing.T) {
	h, _ := behindProxy(func(_ int64, w http.ResponseWriter, r *http.Request) bool {
		long := parameter(r, "end")-parameter(r, "start") > 4*parameter(r, "step")
		if long {
			w.WriteHeader(http.StatusGatewayTimeout)
		}
		return long
	})
	mustImport(t, h, halfHour()).expect(t, "0: "+steady)
	expectFailure(t, Access{URL: serve(t, answering(504, ""))}, "is failing or hit a query limit (HTTP 504")
}

func TestQuerySizeGrowsAgain(t *testing.T) {
	var q querySize
	succeed := func() (n int) {
		for size := q.get(); q.get() == size && n < 1000; n++ {
			q.answered(size)
		}
		return n
	}
	q.refused(120)
	q.refused(120) // a query that ran at the same time
	if n := succeed(); n != 8 || q.get() != 120 {
		t.Errorf("the size is %d after %d successes, want 120 after 8", q.get(), n)
	}
	q.refused(120)
	if n := succeed(); n != 16 {
		t.Errorf("after a second refusal it grew after %d successes, want 16", n)
	}
}

func TestRetryIsAnnouncedOnce(t *testing.T) {
	server, err := Open(Access{URL: serve(t, answering(503, ""))})
	check(t, err)
	defer server.Close()
	var told []string
	server.firstRetry, server.Retrying = time.Microsecond, func(err error) { told = append(told, err.Error()) }
	if _, err := Prepare(t.Context(), server, halfHour()); err == nil || !slices.Equal(told, []string{err.Error()}) {
		t.Errorf("told %q, and failed with %v", told, err)
	}
}

func TestFrontendThatAlignsRangesChangesNothing(t *testing.T) {
	aligning, _ := behindProxy(func(_ int64, _ http.ResponseWriter, r *http.Request) bool {
		if step := parameter(r, "step"); step > 0 {
			for _, end := range []string{"start", "end"} {
				if parameter(r, end)%step != 0 {
					t.Errorf("%s is no multiple of the step: %v", end, r.Form)
				}
				r.Form.Set(end, fmt.Sprint(parameter(r, end)/step*step))
			}
		}
		return false
	})
	for _, until := range []int64{minute(600), minute(601) + 17, minute(607)} {
		o := halfHour()
		o.Last, o.Until = 8*time.Hour, time.Unix(until, 0)
		got, want := mustImport(t, aligning, o), mustImport(t, twoBrokers(), o)
		if diff := cmp.Diff(want.Result, got.Result); diff != "" || got.Samples < 480 {
			t.Errorf("until %d: %d samples (-direct +aligned):\n%s", until, got.Samples, diff)
		}
	}
}

func TestProcessMetricsAreReadOnlyForBrokers(t *testing.T) {
	var queries atomic.Int64
	h, _ := behindProxy(func(_ int64, _ http.ResponseWriter, r *http.Request) bool {
		if query := r.FormValue("query"); strings.Contains(query, "process_") {
			if queries.Add(1); !strings.Contains(query, "instance=~") {
				t.Errorf("%s reads every process", query)
			}
		}
		return false
	})
	if mustImport(t, h, halfHour()); queries.Load() < 3 {
		t.Errorf("only %d queries read process metrics", queries.Load())
	}
}

func TestQueriesOfManyBrokersFitAProxysURLLimit(t *testing.T) {
	s := twoBrokers()
	for i := 3; i <= 120; i++ { // only these lack bundle metrics
		target := at(i)
		target["instance"] = fmt.Sprintf("pulsar-broker-%d.pulsar-broker.pulsar.svc.cluster.local:8080", i)
		s.Broker(target, fmt.Sprint("b", i), constant(20))
		s.Topic(target, fmt.Sprintf("persistent://t/n%d/x", i), constant(100))
	}
	o := halfHour()
	o.Last = 4 * time.Minute
	r := mustImport(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(r.RequestURI) > 8000 {
			w.WriteHeader(http.StatusRequestURITooLong)
			return
		}
		s.ServeHTTP(w, r)
	}), o)
	if bundles := len(r.samples(t)[0].Bundles); r.Brokers != 120 || bundles < 120 {
		t.Errorf("%d brokers with %d bundles, want 120 with one each", r.Brokers, bundles)
	}
}

func TestAnotherClusterAtTheSameAddressesDoesNotHideFailedScrapes(t *testing.T) {
	s, o := twoBrokers(), halfHour()
	s.Broker(at(3), "b3", constant(20).Except(minute(10), minute(15)))
	west := at(3)
	west["cluster"] = "west"
	s.Broker(west, "w3", constant(20))
	o.Selector = Selector{`cluster="east"`}
	mustImport(t, s, o).says(t, "of the scrapes in the brokers' job failed")
}

func TestRangeWithoutAThanosStoreIsEmpty(t *testing.T) {
	expectFailure(t, Access{URL: serve(t, answering(200, `{"status":"success","data":{"resultType":"matrix",`+
		`"result":[]},"warnings":["No StoreAPIs matched for this query"]}`))}, "no series of Pulsar brokers")
}

func TestLatestVersionDecidesTheAssumedBundles(t *testing.T) {
	for _, c := range []struct {
		versions         []string
		defaultBundles   bool
		version, bundles string
	}{
		{[]string{"4.2.9", "4.2.12", "unknown"}, true, "4.2.12", "4"},
		{[]string{"4.2.4", "5.0.1"}, true, "5.0.1", "32"},
		{[]string{"5.0.1"}, false, "5.0.1", "4"},
	} {
		cluster := &promtest.Server{Scrape: 60}
		cluster.Broker(at(1), "b1", constant(20))
		for _, v := range c.versions {
			cluster.Add("pulsar_version_info", constant(1), at(1), promtest.Labels{"version": v})
		}
		server, err := Open(Access{URL: serve(t, cluster)})
		check(t, err)
		o := halfHour()
		o.DefaultBundles = c.defaultBundles
		im, err := Prepare(t.Context(), server, o)
		server.Close()
		check(t, err)
		if got := im.Start().PulsarVersion; got != c.version || fmt.Sprint(im.o.Bundles) != c.bundles {
			t.Errorf("%v: version %s with %d bundles, want %s with %s", c.versions, got, im.o.Bundles, c.version, c.bundles)
		}
	}
}
