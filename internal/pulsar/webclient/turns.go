package webclient

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/internal/util/fetch"
)

// turnTimeouts is how long an unanswered request keeps its turn, in units of Options.ReadTimeout.
const turnTimeouts = 3

// turns is the transport of requests with InTurn. A starved broker executes even those requests that were given up, on
// the thread that also unloads its bundles. A request therefore keeps its turn until the broker has answered, whether
// or not its caller still waits.
//
// Only the targets of redirects have turns, because any other address may be a proxy for many brokers.
type turns struct {
	next     http.RoundTripper
	limit    time.Duration
	requests fetch.Group

	mu    sync.Mutex
	taken map[string]chan struct{} // by host; closed when the turn ends
}

// RoundTrip implements http.RoundTripper.
func (t *turns) RoundTrip(r *http.Request) (*http.Response, error) {
	redirected := r.Response != nil
	if err := t.await(r.Context(), r.URL.Host, redirected); err != nil {
		return nil, err
	}
	if !redirected {
		return t.next.RoundTrip(r)
	}
	var response *http.Response
	var err error
	answered := make(chan struct{})
	t.requests.Go(func(open context.Context) {
		defer t.end(r.URL.Host)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), t.limit)
		defer cancel()
		defer context.AfterFunc(open, cancel)()
		began := time.Now()
		response, err = t.readWhole(r.WithContext(ctx))
		close(answered)
		select { // the caller needs a moment to cancel its attempts through other addresses
		case <-time.After(time.Since(began) / 20):
		case <-ctx.Done():
		}
	})
	select {
	case <-answered:
		return response, err
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

// await waits until no request has a host's turn, and then takes it if told to.
func (t *turns) await(ctx context.Context, host string, take bool) error {
	for ctx.Err() == nil {
		t.mu.Lock()
		ended, taken := t.taken[host]
		if take && !taken {
			t.taken[host] = make(chan struct{})
		}
		t.mu.Unlock()
		if !taken {
			return nil
		}
		select {
		case <-ended:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

func (t *turns) end(host string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	close(t.taken[host])
	delete(t.taken, host)
}

// readWhole returns a response that no longer depends on its connection.
func (t *turns) readWhole(r *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer+1))
	if err != nil {
		return nil, err
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}
