package webclient_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// redirecting brokers send every request to the owner, which alone counts it.
type redirecting struct {
	slowBrokers
	owner atomic.Value
}

func (b *redirecting) RoundTrip(r *http.Request) (*http.Response, error) {
	owner := b.owner.Load().(string)
	if r.URL.Host == owner {
		return b.slowBrokers.RoundTrip(r)
	}
	w := httptest.NewRecorder()
	http.Redirect(w, r, "http://"+owner, http.StatusTemporaryRedirect)
	response := w.Result()
	response.Request = r
	return response, nil
}

// besideSlowOwner returns brokers of which c owns a topic, and a read of it that gives up after 10s.
func besideSlowOwner(t *testing.T, delay time.Duration) (*redirecting, func() (string, error)) {
	brokers := &redirecting{slowBrokers: slowBrokers{delays: map[string]time.Duration{"c": delay}}}
	brokers.owner.Store("c")
	client := newClient(t, webclient.Options{Transport: brokers, ReadTimeout: 15 * time.Second}, "http://a,b,c")
	t.Cleanup(func() { _ = client.Close() })
	return brokers, func() (name string, err error) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		err = client.Read(ctx, "read", webclient.Request{InTurn: true, Accept: webclient.Text(&name)})
		return name, err
	}
}

func TestASlowOwnerIsAskedOnceThroughAllAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		brokers, read := besideSlowOwner(t, 8*time.Second)
		name, err := read()
		if time.Sleep(time.Minute); name != "c" || err != nil || brokers.requests.Load() != 1 {
			t.Errorf("%q, %v after %d requests, want c after one", name, err, brokers.requests.Load())
		}
	})
}

func TestAnUnansweredRequestHoldsBackOnlyThoseToItsOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		brokers, read := besideSlowOwner(t, time.Hour)
		for i := range 4 {
			if _, err := read(); !errors.Is(err, context.DeadlineExceeded) || brokers.requests.Load() != 1 {
				t.Fatalf("read %d: %v after %d requests, want a timeout after one", i, err, brokers.requests.Load())
			}
		}
		if _, _ = read(); brokers.requests.Load() == 1 {
			t.Error("the owner was not asked again after 45s")
		}
		brokers.owner.Store("b")
		began := time.Now()
		if name, err := read(); name != "b" || time.Since(began) > 0 {
			t.Errorf("the next owner: %q, %v after %v", name, err, time.Since(began))
		}
	})
}

func TestOnlyAnOwnerThatStaysSlowGetsARest(t *testing.T) {
	for delay, want := range map[time.Duration]int32{950 * time.Millisecond: 61, 2 * time.Second: 6} {
		synctest.Test(t, func(t *testing.T) {
			brokers, read := besideSlowOwner(t, delay)
			var callers sync.WaitGroup
			end := time.Now().Add(time.Minute)
			for range 4 {
				callers.Go(func() {
					for time.Now().Before(end) {
						_, _ = read()
					}
				})
			}
			if time.Sleep(time.Minute); brokers.requests.Load() != want {
				t.Errorf("with answers after %v: %d requests in a minute, want %d", delay, brokers.requests.Load(), want)
			}
			callers.Wait()
		})
	}
}
