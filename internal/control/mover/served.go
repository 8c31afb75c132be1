package mover

import (
	"cmp"
	"context"
	"fmt"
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

// liveTopics are topics with clients, one a bundle: by them it is told when a bundle is served, and not only owned,
// after a move.
type liveTopics struct {
	cluster cluster.Cluster
	clock   cluster.Clock

	mu sync.Mutex
	of map[string]*brokerTopics // by broker
}

// brokerTopics is what was heard of one broker.
type brokerTopics struct {
	mu     sync.Mutex
	at     time.Time
	topics map[string]string // by bundle

	preparing sync.Mutex
	prepared  map[string]*preparation // by namespace
}

// preparation is that of one namespace on one broker.
type preparation struct {
	once sync.Once
	at   time.Time // when a bundle of the namespace last moved there
}

const (
	liveAge   = time.Minute     // brokers renew the statistics of topics as often
	liveLimit = 5 * time.Second // for one broker to tell them

	// preparedAge is shorter than a broker takes to start again: then it knows nothing of any namespace.
	preparedAge = 10 * time.Second
)

// about is what was heard of a broker.
func (w *liveTopics) about(broker string) *brokerTopics {
	w.mu.Lock()
	defer w.mu.Unlock()
	b := w.of[broker]
	if b == nil {
		b = &brokerTopics{prepared: map[string]*preparation{}}
		w.of[broker] = b
	}
	return b
}

// topic is a topic of a bundle that a broker serves, "" if none with clients is known.
func (w *liveTopics) topic(ctx context.Context, broker, bundle string) string {
	b := w.about(broker)
	b.mu.Lock()
	defer b.mu.Unlock()
	if now := w.clock.Now(); b.at.IsZero() || now.Sub(b.at) >= liveAge {
		limited, cancel := context.WithTimeout(ctx, liveLimit)
		defer cancel()
		b.topics, _ = w.cluster.LiveTopics(limited, broker) // without any, who owns a bundle is all that can be told
		// a move that is stopped says nothing of the broker
		if ctx.Err() == nil {
			b.at = now
		}
	}
	return b.topics[bundle]
}

// prepare has the destination learn what it must know of a bundle's namespace, before clients wait for it: a broker
// that has just started takes a second for that.
func (m *Mover) prepare(ctx context.Context, d plan.Decision) {
	topic := TopicIn("persistent", d.Bundle)
	if d.Destination == "" || topic == "" {
		return
	}
	b, namespace := m.live.about(d.Destination), event.NamespaceOf(d.Bundle)
	b.preparing.Lock()
	now := m.o.Clock.Now()
	maps.DeleteFunc(b.prepared, func(_ string, p *preparation) bool { return now.Sub(p.at) >= preparedAge })
	p := cmp.Or(b.prepared[namespace], &preparation{})
	b.prepared[namespace], p.at = p, now
	b.preparing.Unlock()
	p.once.Do(func() {
		limited, cancel := context.WithTimeout(ctx, liveLimit)
		defer cancel()
		_ = m.o.Cluster.Prepare(limited, d.Destination, topic) // the move goes on either way
	})
}

// served waits until a topic of a bundle that has moved answers at its new owner, for as long as a move may take to be
// verified: a broker that has just started owns bundles seconds before it serves them. The move is done either way; how
// long it took tells the guard how fast to go on.
func (m *Mover) served(ctx context.Context, out engine.Outcome, topic string) engine.Outcome {
	if topic == "" || out.Owner == "" || !out.Moved() {
		return out
	}
	going, end := graceContext(ctx, m.o.Clock)
	defer end()
	limited, cancel := context.WithTimeout(going, m.o.Verify)
	defer cancel()
	for g := (grace{ctx: ctx, clock: m.o.Clock, deadline: m.o.Clock.Now().Add(m.o.Verify)}); ; {
		err := m.o.Cluster.Serves(limited, out.Owner, topic)
		if err == nil {
			return out
		}
		if g.over() || g.sleep(m.o.Poll) != nil {
			if out.Why != "" {
				out.Why += "; "
			}
			out.Why += g.why(fmt.Sprintf("%s does not serve its topics yet: %v", out.Owner, err))
			return out
		}
	}
}

// lookUp looks a topic of a free bundle up, which gives it an owner: the destination, or without one whom the cluster
// chooses, as when a client comes. That one is put first among the brokers that are likely to have it.
func (m *Mover) lookUp(ctx context.Context, d plan.Decision, topic string, near []string) []string {
	if topic == "" {
		return near
	}
	address, err := m.o.Cluster.Lookup(ctx, topic, d.Destination)
	if err != nil {
		return near
	}
	_, id, _ := strings.Cut(address, "://")
	return slices.Insert(near, 0, id)
}

// takeEvery is the pause between two requests to a destination to take a bundle. It answers the one during which the
// bundle becomes free only then.
const takeEvery = 20 * time.Millisecond

// take has the destination look for the bundle from before it is free until stop is called: the first client that comes
// back would have the cluster choose a broker. Where nothing runs beside the unload it is asked afterwards alone.
func (m *Mover) take(ctx context.Context, d plan.Decision, topic string) (stop func()) {
	if !m.o.Reported || d.Destination == "" {
		return func() {}
	}
	return cluster.Meanwhile(ctx, m.o.Clock, m.o.Request, func(ctx context.Context) {
		for ctx.Err() == nil {
			m.lookUp(ctx, d, topic, nil)
			_ = m.o.Clock.Sleep(ctx, takeEvery) // it ends with ctx
		}
	})
}

// TopicIn returns a topic name of a domain (persistent or non-persistent) that hashes into a bundle. Looking it up
// gives the bundle an owner. The name is empty if the bundle is invalid or too narrow to find one quickly.
func TopicIn(domain, bundle string) string {
	b, err := event.ParseBundle(bundle)
	if err != nil {
		return ""
	}
	for i := range 1 << 17 {
		topic := fmt.Sprintf("%s://%s/ballast-%d", domain, b.Namespace, i)
		if h := event.TopicHash(topic); b.Range.Lower <= h && h < b.Range.Upper {
			return topic
		}
	}
	return ""
}
