package source

import (
	"context"
	"log/slog"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// countEvery is the time between two readings of a broker's counters.
	countEvery = 5 * time.Second
	// countOver is what rates are averages over at least, but for the first ones.
	countOver = 10 * time.Second
	// countFirst is the time until the second one: the statistics that there are may be of before bundles moved.
	countFirst = 2 * time.Second
	// countExact is how many times longer than a reading the first pause is: when exactly a broker counted is not known.
	countExact = 5
	// countShare: reading takes at most one part in so many of a broker's time.
	countShare = 20
	// countAgain is how long a broker is left alone that does not answer.
	countAgain = 30 * time.Second
	// countSettle is how long clients may catch up on what waited during a move.
	countSettle = 5 * time.Second
)

// counters turn what topics count into rates of bundles that are seconds old, where brokers' statistics are up to two
// minutes.
type counters struct {
	source cluster.Counting
	logger *slog.Logger

	begun bool // the first look has counted, or need not

	mu      sync.Mutex
	snap    *balance.Snapshot // of the last look: who is there and owns what
	brokers map[string]*counter
	fresh   []*measured     // since the last look
	clients []guard.Clients // likewise: what the brokers' clients see
}

// counter is one broker's.
type counter struct {
	next    time.Time // when it is read again
	at      int64     // Unix ms: the reading that rates are counted from; 0 = none
	bundles map[string]tally
	opened  float64 // connections that had been opened then; -1 = it did not say
	rated   bool    // there have been rates
}

// tally is what the topics of a bundle have counted.
type tally struct {
	cluster.TopicCount
	topics int64
}

// newCounters are nil, which counts nothing, where time is simulated, the cluster tells no counters, or it cannot be
// told in which bundle a topic is. at once: see begin.
func newCounters(c cluster.Cluster, set *settings.Settings, stepwise, atOnce bool, logger *slog.Logger) *counters {
	source, ok := c.(cluster.Counting)
	if !ok || stepwise ||
		set.TopicBundleAssignmentStrategy != settings.Defaults().TopicBundleAssignmentStrategy {
		return nil
	}
	return &counters{source: source, logger: logger, begun: !atOnce, brokers: map[string]*counter{}}
}

// begin counts for a moment when the cluster was seen for the first time, and says whether it is to be looked at again:
// brokers' own figures may be of before their bundles moved, and the first plan is the largest.
func (c *counters) begin(ctx context.Context, look *cluster.Look) bool {
	if c == nil || c.begun || len(look.Frozen) > 0 {
		return false
	}
	c.begun = true
	asked := time.Now()
	c.round(ctx, look.Snapshot)
	wait := max(countFirst, countExact*time.Since(asked))
	answered := false
	for _, b := range c.brokers {
		if b.at > 0 {
			b.next, answered = time.Time{}, true // however long it took: once more
		}
	}
	if !answered {
		return false
	}
	select {
	case <-time.After(wait):
		c.round(ctx, look.Snapshot)
		return true
	case <-ctx.Done():
		return false
	}
}

// measured is what was measured since it was called last.
func (c *counters) measured() []*measured {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	fresh := c.fresh
	c.fresh = nil
	return fresh
}

// harm is what clients see, as it was read since it was called last; nil = nothing was.
func (c *counters) harm(now time.Time) *guard.Harm {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.clients) == 0 {
		return nil
	}
	slices.SortFunc(c.clients, func(a, b guard.Clients) int { return strings.Compare(a.Broker, b.Broker) })
	h := &guard.Harm{At: now.UnixMilli(), Brokers: c.clients}
	c.clients = nil
	return h
}

// seen tells who is there and owns what. Until begin has counted nobody else does.
func (c *counters) seen(snap *balance.Snapshot) {
	if c == nil || !c.begun {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.snap = snap
}

// run reads the counters until ctx ends.
func (c *counters) run(ctx context.Context) error {
	if c == nil {
		return nil
	}
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			c.mu.Lock()
			snap := c.snap
			c.mu.Unlock()
			if snap != nil {
				c.round(ctx, snap)
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// round reads the brokers whose turn it is.
func (c *counters) round(ctx context.Context, snap *balance.Snapshot) {
	now := time.Now()
	served := sync.OnceValue(func() map[string][]event.BundleName { return ranges(snap) })
	known := make(map[string]*counter, len(snap.Brokers))
	var g errgroup.Group
	g.SetLimit(atOnce(false))
	for i := range snap.Brokers {
		id := snap.Brokers[i].ID
		b := c.brokers[id]
		if b == nil {
			b = new(counter)
		}
		known[id] = b
		if !now.Before(b.next) {
			g.Go(func() error { c.read(ctx, id, served, b); return nil })
		}
	}
	_ = g.Wait() // no call returns an error
	c.brokers = known
}

// read reads one broker's counters, and measures what they grew by.
func (c *counters) read(ctx context.Context, id string, served func() map[string][]event.BundleName, b *counter) {
	begun := time.Now()
	told, err := c.source.Counters(ctx, id)
	now := time.Now()
	pause := countEvery
	if b.at == 0 {
		pause = countFirst
	}
	b.next = begun.Add(max(pause, countShare*now.Sub(begun)))
	if err != nil {
		b.next, b.at = begun.Add(countAgain), 0
		c.logger.Debug("the counters of a broker cannot be read", "broker", id, "error", err)
		return
	}
	at := begun.Add(now.Sub(begun) / 2).UnixMilli()
	sums := tallies(told.Topics, served())
	clients := guard.Clients{Broker: id, Latency: told.Latency, Reconnects: -1}
	c.mu.Lock()
	defer c.mu.Unlock()
	m := &measured{broker: id, at: at, serves: sums}
	defer func() { c.keep(m) }()
	if b.rated && at-b.at < countOver.Milliseconds() {
		return
	}
	if b.at > 0 && at > b.at {
		m = grown(id, b, sums, at)
		b.rated = true
		if b.opened >= 0 && told.Connections >= b.opened { // less: it was restarted
			clients.Reconnects = (told.Connections - b.opened) * 1000 / float64(at-b.at)
		}
	}
	c.clients = append(slices.DeleteFunc(c.clients, func(x guard.Clients) bool { return x.Broker == id }), clients)
	b.at, b.bundles, b.opened = at, sums, told.Connections
}

// keep holds the newest of each broker until somebody looks, which may be never again: the last rates, and what it has
// served since.
func (c *counters) keep(m *measured) {
	c.fresh = append(slices.DeleteFunc(c.fresh, func(x *measured) bool {
		return x.broker == m.broker && (len(m.bundles) > 0 || len(x.bundles) == 0)
	}), m)
}

// ranges are all bundles, by namespace and in their order there. A broker may serve some that it is not known to own.
func ranges(snap *balance.Snapshot) map[string][]event.BundleName {
	out := map[string][]event.BundleName{}
	for i := range snap.Bundles { // in the order of their names, which is that of the ranges
		if b, err := event.ParseBundle(snap.Bundles[i].Name); err == nil {
			out[b.Namespace] = append(out[b.Namespace], b)
		}
	}
	return out
}

// tallies sum the counters of topics up by bundle.
func tallies(topics []cluster.TopicCount, bundles map[string][]event.BundleName) map[string]tally {
	out := map[string]tally{}
	for _, t := range topics {
		_, path, _ := strings.Cut(t.Topic, "://")
		hash, in := event.TopicHash(t.Topic), bundles[event.NamespaceOf(path)]
		after := sort.Search(len(in), func(i int) bool { return in[i].Range.Lower > hash })
		if after == 0 || !in[after-1].Range.Contains(hash) {
			continue
		}
		name := in[after-1].String()
		sum := out[name]
		sum.topics++
		sum.MsgIn += t.MsgIn
		sum.MsgOut += t.MsgOut
		sum.BytesIn += t.BytesIn
		sum.BytesOut += t.BytesOut
		out[name] = sum
	}
	return out
}

// grown is the traffic between two readings. A bundle that was loaded, or lost topics, in between is left to the next.
func grown(id string, before *counter, now map[string]tally, at int64) *measured {
	m := &measured{broker: id, at: at, over: at - before.at, late: countSettle.Milliseconds(), rates: true,
		serves: now}
	seconds := float64(m.over) / 1000
	for name, n := range now {
		was, known := before.bundles[name]
		if !known || n.topics < was.topics || n.MsgIn < was.MsgIn || n.MsgOut < was.MsgOut {
			continue
		}
		m.bundles = append(m.bundles, event.BundleLoad{BundleName: name, Stats: event.NamespaceBundleStats{Topics: n.topics,
			MsgRateIn: (n.MsgIn - was.MsgIn) / seconds, MsgThroughputIn: (n.BytesIn - was.BytesIn) / seconds,
			MsgRateOut: (n.MsgOut - was.MsgOut) / seconds, MsgThroughputOut: (n.BytesOut - was.BytesOut) / seconds}})
	}
	return m
}
