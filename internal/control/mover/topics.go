package mover

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	liveAge   = time.Minute      // brokers renew their topic statistics this often
	liveRetry = 10 * time.Second // how soon they are read again for a busy bundle that they lack
	// How long a move waits for them. A move off a slower broker is not verified.
	liveLimit    = 15 * time.Second
	reliefLimit  = 2 * time.Second // if it relieves an overload
	delayedLimit = time.Second     // and the broker's clients or requests are waiting
	// arrivalAge is when the statistics that were read last must include a bundle that arrived.
	arrivalAge = 2*liveAge + liveRetry
	// blindMemory is the longest gap in a series of canaries without known topics.
	blindMemory = 10 * time.Minute
	// emptyBytes is the most traffic, in bytes/s, of a bundle that counts as empty. More is likely to come from clients
	// that have arrived since the source's statistics.
	emptyBytes = 100_000
	// maxTopics is how many topics of a bundle are checked: those with the most clients.
	maxTopics = 64
)

// broker is what the mover knows about one broker.
type broker struct {
	used time.Time // when a move last concerned it; guarded by Mover.mu

	mu       sync.Mutex
	arrived  map[string]arrival      // by topic
	prepared map[string]*preparation // by namespace
	wave     wave
	relisted time.Time // when a manual move last asked for new topic statistics
	// The first and the latest time of a series in which a canary for this broker had no known topics.
	blindSince, blindAt time.Time
}

// arrival is a topic that moved to a broker, whose statistics include it only later.
type arrival struct {
	cluster.TopicClients
	at time.Time
}

// broker returns what is known about a broker. Whenever a new one appears, it forgets the outdated ones, so that
// brokers with changing names do not pile up.
func (m *Mover) broker(id string) *broker {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.o.Clock.Now()
	if m.brokers[id] == nil {
		maps.DeleteFunc(m.brokers, func(_ string, b *broker) bool { return b.outdated(now) })
		m.brokers[id] = &broker{arrived: map[string]arrival{}, prepared: map[string]*preparation{}}
	}
	m.brokers[id].used = now
	return m.brokers[id]
}

func (b *broker) outdated(now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.wave.moves == 0 && now.Sub(b.used) > blindMemory
}

// contents is what is known of a bundle's topics on its source.
type contents struct {
	topics  []cluster.TopicClients // that recently had clients, busiest first
	arrived time.Time              // when the last of them moved there
	// empty means that neither the plan nor the source knows a topic of clients in it. Its traffic is then an estimate,
	// or that of system topics.
	empty bool
}

// liveTopics returns the contents of a bundle. No other topic is ever asked about, since that would load it.
func (m *Mover) liveTopics(ctx context.Context, d plan.Decision) contents {
	bundle, err := event.ParseBundle(d.Bundle)
	if err != nil {
		return contents{}
	}
	var arrived time.Time
	b, found := m.broker(d.Source), map[string]cluster.TopicClients{}
	b.mu.Lock()
	for _, a := range b.arrived {
		if holds(bundle, a.TopicClients) && m.o.Clock.Now().Sub(a.at) < arrivalAge {
			if found[a.Topic] = a.TopicClients; a.at.After(arrived) {
				arrived = a.at
			}
		}
	}
	b.mu.Unlock()
	listed, empty := m.listed(ctx, d, bundle, len(found) > 0)
	for _, t := range listed {
		if t.Total() > found[t.Topic].Total() {
			found[t.Topic] = t
		}
	}
	var unlisted []count
	for _, topic := range engine.ClientCheckOf(d).Topics {
		if _, known := found[topic]; !known {
			unlisted = append(unlisted, count{want: cluster.TopicClients{Topic: topic}})
		}
	}
	if len(unlisted) > 0 {
		m.countWithin(ctx, countLimit, d.Source, unlisted, func(*count) bool { return true })
	}
	for _, c := range unlisted {
		if c.now != nil && c.now.Total() > 0 {
			found[c.want.Topic] = *c.now
		}
	}
	topics := slices.SortedFunc(maps.Values(found), func(a, b cluster.TopicClients) int {
		return cmp.Or(cmp.Compare(b.Total(), a.Total()), cmp.Compare(a.Topic, b.Topic))
	})
	return contents{topics: topics[:min(len(topics), maxTopics)], arrived: arrived, empty: empty && len(topics) == 0}
}

// listed returns a bundle's topics from its source's statistics. If none is listed or otherwise known, it reads them
// early for a busy bundle. For a manual move, which cannot be postponed, it reads them at once.
func (m *Mover) listed(ctx context.Context, d plan.Decision, bundle event.BundleName,
	known bool) (topics []cluster.TopicClients, empty bool) {
	maxAge, limit := patience(ctx, d)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	// The clients of topics such as __change_events are brokers, which come and go with the namespace's bundles.
	system := "://" + bundle.Namespace + "/__"
	began, manual := m.o.Clock.Now(), d.Is(plan.Manual)
	for range 2 {
		all, err := m.o.Cluster.LiveTopics(ctx, d.Source, maxAge)
		if err != nil {
			m.topicless.Store(errors.Is(err, errors.ErrUnsupported))
			return nil, false
		}
		var systemTopics int64
		for _, t := range all {
			switch {
			case !strings.HasPrefix(t.Bundle, bundle.Namespace) || !holds(bundle, t):
			case strings.Contains(t.Topic, system):
				systemTopics++
			default:
				topics = append(topics, t)
			}
		}
		empty = len(topics) == 0 && d.Topics <= systemTopics && d.Throughput <= emptyBytes
		if len(topics) > 0 || known || d.MsgRate == 0 && !manual {
			break
		}
		maxAge = liveRetry
		if manual && m.broker(d.Source).mayRelist(began) {
			maxAge = m.o.Clock.Now().Sub(began)
		}
	}
	return topics, empty
}

// mayRelist reports true once per liveRetry, so that the empty bundles of a namespace do not each cause a read.
func (b *broker) mayRelist(now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now.Sub(b.relisted) < liveRetry {
		return false
	}
	b.relisted = now
	return true
}

// patience returns how old the source's topic list can be, and how long a move waits for a new one. The list only
// serves to verify the move, so relief does not wait long, unless the move is a canary.
func patience(ctx context.Context, d plan.Decision) (maxAge, limit time.Duration) {
	switch urgency := cluster.UrgencyOf(ctx); {
	case urgency == cluster.Routine || engine.ClientCheckOf(d).Canary:
		return liveAge, liveLimit
	case urgency == cluster.Delayed:
		return cluster.ReliefListAge, delayedLimit
	}
	return cluster.ReliefListAge, reliefLimit
}

// postpones reports whether a canary must be skipped because none of its topics is known, so that it could not be
// verified. Another bundle can then be the canary. Once the source's statistics should have been renewed, or much
// sooner for relief, canaries move unverified. So does a move that cannot wait, or that nothing would plan again.
func (m *Mover) postpones(ctx context.Context, d plan.Decision, topics []cluster.TopicClients) bool {
	check, urgency := engine.ClientCheckOf(d), cluster.UrgencyOf(ctx)
	if !check.Canary || check.Hurried || urgency == cluster.Delayed || d.Evacuates() || m.topicless.Load() ||
		d.Is(plan.Manual) || d.MsgRate == 0 && d.Throughput == 0 {
		return false
	}
	b, now := m.broker(d.Destination), m.o.Clock.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(topics) > 0 {
		b.blindAt = time.Time{}
		return false
	}
	if now.Sub(b.blindAt) > blindMemory {
		b.blindSince = now
	}
	b.blindAt = now
	if urgency != cluster.Routine {
		return now.Sub(b.blindSince) < liveRetry
	}
	return now.Sub(b.blindSince) < liveAge+liveRetry
}

// holds reports whether a topic is in a bundle. After a split, statistics still name the parent.
func holds(bundle event.BundleName, t cluster.TopicClients) bool {
	named, err := event.ParseBundle(t.Bundle)
	if err != nil || named.Namespace != bundle.Namespace {
		return false
	}
	return named.Range == bundle.Range || bundle.Range.Contains(event.TopicHash(t.Topic))
}

// arrive remembers where a bundle's topics are now.
func (m *Mover) arrive(d plan.Decision, owner string, topics []cluster.TopicClients) {
	b, now := m.broker(owner), m.o.Clock.Now()
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.arrived, func(_ string, a arrival) bool { return now.Sub(a.at) >= arrivalAge })
	for _, t := range topics {
		t.Bundle = d.Bundle
		b.arrived[t.Topic] = arrival{t, now}
	}
}
