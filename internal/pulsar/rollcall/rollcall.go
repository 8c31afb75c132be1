// Package rollcall bounds how long a command that only reads waits for a sick broker, or in an outage.
package rollcall

import (
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/util/fetch"
)

const (
	// CommandPatience is how long a command that only reads waits for a broker while the others answer.
	CommandPatience = 3 * time.Second

	// The pause between two rounds is rollCallEvery, or pausePerBroker for each broker if that is longer.
	rollCallEvery, pausePerBroker = 500 * time.Millisecond, 10 * time.Millisecond
	// A round is due once a read has taken slowRead. Otherwise the pause is quietFactor times as long.
	slowRead, quietFactor = 250 * time.Millisecond, 4
	// A starved broker can answer each of many requests just in time. Answers that take lateAnswer or more therefore use
	// up CommandPatience, down to leastPatience. A longer patience was asked for, and holds for every request.
	lateAnswer, leastPatience = 500 * time.Millisecond, time.Second
	// peerFactor is how many times as long as half of the brokers one must take before it is abandoned.
	peerFactor = 3
	// readsAfter is how long reads may go on after a broker was abandoned, because other brokers can be waiting for it.
	// A read that starts later gets lateRead.
	readsAfter, lateRead = 2 * time.Second, time.Second
)

// RollCall keeps a starved or frozen broker from delaying a command. While a read is slow, it sends every broker a
// trivial request up to twice a second, and abandons for good a broker that takes too long while half of them answer.
// All reads that need that broker, also through a redirect or a topic, then fail at once and name it. Slowness that
// brokers share, or that of a large answer, abandons nobody. A nil RollCall abandons nobody either.
type RollCall struct {
	patience time.Duration
	spent    map[string]time.Duration // by id: on late answers; only round uses it
	calls    fetch.Group
	slow     chan struct{} // holds one if a read has been slow since the last round began

	mu        sync.Mutex
	ids       map[string]string // host:port of a broker's admin API to its id
	abandoned map[string]bool   // by id
	topics    map[string]string // by local name: why a topic was given up
	outage    map[string]error  // by id: the health checks' failures; nil = no outage was found
	deadline  time.Time         // of reads; zero until a broker is abandoned or an outage is found
	changed   chan struct{}     // closed and replaced when either happens
}

// calledKey marks the context of a roll call's request. Its value is the broker's id.
type calledKey struct{}

// independentKey marks the context of reads for which a broker needs neither another broker nor storage.
type independentKey struct{}

// Independent exempts reads from the deadline that follows an outage or another broker's silence. They still end when
// their own broker is abandoned.
func Independent(ctx context.Context) context.Context {
	return context.WithValue(ctx, independentKey{}, true)
}

// New returns a roll call that waits so long for a broker while the others answer.
func New(patience time.Duration) *RollCall {
	return &RollCall{patience: patience, spent: map[string]time.Duration{},
		ids: map[string]string{}, abandoned: map[string]bool{}, topics: map[string]string{},
		changed: make(chan struct{}), slow: make(chan struct{}, 1)}
}

// Start calls the roll until Stop is called. The client's requests must go through Intercept.
func (r *RollCall) Start(client *admin.Client) {
	r.calls.Go(func(ctx context.Context) {
		var ids []string
		for {
			if len(ids) == 0 { // once, because the list can come from the slow broker
				ids, _ = client.BrokerIDs(ctx) // an error fails the command too
			}
			pause := max(rollCallEvery, time.Duration(len(ids))*pausePerBroker)
			select {
			case <-r.slow:
			case <-time.After((quietFactor - 1) * pause): // a subscription can wait without any request
			case <-ctx.Done():
				return
			}
			r.round(ctx, client, ids)
			if (cluster.SystemClock{}).Sleep(ctx, pause) != nil {
				return
			}
		}
	})
}

// timed makes rounds due for as long as a read is slow. Its context must end with it.
func (r *RollCall) timed(ctx context.Context) {
	time.AfterFunc(slowRead, func() {
		if ctx.Err() != nil {
			return
		}
		select {
		case r.slow <- struct{}{}:
		default:
		}
		r.timed(ctx)
	})
}

// Stop cancels the roll call's requests and waits for them.
func (r *RollCall) Stop() { r.calls.Close() }

func (r *RollCall) round(ctx context.Context, client *admin.Client, ids []string) {
	var calls sync.WaitGroup
	defer calls.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	gone, _, _ := r.state()
	began, waiting, ended := time.Now(), map[string]bool{}, make(chan string, len(ids))
	for _, id := range ids {
		if !slices.Contains(gone, id) {
			waiting[id] = true
			calls.Go(func() {
				_ = client.Ready(context.WithValue(ctx, calledKey{}, id), id) // a quick error delays nobody
				ended <- id
			})
		}
	}
	var overdue <-chan time.Time
	var usual time.Duration // until half of the brokers had answered
	for answers := 1; len(waiting) > 0; answers++ {
		var id string
		select {
		case id = <-ended:
			delete(waiting, id)
		case <-overdue:
			r.abandon(waiting)
			return
		}
		took := time.Since(began)
		switch {
		case 2*answers < len(ids):
			continue
		case overdue == nil:
			usual = took
		case took >= max(lateAnswer, peerFactor*usual) && r.patience == CommandPatience:
			r.spent[id] += took
		}
		limit := max(leastPatience, peerFactor*usual)
		for id := range waiting {
			limit = max(limit, r.patience-r.spent[id])
		}
		overdue = time.After(limit - took)
	}
}

func (r *RollCall) abandon(ids map[string]bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.Copy(r.abandoned, ids)
	r.hurry(readsAfter)
}

// hurry sets the deadline of reads unless they have one, and tells those in flight. The caller holds mu.
func (r *RollCall) hurry(grace time.Duration) {
	if r.deadline.IsZero() {
		r.deadline = time.Now().Add(grace)
	}
	close(r.changed)
	r.changed = make(chan struct{})
}

// state returns the abandoned brokers in order, the deadline of reads, and a channel that is closed when they change.
func (r *RollCall) state() (abandoned []string, deadline time.Time, changed <-chan struct{}) {
	if r == nil {
		return nil, time.Time{}, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Sorted(maps.Keys(r.abandoned)), r.deadline, r.changed
}

// Incident returns why a command has stopped waiting for slow reads, or "" if it has not.
func (r *RollCall) Incident() string {
	abandoned, deadline, _ := r.state()
	if deadline.IsZero() {
		return ""
	}
	return incident(abandoned)
}

// incident names the abandoned brokers, or the outage if there are none.
func incident(abandoned []string) string {
	if len(abandoned) == 0 {
		return "all brokers fail their health check"
	}
	return strings.Join(abandoned, ", ") + " did not answer in time"
}

// silence is the error of a read that was given up because of some brokers, or because of an outage.
func silence(ids ...string) *webclient.Error {
	return &webclient.Error{Kind: webclient.Timeout, Temporary: true, Err: webclient.ErrAbandoned, Reason: incident(ids)}
}

// bound returns a context for one read, whose cause says why the read was given up. Once brokers are abandoned, needs
// is asked whether the read depends on one, and returns an error if so.
func (r *RollCall) bound(ctx context.Context, needs func(context.Context) error) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	least := time.Now().Add(lateRead)
	go func() { // ends with ctx
		var late *time.Timer
		for ctx.Err() == nil {
			abandoned, deadline, changed := r.state()
			if !deadline.IsZero() && late == nil && ctx.Value(independentKey{}) == nil {
				why := silence(abandoned...)
				if len(abandoned) > 0 {
					why.Reason = "it may be waiting for another broker: " + why.Reason
				}
				why.Temporary = false // every address would wait as well
				late = time.AfterFunc(max(time.Until(deadline), time.Until(least)), func() { cancel(why) })
				defer late.Stop()
			}
			if len(abandoned) > 0 {
				if err := needs(ctx); err != nil {
					cancel(err)
				}
			}
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

// refuse returns an error if a request is for an abandoned broker, or about a topic that was given up.
func (r *RollCall) refuse(u *url.URL) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if id := r.ids[u.Host]; r.abandoned[id] {
		return silence(id)
	}
	for name, why := range r.topics {
		if strings.Contains(u.Path, "/pulsar/system/"+name+"/") {
			return &webclient.Error{Kind: webclient.Timeout, Reason: why, Err: webclient.ErrAbandoned}
		}
	}
	return nil
}

// giveUp remembers a topic if the error of a read says that it was given up.
func (r *RollCall) giveUp(topic string, err error) {
	if why, ok := errors.AsType[*webclient.Error](err); ok && errors.Is(err, webclient.ErrAbandoned) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.topics[path.Base(topic)] = why.Reason
	}
}

// whyGivenUp returns why a topic was given up, or "".
func (r *RollCall) whyGivenUp(topic string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.topics[path.Base(topic)]
}

// Intercept implements webclient.Options.Intercept. Changes are never given up.
func (r *RollCall) Intercept(req *http.Request, next http.RoundTripper) (*http.Response, error) {
	id, called := req.Context().Value(calledKey{}).(string)
	if called && strings.HasSuffix(req.URL.Path, "/ready") {
		r.mu.Lock()
		r.ids[req.URL.Host] = id
		r.mu.Unlock()
	}
	if called || req.Method != http.MethodGet {
		return next.RoundTrip(req)
	}
	if err := r.refuse(req.URL); err != nil {
		return nil, err
	}
	ctx, done := r.bound(req.Context(), func(context.Context) error { return r.refuse(req.URL) })
	r.timed(ctx)
	resp, err := next.RoundTrip(req.WithContext(ctx))
	if err != nil {
		defer done()
		return nil, givenUp(ctx, err)
	}
	resp.Body = boundBody{resp.Body, done}
	return resp, nil
}

// boundBody releases a request's context with its answer.
type boundBody struct {
	io.ReadCloser
	done func()
}

func (b boundBody) Close() error {
	defer b.done()
	return b.ReadCloser.Close()
}
