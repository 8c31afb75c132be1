package admin_test

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient/fake"
)

// control asks a real cluster through this client.
var _ cluster.Cluster = (*admin.Client)(nil)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// is checks the kind of an error.
func is(t *testing.T, err error, kind webclient.Kind) {
	t.Helper()
	if !errors.Is(err, kind) {
		t.Errorf("%v: want %s", err, kind)
	}
}

func TestNoClientOfBadOptions(t *testing.T) {
	if c, err := admin.New(webclient.Options{}); c != nil || err == nil {
		t.Errorf("%v, %v: want an error alone", c, err)
	}
}

func newClient(t *testing.T, o webclient.Options, urls ...string) *admin.Client {
	t.Helper()
	o.URLs = urls
	o.RetryWait = time.Millisecond
	c, err := admin.New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

var errRefused = &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}

// inMemory returns a transport that takes the requests for all hosts to a handler. It has no sockets, so it works in a
// synctest bubble, where a slow machine cannot use up the client's time limits.
func inMemory(t *testing.T, h http.Handler) http.RoundTripper {
	return httptest.NewTestServer(t, h).Client().Transport
}

// One address is enough to begin with: when it is gone, or hangs, the brokers of the registry are asked.
func TestOtherBrokersAreLearned(t *testing.T) {
	const first, second, leader = "a:8080", "b:8080", "/admin/v2/brokers/leaderBroker"
	for _, gone := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			brokers := http.NewServeMux()
			brokers.Handle("GET a/admin/v2/brokers", fake.Text(200, fmt.Sprintf(`[%q,%q]`, first, second)))
			brokers.Handle("GET a"+leader, fake.Hang(t))
			brokers.Handle("GET b"+leader, fake.Text(200, `{"brokerId":"b:1"}`))
			var closed atomic.Bool
			refuse := func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
				if r.URL.Host == first && closed.Load() {
					return nil, errRefused
				}
				return next.RoundTrip(r)
			}
			client := newClient(t, webclient.Options{Retries: -1, Transport: inMemory(t, brokers), Intercept: refuse},
				"http://"+first)
			if _, err := client.BrokerIDs(t.Context()); err != nil {
				t.Fatal(err)
			}
			closed.Store(gone)
			begun := time.Now()
			for range 3 {
				if id, err := client.Leader(t.Context()); err != nil || id != "b:1" {
					t.Fatalf("gone %v: leader %q, %v", gone, id, err)
				}
			}
			if took := time.Since(begun); took > 10*time.Second { // who answered last is asked first
				t.Errorf("gone %v: three answers took %v", gone, took)
			}
		})
	}
}

// TestAddresses: brokers name addresses that are not reached from here; requests go elsewhere under the same name.
func TestAddresses(t *testing.T) {
	f := fake.New(t)
	var host atomic.Value
	f.On("GET /admin/v2/brokers/version", func(w http.ResponseWriter, r *http.Request) {
		host.Store(r.Host)
		fake.Text(200, "4.2.4")(w, r)
	})
	client := newClient(t, webclient.Options{Addresses: map[string]string{"broker-0.internal:8080": f.ID(),
		"entry.internal:80": f.ID()}}, "http://entry.internal")
	f.On("GET /admin/v2/brokers", fake.Redirect("http://broker-0.internal:8080/x"))
	f.On("GET /x/admin/v2/brokers", fake.Text(200, `["broker-0.internal:8080"]`))
	ids, err := client.BrokerIDs(t.Context())
	if err != nil || len(ids) != 1 {
		t.Fatal(ids, err)
	}
	v, err := client.Version(t.Context(), ids[0])
	if err != nil || v != "4.2.4" || host.Load() != "broker-0.internal:8080" {
		t.Errorf("%q, %v, host %v", v, err, host.Load())
	}
}
