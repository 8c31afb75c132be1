package pulsar

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
	"github.com/ballast-lb/ballast/topics"
)

func ownershipTopic(t *testing.T) topics.Name {
	t.Helper()
	n, err := topics.ParseName(topics.ServiceUnitState)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// ask makes an admin that asks at an address.
func ask(t *testing.T, url string) admin {
	t.Helper()
	a, err := newAdmin(Options{AdminURL: url}.withDefaults())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = a.Close() })
	return a
}

func TestAdmin(t *testing.T) {
	const stats = "GET /admin/v2/persistent/pulsar/system/loadbalancer-service-unit-state/stats"
	n := ownershipTopic(t)
	f := fake.New(t)
	for path, answer := range map[string]string{
		"GET /admin/v2/schemas/pulsar/system/loadbalancer-service-unit-state/schema": `{"version":3,"type":"JSON",` +
			`"data":"{}","properties":{"a":"b"}}`,
		stats: `{"subscriptions":{"mine":{"consumers":[{},{}]},"idle":{"consumers":[]}}}`,
		"GET /admin/v2/non-persistent/a/b/c%2Fd%20e/stats": `{}`,
	} {
		f.On(path, fake.Text(200, answer))
	}
	for _, path := range []string{"non-persistent/a/b/none/stats", "schemas/a/b/none/schema"} {
		f.On("GET /admin/v2/"+path, fake.Reason(404, "Topic not found"))
	}
	a := ask(t, f.URL)
	if r, err := a.schema(t.Context(), n); err != nil || r.Version != 3 || r.Type != "JSON" || r.Data != "{}" ||
		r.Properties["a"] != "b" {
		t.Errorf("schema: %+v, %v", r, err)
	}
	for name, want := range map[string]int{"mine": 2, "idle": 0, "other": 0} {
		if got, err := a.consumers(t.Context(), n, name); got != want || err != nil {
			t.Errorf("consumers of %s: %d, %v, want %d", name, got, err, want)
		}
	}
	odd := topics.Name{Tenant: "a", Namespace: "b", Local: "c/d e"}
	none := topics.Name{Tenant: "a", Namespace: "b", Local: "none"}
	for topic, want := range map[topics.Name]bool{n: true, odd: true, none: false} {
		if got, err := a.exists(t.Context(), topic); got != want || err != nil {
			t.Errorf("%s exists: %v, %v, want %v", topic, got, err, want)
		}
	}
	if r, err := a.schema(t.Context(), none); r != nil || err != nil {
		t.Errorf("schema of a topic without one: %+v, %v", r, err)
	}
	if got, err := a.consumers(t.Context(), none, "mine"); got != 0 || err != nil {
		t.Errorf("consumers of no topic: %d, %v", got, err)
	}
}

// TestAdminFails: an error names the request and what the broker said; a topic is missing only where Pulsar says so.
func TestAdminFails(t *testing.T) {
	f := fake.New(t)
	a, n := ask(t, f.URL), topics.Name{Tenant: "a", Namespace: "b", Local: "c"}
	const path = "/admin/v2/non-persistent/a/b/c/stats"
	for want, answer := range map[string]http.HandlerFunc{
		"no luck":      fake.Reason(502, "\n --- no luck ---\n"),
		"Nothing here": fake.Text(404, "<html><title>Nothing here</title>"),
	} {
		f.On("GET "+path, answer)
		_, err := a.exists(t.Context(), n)
		if err == nil || !strings.Contains(err.Error(), f.URL+path) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := a.exists(ended, n); !errors.Is(err, context.Canceled) {
		t.Errorf("exists: %v, want context.Canceled", err)
	}
}

// The broker that serves a topic is asked where it can be reached, and not where it says it is.
func TestAdminOfBrokersElsewhere(t *testing.T) {
	const owner, path = "owner.invalid:8080", "/admin/v2/persistent/a/b/c/stats"
	f := fake.New(t)
	f.On("GET "+path, func(w http.ResponseWriter, r *http.Request) {
		if r.Host != owner {
			http.Redirect(w, r, "http://"+owner+path, http.StatusTemporaryRedirect)
		}
	})
	a, err := newAdmin(Options{AdminURL: f.URL,
		Addresses: map[string]string{owner: strings.TrimPrefix(f.URL, "http://")}}.withDefaults())
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	n := topics.Name{Tenant: "a", Namespace: "b", Local: "c", Persistent: true}
	if ok, err := a.exists(t.Context(), n); !ok || err != nil {
		t.Errorf("exists: %v, %v", ok, err)
	}
}

func TestPartitionedReportTopic(t *testing.T) {
	const path = "/admin/v2/non-persistent/pulsar/system/ballast-local-broker-data"
	n, _ := topics.ParseName(topics.LocalBrokerData)
	f := fake.New(t).On("GET "+path+"/stats", fake.Reason(404, "Topic not found")).
		On("GET "+path+"/partitioned-stats", fake.Text(200, `{"subscriptions":{"mine":{"consumers":[{}]}}}`))
	a := ask(t, f.URL)
	if got, err := a.consumers(t.Context(), n, "mine"); got != 1 || err != nil {
		t.Errorf("got %d consumers, %v, want 1", got, err)
	}
	if err := a.recreate(t.Context(), n); err != nil || strings.Contains(strings.Join(f.Requests(), " "), "PUT") {
		t.Errorf("%v after %q, want no attempt to create a topic that exists", err, f.Requests())
	}
	f.On("GET "+path+"/partitioned-stats", fake.Reason(404, "Topic not found"))
	for status, connect := range map[int]bool{204: true, 409: true, 403: true, 503: false} {
		f.On("PUT "+path, fake.Text(status, ""))
		if err := a.recreate(t.Context(), n); (err == nil) != connect {
			t.Errorf("after status %d: %v", status, err)
		}
	}
}

// A process that starts while a topic's bundle changes its owner must not fail. Other refusals are final.
func TestExistsWaitsForAnOwner(t *testing.T) {
	n := topics.Name{Tenant: "a", Namespace: "b", Local: "c"}
	for reason, want := range map[string]bool{"Can't find owner for topic non-persistent://a/b/c": true,
		"Namespace does not have any clusters configured": false} {
		f := fake.New(t)
		f.On("GET /admin/v2/non-persistent/a/b/c/stats", func(w http.ResponseWriter, r *http.Request) {
			if len(f.Requests()) < 3 {
				fake.Reason(412, reason)(w, r)
			}
		})
		if ok, err := ask(t, f.URL).exists(t.Context(), n); ok != want || (err == nil) != want {
			t.Errorf("%s: exists: %v, %v", reason, ok, err)
		}
	}
}

func TestATopicIsCreatedOnlyOnceItsBundleHasAnOwner(t *testing.T) {
	n, _ := topics.ParseName(topics.TrafficSamples)
	f := fake.New(t).On("PUT "+topicPath(n), fake.Text(204, ""))
	f.On("GET "+topicPath(n)+"/stats", func(w http.ResponseWriter, r *http.Request) {
		if len(f.Requests()) < 3 {
			fake.Reason(412, "Can't find owner for topic "+n.String())(w, r)
		} else {
			fake.Reason(404, "Topic not found")(w, r)
		}
	})
	err := ask(t, f.URL).recreate(t.Context(), n)
	if got := f.Requests(); err != nil || len(got) != 4 || !strings.HasPrefix(got[3], "PUT") {
		t.Errorf("%v after %q, want three reads and then the creation", err, got)
	}
}

func TestATopicIsCreatedAtItsOwner(t *testing.T) {
	for _, topic := range []string{topics.TrafficSamples, topics.LocalBrokerData} {
		n, _ := topics.ParseName(topic)
		path, missing := topicPath(n), fake.Reason(404, "Topic not found")
		owner := fake.New(t).On("GET "+path+"/stats", missing).On("PUT "+path, fake.Text(204, ""))
		redirect := http.RedirectHandler(owner.URL+path+"/stats?authoritative=false", http.StatusTemporaryRedirect)
		other := fake.New(t).On("GET "+path+"/stats", redirect.ServeHTTP).On("GET "+path+"/partitioned-stats", missing)
		err := ask(t, other.URL).recreate(t.Context(), n)
		if got := owner.Requests(); err != nil || len(got) != 2 || got[1] != "PUT "+path {
			t.Errorf("%v after the owner received %q, want a read and the creation", err, got)
		}
	}
}

func TestASilentOwnerGetsOneBackgroundRequest(t *testing.T) {
	n, _ := topics.ParseName(topics.TrafficSamples)
	stats, arrived := "GET "+topicPath(n)+"/stats", make(chan struct{}, 3)
	owner := fake.New(t).On(stats, func(_ http.ResponseWriter, r *http.Request) {
		arrived <- struct{}{}
		<-r.Context().Done()
	})
	other := fake.New(t).On(stats, fake.Redirect(owner.URL)).On("PUT "+topicPath(n), fake.Redirect(owner.URL))
	a := ask(t, other.URL)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		<-arrived
		cancel()
	}()
	_, _ = a.consumers(ctx, n, "mine") // it gives up once the owner has its request
	a.Options.ReadTimeout = 100 * time.Millisecond
	if err := a.recreate(t.Context(), n); err == nil || len(owner.Requests()) != 1 {
		t.Errorf("%v after %q, want a timeout after one request", err, owner.Requests())
	}
}
