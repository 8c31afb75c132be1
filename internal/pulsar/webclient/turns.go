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

const (
	// turnTimeouts is how long an unanswered request keeps its turn, in units of Options.ReadTimeout.
	turnTimeouts = 3
	// An owner whose last two answers each took slowTurn is left alone for slowRest. A single one can follow a
	// start or a pause.
	slowTurn, slowRest = time.Second, 10 * time.Second
	// slowLife is how long a slow answer is remembered. Its host may never be asked again.
	slowLife = 5 * time.Minute
)

// turns is the transport of requests with InTurn. A starved broker executes even those requests that were given up, on
// the thread that also unloads its bundles. A request therefore keeps its turn until the broker has answered, whether
// or not its caller still waits.
//
// Only the targets of redirects have turns, because any other address may be a proxy for many brokers.
type turns struct {
	next     http.RoundTripper
	limit    time.Duration
	requests fetch.Group

	mu     sync.Mutex
	owners map[string]*owner // by host, while one is being asked or is slow
}

type owner struct {
	turn chan struct{} // closed when it ends; nil = it is free
	slow bool          // its last answer was
	free time.Time     // when its last turn ended
}

// RoundTrip implements http.RoundTripper.
func (t *turns) RoundTrip(r *http.Request) (*http.Response, error) {
	o, err := t.take(r)
	if err != nil {
		return nil, err
	}
	if o == nil {
		return t.next.RoundTrip(r)
	}
	var response *http.Response
	answered := make(chan struct{})
	t.requests.Go(func(open context.Context) {
		defer t.forget(open, r.URL.Host)
		defer t.end(r.URL.Host)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), t.limit)
		defer cancel()
		defer context.AfterFunc(open, cancel)()
		began := time.Now()
		response, err = t.readWhole(r.WithContext(ctx))
		close(answered)
		took := time.Since(began)
		rest := took / 20 // the caller needs a moment to cancel its attempts through other addresses
		if o.slow && took >= slowTurn {
			rest = slowRest
		}
		o.slow = took >= slowTurn
		select {
		case <-time.After(rest):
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

// take waits for a request's turn. It returns nil if its host is not known to be an owner.
func (t *turns) take(r *http.Request) (*owner, error) {
	isOwner := r.Response != nil // it was redirected there
	for r.Context().Err() == nil {
		o, busy := t.tryTake(r.URL.Host, isOwner)
		if busy == nil {
			return o, nil
		}
		isOwner = true
		select {
		case <-busy:
		case <-r.Context().Done():
		}
	}
	return nil, r.Context().Err()
}

func (t *turns) tryTake(host string, isOwner bool) (o *owner, busy <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch o = t.owners[host]; {
	case o == nil && !isOwner:
		return nil, nil
	case o == nil:
		o = new(owner)
		t.owners[host] = o
	case o.turn != nil:
		return nil, o.turn
	}
	o.turn = make(chan struct{})
	return o, nil
}

func (t *turns) end(host string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	o := t.owners[host]
	close(o.turn)
	if o.turn, o.free = nil, time.Now(); !o.slow {
		delete(t.owners, host)
	}
}

// forget drops a slow owner once it has not been asked for slowLife.
func (t *turns) forget(ctx context.Context, host string) {
	idleFor := func(d time.Duration) bool {
		o := t.owners[host]
		return o != nil && o.turn == nil && time.Since(o.free) >= d
	}
	t.mu.Lock()
	kept := idleFor(0)
	t.mu.Unlock()
	if !kept {
		return
	}
	select {
	case <-time.After(slowLife):
	case <-ctx.Done():
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if idleFor(slowLife) {
		delete(t.owners, host)
	}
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
