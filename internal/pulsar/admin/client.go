// Package admin talks to the web service of a Pulsar cluster: it reads brokers, configuration, namespaces, policies,
// statistics and load reports, and unloads and splits bundles. How requests get there, and their errors, are package
// web's. A Client is what package cluster calls a Cluster.
package admin

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// Client asks one cluster, whose registry tells it further addresses. It is safe for concurrent use.
type Client struct {
	*webclient.Client
	// Admission decides which reads a broker gets, by the cluster.Class of their context.
	Admission cluster.Admission

	noBundleLists atomic.Bool // a proxy or the permissions refuse the first request of askOwner
	direct        atomic.Bool // a broker has answered at its own address, so they are not all behind a proxy
	reconfigured  atomic.Bool // this client has changed the dynamic configuration
	lists         topicLists
	kinds         *topicKinds
	defaultLimits atomic.Pointer[clientLimits] // of the last configuration that was read
	scalable      atomic.Bool                  // some broker's configuration has had scalable topics enabled
	refusals      sync.Map                     // broker id to the error with which it refused its last health check

	mu      sync.Mutex
	brokers map[string]*url.URL // where they are asked, by broker id
	others  []string            // registered brokers: they are asked when nobody answers at the addresses that were given
	self    *identity           // of the cluster, once it was heard
	silent  map[string]bool     // brokers that did not answer when they were asked last
	// web address (host:port) -> broker id, of leaders that are told by another address than their id
	ids map[string]string

	listed   time.Time                // when others was read
	answered map[string]time.Time     // by broker id: when its last request ended, if that succeeded
	contacts map[string]contact       // by broker id
	limiters map[string]*rate.Limiter // of bulk requests, by broker id; "" = the cluster's address
	bulk     rate.Limit               // of each limiter
}

// When brokers or namespaces are asked one by one.
const (
	concurrent = 8   // requests at once
	bulkRate   = 200 // requests per second and broker
)

// How long a broker's answers may be, in bytes.
const (
	maxStatistics = 512 << 20 // or metrics
	maxReport     = 32 << 20  // which names every bundle that the broker serves
)

// New makes a client. Besides the given addresses it asks some of the registered brokers.
func New(o webclient.Options) (*Client, error) {
	c := &Client{bulk: bulkRate, brokers: map[string]*url.URL{}, silent: map[string]bool{},
		ids: map[string]string{}, answered: map[string]time.Time{}, limiters: map[string]*rate.Limiter{},
		contacts: map[string]contact{}, kinds: newTopicKinds()}
	o.Others, o.Intercept = c.registered, c.spareBundles(o.Intercept)
	var err error
	if c.Client, err = webclient.New(o); err != nil {
		return nil, err
	}
	return c, nil
}

// registered is where the registered brokers are asked, of those that answered last.
func (c *Client) registered(ctx context.Context) iter.Seq[*url.URL] {
	c.mu.Lock()
	others := slices.DeleteFunc(slices.Clone(c.others), func(id string) bool { return c.silent[id] })
	known := c.self != nil
	c.mu.Unlock()
	return func(yield func(*url.URL) bool) {
		if c.Given[0].Scheme == "https" && !known {
			return // the brokers' TLS port is not known yet
		}
		for _, id := range others {
			if at, err := c.address(ctx, id); err == nil && !yield(at) {
				return
			}
		}
	}
}

// admit returns cluster.ErrNotAdmitted if a broker cannot afford a request of the context's class.
func (c *Client) admit(ctx context.Context, broker string) error {
	condition := c.Admission.Of(broker)
	condition.Slow = condition.Slow || c.Contact(broker).Delay >= cluster.Lagging
	return condition.Admit(ctx)
}

// readAt sends a request that changes nothing to one broker, if that is admitted.
func (c *Client) readAt(ctx context.Context, op, broker string, r webclient.Request) error {
	if err := c.admit(ctx, broker); err != nil {
		return fmt.Errorf("%s: %w", op, err)
	}
	at, err := c.address(ctx, broker)
	if err != nil {
		return err
	}
	sent := time.Now()
	r.Header = cmp.Or(r.Header, new(http.Header))
	err = c.ReadAt(ctx, op, at, r)
	if strings.HasPrefix(r.Path, "/admin/v2/broker") { // other requests can be redirected to another broker's clock
		c.noteContact(broker, func(k *contact) { k.readClock(*r.Header, sent, time.Now()) })
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if delete(c.answered, broker); err == nil {
		c.answered[broker] = time.Now()
		c.direct.Store(true)
	}
	return err
}

// answeredWithin reports whether the last request to a broker succeeded, at most maxAge ago.
func (c *Client) answeredWithin(broker string, maxAge time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.answered[broker]) <= maxAge
}

// quick marks a request that a healthy broker answers at once.
func quick(r webclient.Request) webclient.Request {
	r.Quick = true
	return r
}
