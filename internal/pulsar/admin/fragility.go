package admin

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
	"github.com/ballast-lb/ballast/topics/event"
)

// Search says which topics of a bundle Fragility reads.
type Search struct {
	Broker, Bundle string
	// Topics are known to be loaded on the broker.
	Topics []string
	// Segments are those of them whose acknowledgment holes only the topic list shows.
	Segments []TopicStats
	// Unlisted adds the bundle's other loaded topics. A topic list lacks those that were loaded in the last minute.
	Unlisted bool
	// Except is a topic that may not answer.
	Except string
	// Holes returns the broker's limits. It is called only if a subscription has acknowledgment holes.
	Holes func() HoleLimits
}

// Fragility is what an unload would do to the clients of some topics.
type Fragility struct {
	Costs []balance.MoveCost
	// Readers has the non-durable subscriptions by topic. Pulsar does not keep a closed ledger for them.
	Readers map[string][]string
	// Dropping lists the non-persistent topics that drop messages already.
	Dropping []string
	// Unlisted has the loaded topics that were not given, with their subscriptions and their number of producers.
	Unlisted []TopicStats
	// Moved means that the broker does not serve the bundle now, so the result says nothing about its clients.
	Moved bool
}

// Fragility reads the present state of a bundle's topics. It takes one request per topic, and up to five more for the
// policies of a topic with clients. After an error it returns what it has found.
func (c *Client) Fragility(ctx context.Context, s Search) (Fragility, error) {
	x := &search{Client: c, Search: s, limits: c.newLimitReader(s.Broker, event.NamespaceOf(s.Bundle))}
	listed := slices.Compact(slices.Sorted(slices.Values(s.Topics)))
	var found [4][]Fragility
	var reads errgroup.Group // side by side, because a saturated broker can take seconds for each answer
	reads.Go(func() (err error) {
		found[0], err = x.topics(ctx, listed, true)
		return err
	})
	for i, list := range []func(context.Context) ([]string, error){x.stored, x.volatile, x.segments} {
		if s.Unlisted {
			reads.Go(func() error {
				topics, err := list(ctx)
				if err == nil {
					found[1+i], err = x.topics(ctx, without(topics, listed), false)
				}
				return unlessNotOwned(err)
			})
		}
	}
	err := reads.Wait()
	all := Fragility{Readers: map[string][]string{}, Moved: x.moved.Load()}
	if slices.ContainsFunc(s.Segments, func(t TopicStats) bool { return len(t.Holes) > 0 }) {
		all.Costs = ListedCosts(s.Segments, s.Holes())
	}
	for _, f := range slices.Concat(found[:]...) {
		all.Costs, all.Dropping = append(all.Costs, f.Costs...), append(all.Dropping, f.Dropping...)
		all.Unlisted = append(all.Unlisted, f.Unlisted...)
		maps.Copy(all.Readers, f.Readers)
	}
	return all, err
}

// without returns some topics in order, except those of an ordered list.
func without(topics, listed []string) []string {
	return slices.DeleteFunc(slices.Sorted(slices.Values(topics)), func(topic string) bool {
		_, found := slices.BinarySearch(listed, topic)
		return found
	})
}

// IsBrokersOwn reports whether a topic in a client's namespace is a system topic, whose clients are brokers.
func IsBrokersOwn(topic string) bool {
	return strings.Contains(topic, "/__change_events") || strings.Contains(topic, "/__transaction_") ||
		strings.HasSuffix(topic, "__transaction_pending_ack")
}

// search is one call of Fragility.
type search struct {
	*Client
	Search
	limits *limitReader
	moved  atomic.Bool
}

// read sends a request about a topic to its owner, within the rate limit. It follows no redirect.
func (x *search) read(ctx context.Context, op string, r webclient.Request) error {
	r.Timeout, r.SentOn = min(sampleTimeout+2*x.Contact(x.Broker).Delay, cluster.SlowLimit), new(url.URL)
	err := x.readPaced(ctx, op, x.Broker, r)
	switch {
	case errors.Is(err, webclient.Precondition), err == nil && *r.SentOn != url.URL{}:
		x.moved.Store(true)
	case !errors.Is(err, webclient.NotFound):
		return err
	}
	return errNotOwned
}

// policiesPatience is how long a request is repeated while the broker cannot read the namespace's topic policies.
const policiesPatience = 10 * time.Second

// awaitsPolicies reports whether a request failed because the broker is not ready for the namespace. That happens
// while the bundle with the namespace's topic policies moves, and when the broker unloads others of its bundles.
func awaitsPolicies(err error) bool {
	e, ok := errors.AsType[*webclient.Error](err)
	return ok && e.Status >= 500 && strings.Contains(strings.ToLower(e.Reason), "topic policies")
}

// stored returns the bundle's persistent topics as of now, whether they are loaded or not.
func (x *search) stored(ctx context.Context) (topics []string, err error) {
	b, err := event.ParseBundle(x.Bundle)
	if err != nil {
		return nil, err
	}
	r := webclient.Get("/admin/v2/persistent"+webclient.Path(strings.Split(b.Namespace, "/")...), optionalJSON(&topics))
	r.Query = url.Values{"bundle": {b.Range.String()}}
	err = x.read(ctx, "topics of "+x.Bundle, r)
	return topics, err
}

// volatile returns the bundle's non-persistent topics as of now.
func (x *search) volatile(ctx context.Context) (topics []string, err error) {
	path := "/admin/v2/non-persistent" + webclient.Path(strings.Split(x.Bundle, "/")...)
	err = x.read(ctx, "non-persistent topics of "+x.Bundle, webclient.Get(path, optionalJSON(&topics)))
	return topics, err
}

// segments returns the bundle's segments as of now, which no list of topics has. It takes a request for each scalable
// topic of the namespace.
func (x *search) segments(ctx context.Context) (segments []string, err error) {
	b, err := event.ParseBundle(x.Bundle)
	if err != nil {
		return nil, err
	}
	topics, err := x.scalableTopics(ctx, x.read, b.Namespace)
	if err != nil {
		return nil, err
	}
	layouts := make([]Layout, len(topics))
	var reads errgroup.Group
	reads.SetLimit(concurrent)
	for i, topic := range topics {
		reads.Go(func() (err error) {
			layouts[i], err = readLayout(ctx, x.read, topic)
			return unlessNotOwned(err)
		})
	}
	err = reads.Wait()
	for _, l := range layouts {
		for _, s := range slices.Concat(l.Active, l.Sealed) {
			if b.Range.Contains(event.TopicHash(s.String())) {
				segments = append(segments, s.String())
			}
		}
	}
	return segments, err
}

func (x *search) topics(ctx context.Context, topics []string, listed bool) ([]Fragility, error) {
	found := make([]Fragility, len(topics))
	var reads errgroup.Group
	var hangs atomic.Bool // the remaining topics would only prolong the search
	reads.SetLimit(concurrent)
	for i, topic := range topics {
		if topic != x.Except && !IsBrokersOwn(topic) && !hangs.Load() {
			reads.Go(func() (err error) {
				found[i], err = x.topic(ctx, topic, listed)
				hangs.CompareAndSwap(false, errors.Is(err, webclient.Timeout))
				return err
			})
		}
	}
	return found, reads.Wait()
}

// dormantAfter is how long ago a topic's last ledger must have begun for a topic list to have it, if it is loaded. It
// covers the age of the list, the brokers' statistics interval, and clocks that differ.
const dormantAfter = 10 * time.Minute

// dormant reports whether a topic that no list has is not loaded. Its statistics would load it, after which Pulsar can
// delete it as inactive. Loading a topic starts a ledger, which changes its metadata.
func (x *search) dormant(ctx context.Context, topic string) (bool, error) {
	path, err := topicPath(topic)
	if err != nil || !strings.HasPrefix(topic, "persistent://") {
		return false, nil
	}
	var info struct{ ModificationDate string }
	err = x.read(ctx, "metadata of "+topic, webclient.Get("/admin/v2"+path+"/internal-info", webclient.JSON(&info)))
	changed, unknown := time.Parse(time.RFC3339, info.ModificationDate)
	return unknown == nil && time.Since(changed) > dormantAfter, unlessNotOwned(err)
}

func (x *search) topic(ctx context.Context, topic string, listed bool) (f Fragility, err error) {
	if !listed {
		if dormant, err := x.dormant(ctx, topic); dormant || err != nil {
			return f, err
		}
	}
	stats, err := readStatistics(ctx, x.read, topic, webclient.Request{})
	if e, ok := errors.AsType[*webclient.Error](err); ok && e.Status >= 500 && !listed {
		return f, nil // it cannot be loaded, so it has no clients
	}
	if err != nil {
		return f, unlessNotOwned(err)
	}
	if !listed {
		f.Unlisted = []TopicStats{stats.listing(topic, x.Bundle)}
	}
	readers := stats.readers()
	if len(readers) > 0 && cluster.IsStored(topic) {
		f.Readers = map[string][]string{topic: readers}
	}
	internals := sync.OnceValues(func() (internalStatistics, error) { return readInternals(ctx, x.read, topic) })
	holes, holesErr := x.holes(topic, &stats, internals)
	lagging, readersErr := x.laggingGoReader(ctx, topic, &stats, internals)
	limit, limitErr := x.limits.exceeded(ctx, topic, &stats)
	f.Costs = slices.Concat(stats.exclusiveProducer(), holes, lagging, limit)
	if strings.HasPrefix(topic, "non-persistent://") {
		if whole, delivering := stats.deliveries(); whole {
			f.Costs = append(f.Costs, balance.MoveCost{Kind: balance.CostNonPersistent, Count: 1})
		} else if delivering {
			f.Dropping = []string{topic}
		}
	}
	for i := range f.Costs {
		f.Costs[i].Scope, f.Costs[i].Topic = x.Bundle, topic
	}
	return f, unlessNotOwned(cmp.Or(holesErr, readersErr, limitErr))
}

// listing returns the clients of a topic as a topic list has them.
func (s *topicStatistics) listing(topic, bundle string) TopicStats {
	t := TopicStats{Topic: topic, Bundle: bundle, Producers: int32(len(s.Publishers))}
	for _, name := range slices.Sorted(maps.Keys(s.Subscriptions)) {
		consumers := len(s.Subscriptions[name].Consumers)
		t.Subscriptions, t.Consumers = append(t.Subscriptions, Subscription{name, consumers}), t.Consumers+int32(consumers)
	}
	return t
}

func (s *topicStatistics) exclusiveProducer() []balance.MoveCost {
	for _, p := range s.Publishers {
		if strings.Contains(p.AccessMode, "Exclusive") { // also WaitForExclusive and ExclusiveWithFencing
			return []balance.MoveCost{{Kind: balance.CostExclusiveProducer, Client: p.ProducerName,
				Count: s.WaitingPublishers}}
		}
	}
	return nil
}

// deliveries reports whether some subscription of a non-persistent topic receives all messages, and whether any
// receives some.
func (s *topicStatistics) deliveries() (whole, some bool) {
	dropped := s.MsgDropRate > 0 || slices.ContainsFunc(s.Publishers, func(p clientStatistics) bool {
		return p.MsgDropRate > 0
	})
	for _, sub := range s.Subscriptions {
		if len(s.Publishers) > 0 && len(sub.Consumers) > 0 {
			whole, some = whole || !dropped && sub.MsgDropRate == 0, true
		}
	}
	return whole, some
}

// holes returns the subscriptions with more acknowledgment holes than the broker stores.
func (x *search) holes(topic string, s *topicStatistics, internals func() (internalStatistics, error)) (
	_ []balance.MoveCost, failure error) {
	t := TopicStats{Topic: topic, Holes: map[string]Holes{}}
	for name, sub := range s.Subscriptions {
		h := Holes{Count: sub.NonContiguousDeletedMessagesRanges}
		if h.Count <= 1 || sub.Durable != nil && !*sub.Durable { // Pulsar stores one whatever its limit
			continue
		}
		if limits := x.Holes(); limits.Bitmaps && h.Count > limits.InMetadata {
			in, err := internals()
			cursor, _ := in.cursor(name)
			h.Entries, failure = cursor.NumberOfEntriesSinceFirstNotAckedMessage, err
		}
		t.Holes[name] = h
	}
	if len(t.Holes) == 0 {
		return nil, nil
	}
	return ListedCosts([]TopicStats{t}, x.Holes()), failure
}
