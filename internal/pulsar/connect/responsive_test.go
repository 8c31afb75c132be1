package connect

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// oneFrozen are three brokers, of which the one with the stored host name never answers.
type oneFrozen struct{ atomic.Value }

func (f *oneFrozen) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Hostname() == f.Load() {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	fmt.Fprint(w, map[string]string{"brokers": `["a:80","b:80","c:80"]`, "ready": "ok",
		"runtime": `{"brokerServicePort":"Optional[6650]"}`}[path.Base(r.URL.Path)])
	response := w.Result()
	response.Request = r
	return response, nil
}

func TestTheResponsiveBrokerIsKeptUntilItFreezes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var brokers oneFrozen
		brokers.Store("a")
		client, err := admin.New(webclient.Options{URLs: []string{"http://a:80,b:80"}, Transport: &brokers})
		if err != nil {
			t.Fatal(err)
		}
		finder := brokerFinder{admin: client, serviceURL: "pulsar://a:6650"}
		for range 10 {
			began := time.Now()
			b, err := finder.find(t.Context())
			if err != nil || b.Admin.Hostname() == brokers.Load() || b.Service != b.Admin.Hostname()+":6650" || !b.Direct ||
				time.Since(began) > 1500*time.Millisecond {
				t.Fatalf("%s is frozen: found %+v after %v: %v", brokers.Load(), b, time.Since(began), err)
			}
			if again, err := finder.find(t.Context()); err != nil || again != b {
				t.Fatalf("changed from %+v to %+v: %v", b, again, err)
			}
			brokers.Store(b.Admin.Hostname())
		}
	})
}

func TestAProxyIsToldFromABroker(t *testing.T) {
	ids := []string{"127.0.0.2:8080", "127.0.0.3:8080"}
	for url, want := range map[string]bool{"pulsar://127.0.0.9:6650,127.0.0.3:6650/": true, "pulsar://127.0.0.9": false} {
		if got := namesBrokers(t.Context(), url, ids); got != want {
			t.Errorf("%s names brokers: %t", url, got)
		}
	}
}
