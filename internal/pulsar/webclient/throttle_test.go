package webclient_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// limitedBroker answers its first request with 429.
type limitedBroker struct {
	retryAfter string
	began      time.Time
	requests   []string
}

func (b *limitedBroker) RoundTrip(r *http.Request) (*http.Response, error) {
	b.requests = append(b.requests, fmt.Sprint(r.URL.Host, " ", time.Since(b.began)))
	w := httptest.NewRecorder()
	if len(b.requests) == 1 {
		w.Header().Set("Retry-After", b.retryAfter)
		w.WriteHeader(http.StatusTooManyRequests)
	}
	response := w.Result()
	response.Request = r
	return response, nil
}

func TestRateLimitedReadWaitsForTheSameBroker(t *testing.T) {
	for retryAfter, pause := range map[string]string{"": "1s", "soon": "1s", "-3": "1s", "7": "7s", "86400": "1m0s",
		"Sat, 01 Jan 2000 00:00:20 GMT": "20s"} {
		synctest.Test(t, func(t *testing.T) {
			broker := &limitedBroker{retryAfter: retryAfter, began: time.Now()}
			c, err := webclient.New(webclient.Options{URLs: []string{"http://a.test,b.test"}, Transport: broker})
			if err == nil {
				err = c.Read(t.Context(), "read", webclient.Get("/", nil))
			}
			if want := []string{"a.test 0s", "a.test " + pause}; err != nil || !slices.Equal(broker.requests, want) {
				t.Errorf("Retry-After %q: requests %v, error %v, want %v", retryAfter, broker.requests, err, want)
			}
		})
	}
}
