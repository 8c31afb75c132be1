package webclient_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// slowBrokers answer with their name after their delay. A delay of -1 is a load balancer whose first backend is frozen.
type slowBrokers struct {
	delays   map[string]time.Duration
	requests atomic.Int32
}

func (b *slowBrokers) RoundTrip(r *http.Request) (*http.Response, error) {
	delay := b.delays[r.URL.Host]
	if b.requests.Add(1) == 1 && delay < 0 {
		delay = time.Hour
	}
	select {
	case <-time.After(delay):
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	fmt.Fprint(w, r.URL.Host)
	response := w.Result()
	response.Request = r
	return response, nil
}

func TestReadsTakeTheFirstAnswer(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		name, urls string
		quick      bool
		a, b       time.Duration
		want       string // who answers the first and the second read, and when
	}{
		{"healthy", "a,b,c", false, s / 10, 0, "a 100ms a 200ms "},
		{"frozen", "a,b,c", false, time.Hour, 0, "b 1.5s b 1.5s "},
		{"starved, quick", "a,b,c", true, 5 * s, 0, "b 750ms b 750ms "},
		{"two frozen", "a,b,c", true, time.Hour, time.Hour, "c 2.25s c 2.25s "},
		{"the slow one is the only one", "a,b", false, 12 * s, time.Hour, "a 12s a 24s "},
		{"a load balancer", "a", true, -1, 0, "a 750ms a 750ms "},
	} {
		synctest.Test(t, func(t *testing.T) {
			brokers := &slowBrokers{delays: map[string]time.Duration{"a": c.a, "b": c.b}}
			client := newClient(t, webclient.Options{Transport: brokers}, "http://"+c.urls)
			got, began := "", time.Now()
			for range 2 {
				var name string
				err := client.Read(t.Context(), "read", webclient.Request{Quick: c.quick, Accept: webclient.Text(&name)})
				if err != nil {
					t.Fatal(c.name, err)
				}
				got += fmt.Sprint(name, " ", time.Since(began), " ")
			}
			if got != c.want {
				t.Errorf("%s: %s, want %s", c.name, got, c.want)
			}
		})
	}
}
