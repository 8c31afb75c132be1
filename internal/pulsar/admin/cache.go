package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/internal/util/fetch"
)

// CacheOptions say what a Cache reads and how long its callers wait.
type CacheOptions struct {
	// Continuous callers ask again within seconds, so they wait only briefly for missing data. Others wait for all of it,
	// except that of a broker that hangs.
	Continuous bool
	// Bundles makes the cache read each namespace's bundle list as well as its anti-affinity group.
	Bundles bool
	// Unserved makes it read all namespaces. Otherwise, on large clusters, it reads only those in use.
	Unserved bool
	// Sketch makes it read no namespace if more than smallCluster are in use. They then seem to have no group.
	Sketch bool
	// Standby reports whether this process is on standby. A standby reads each broker and namespace once, and the list of
	// namespaces rarely. nil = never.
	Standby func() bool
	// Needs reports whether the caller must wait for a broker. Others count as unresponsive for as long as they lag far
	// behind the majority. nil = it needs all.
	Needs func(broker string) bool
}

// Cache is a Client that serves broker descriptions, policies and bundle lists from memory and refreshes them in the
// background, at a rate that does not grow with the number of namespaces. It is safe for concurrent use.
type Cache struct {
	*Client
	o     CacheOptions
	reads fetch.Group

	rules   fetch.Value[clusterRules]
	listing fetch.Value[[]string] // all namespaces
	batch   fetch.Value[struct{}] // the per-namespace reads in flight
	budget  *rate.Limiter         // of routine per-namespace refreshes

	completed, sketched atomic.Bool // Complete was called; CacheOptions.Sketch has left namespaces unread

	mu         sync.Mutex
	described  fetch.Map[description]
	runs       map[string]*run
	class      string    // loadManagerClassName in the last runtime configuration
	classAt    time.Time // when it changed
	versions   []string  // of the registered brokers
	leader     string    // the leader broker
	leaderAt   time.Time // when it was read
	namespaces map[string]*namespace
	standby    bool  // at the last refresh
	revision   int64 // advances whenever Policies, Namespaces or Bundles may answer differently
	policies   *policy.Set
	built      policyInputs // what policies was made from

	noIsolationAt      time.Time             // when it had last never had an isolation policy; zero = it has had one
	isolation          *[]policy.Isolation   // as last read; nil = they never were
	isolationChangedAt time.Time             // when a read last showed a change
	confirmed          fetch.Value[struct{}] // the last read before a move
}

// description is what a broker says about itself.
type description struct {
	balance.Broker
	read time.Time
}

const (
	// A continuous caller waits startWait for the data of its first call, and briefWait for later additions.
	startWait, briefWait = 2500 * time.Millisecond, 500 * time.Millisecond
	// oneShotWait is how long any other caller waits for the brokers' first descriptions.
	oneShotWait = 10 * time.Second

	pingAge        = 7 * time.Second  // a broker that has answered no request for this long is pinged
	pingTimeout    = 5 * time.Second  // a broker that was prompt counts as unresponsive after this time
	descriptionAge = 10 * time.Minute // descriptions change on restarts, which the registry or a ping shows sooner
	// classSpread is how long brokers take to adopt a dynamic change of their load manager.
	classSpread = 15 * time.Second
)

// NewCache returns an empty cache. Stop ends its background reads.
func NewCache(c *Client, o CacheOptions) *Cache {
	if o.Standby == nil {
		o.Standby = func() bool { return false }
	}
	return &Cache{Client: c, o: o, budget: rate.NewLimiter(rate.Every(refreshEvery), refreshBurst)}
}

// Stop cancels the background reads and waits for them. The Client stays open.
func (c *Cache) Stop() { c.reads.Close() }

// patience is how long a caller waits for missing data.
func (c *Cache) patience(first bool) time.Duration {
	switch {
	case !c.o.Continuous:
		return time.Hour // every read has its own timeout
	case first:
		return startWait
	}
	return briefWait
}

// RuntimeConfig reads the configuration from the cluster. A changed load manager invalidates the broker descriptions.
func (c *Cache) RuntimeConfig(ctx context.Context) (map[string]string, error) {
	config, err := c.Client.RuntimeConfig(ctx)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	class := config["loadManagerClassName"]
	if c.class != "" && c.class != class {
		c.classAt = time.Now()
	}
	c.class = class
	return config, nil
}

// Brokers reads the registry and adds the cached descriptions. A broker that does not answer has only its id.
func (c *Cache) Brokers(ctx context.Context) ([]balance.Broker, error) {
	ids, err := c.BrokerIDs(ctx)
	if err != nil {
		return nil, err
	}
	standby := c.o.Standby()
	c.mu.Lock()
	first, switching := c.described == nil, time.Since(c.classAt) < classSpread
	c.described.Keep(ids)
	values := make([]*fetch.Value[description], len(ids))
	for i, id := range ids {
		values[i] = c.described.Of(id)
	}
	c.mu.Unlock()
	reads := make([]fetch.Done, len(ids))
	for i, id := range ids {
		reads[i] = c.refreshBroker(id, values[i], standby, switching)
	}
	limit := pingTimeout
	if first {
		limit = oneShotWait
	}
	c.awaitBrokers(ctx, ids, reads, min(limit, c.patience(first)))
	brokers, versions := make([]balance.Broker, len(ids)), make([]string, len(ids))
	for i, id := range ids {
		s := values[i].State()
		if c.responds(ctx, id, &s) {
			brokers[i] = s.Value.Broker
		}
		brokers[i].ID, versions[i] = id, s.Value.Version
	}
	c.addStartTimes(ctx, brokers, first, standby)
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Equal(c.versions, versions) {
		c.versions = versions
		c.revision++
	}
	return brokers, ctx.Err()
}

// Leader returns the leader broker, or "" if there is none. A continuous caller gets a recent answer for as long as
// that broker is among the last Brokers.
func (c *Cache) Leader(ctx context.Context) (string, error) {
	c.mu.Lock()
	id, current := c.leader, c.described[c.leader] != nil && time.Since(c.leaderAt) < metadataAge
	c.mu.Unlock()
	if c.o.Continuous && current {
		return id, nil
	}
	id, err := c.Client.Leader(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leader, c.leaderAt = id, time.Now()
	return id, err
}

// awaitBrokers waits for the reads of the brokers that the caller needs. The others get as long again as the majority
// took, and at least briefWait.
func (c *Cache) awaitBrokers(ctx context.Context, ids []string, reads []fetch.Done, limit time.Duration) {
	if c.o.Needs == nil {
		fetch.Wait(ctx, limit, reads...)
		return
	}
	const poll = 10 * time.Millisecond
	began := time.Now()
	for !fetch.Wait(ctx, poll, reads...) && ctx.Err() == nil && time.Since(began) < limit {
		running, needed := 0, false
		for i, read := range reads {
			if read.Running() {
				running, needed = running+1, needed || c.o.Needs(ids[i])
			}
		}
		if !needed && 2*running < len(reads) {
			fetch.Wait(ctx, min(max(briefWait, time.Since(began)), limit-time.Since(began)), reads...)
			return
		}
	}
}

// refreshBroker describes or pings a broker if that is due. It returns the read, if that is worth waiting for.
func (c *Cache) refreshBroker(id string, v *fetch.Value[description], standby, switching bool) fetch.Done {
	s := v.State()
	known := s.Err == nil && !s.At.IsZero()
	current := known && !switching && time.Since(s.Value.read) < descriptionAge
	if known && standby || current && c.answeredWithin(id, pingAge) && c.Contact(id).Delay < cluster.Lagging {
		return nil
	}
	done := v.Refresh(&c.reads, time.Now(), 0, func(ctx context.Context) (description, error) {
		limited, cancel := context.WithTimeout(webclient.WithReadTimeout(ctx, cluster.SlowLimit), cluster.SlowLimit)
		defer cancel()
		d, err := c.describe(limited, id, s.Value, current)
		if ctx.Err() == nil {
			c.logSilence(ctx, id, err)
		}
		return d, err
	})
	if s.Took >= pingTimeout && (s.Err != nil || !c.o.Continuous) { // it hangs, or is slow
		return nil
	}
	return done
}

// allowance is how long a broker may take to answer before it counts as unresponsive. It grows with the broker's delay,
// so a frozen broker is noticed soon and a slow one stays visible.
func (c *Cache) allowance(id string) time.Duration {
	return min(max(pingTimeout, 2*c.Contact(id).Delay), cluster.SlowLimit)
}

// errOverdue is why a broker counts as unresponsive while its answer is still awaited.
var errOverdue = errors.New("its admin API has not answered in time")

// responds reports whether a broker's description is confirmed, and notes whether it hangs.
func (c *Cache) responds(ctx context.Context, id string, s *fetch.State[description]) bool {
	var overdue error
	if s.Err == nil && s.Running != nil && time.Since(s.Started) >= c.allowance(id) {
		overdue = errOverdue
		c.logSilence(ctx, id, overdue)
	}
	c.noteContact(id, func(k *contact) {
		if k.hangs = overdue != nil || !s.Finished() || hangs(s.Err); s.Err != nil && !k.hangs {
			k.delay = 0
		}
	})
	return cmp.Or(s.Err, overdue) == nil && s.Finished()
}

// describe asks a broker about itself. While the last description is current, an unchanged version confirms it.
func (c *Cache) describe(ctx context.Context, id string, last description, current bool) (description, error) {
	if current {
		if version, err := c.Version(ctx, id); err != nil || version == last.Version {
			return last, err
		}
	}
	d := description{Broker: balance.Broker{ID: id}, read: time.Now()}
	err := c.fill(ctx, &d.Broker)
	return d, err
}

// ConfirmBroker returns an error unless a broker answers now, or has within the last second.
func (c *Cache) ConfirmBroker(ctx context.Context, id string) error {
	if c.answeredWithin(id, time.Second) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.allowance(id))
	defer cancel()
	if _, err := c.Version(ctx, id); err != nil {
		return fmt.Errorf("broker %s does not answer: %w", id, err)
	}
	return nil
}
