package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// operationTimeout is the default limit of the Pulsar client for a send and for a new producer or reader.
const operationTimeout = 30 * time.Second

// eventLog is the cluster's event log as one process meets it: a topic works only while its owner does.
type eventLog struct{ *network }

// Close implements topics.Log. The log belongs to the cluster, and goes on.
func (eventLog) Close() error { return nil }

// Fenced is the question of the Pulsar client's log whether a topic refuses readers.
func (l eventLog) Fenced(ctx context.Context, topic string) (bool, error) {
	t, err := l.run.cluster.LiveTopic(ctx, topic)
	if err != nil || t == nil {
		return false, err
	}
	return t.Figures.Stuck.Kind == loadstate.StuckFenced, l.ask(ctx, t.Owner, topic)
}

// serves reports whether a topic's owner is running and can be reached.
func (n *network) serves(c *conditions, topic string) bool {
	owner := c.ownerOf(topic)
	return c.broker(owner).Running && n.reaches(c, owner)
}

// visit waits until a topic's owner has time for a request, and returns that broker.
func (n *network) visit(ctx context.Context, topic string) (owner string, err error) {
	for {
		c, err := n.await(ctx, func(c *conditions) bool { return n.serves(c, topic) })
		if err != nil {
			return "", fmt.Errorf("reach the owner of %s: %w", topic, err)
		}
		owner = c.ownerOf(topic)
		roundTrip, stall := n.latency(c.broker(owner), topic)
		if err := sleep(ctx, roundTrip+2*stall); err != nil || n.serves(n.run.conditions.Load(), topic) {
			return owner, err
		}
	}
}

// store waits until the bookies have written an entry.
func (n *network) store(ctx context.Context) error {
	c, err := n.await(ctx, func(c *conditions) bool { return !c.frozenBookies })
	if err == nil && c.slowBookies {
		return sleep(ctx, slowWrite)
	}
	return err
}

func isPersistent(topic string) bool { return strings.HasPrefix(topic, "persistent://") }

// Subscribe implements topics.Log.
func (l eventLog) Subscribe(ctx context.Context, topic string, o topics.SubscribeOptions) (topics.Subscription, error) {
	ctx, cancel := context.WithTimeout(ctx, operationTimeout)
	defer cancel()
	if _, err := l.visit(ctx, topic); err != nil {
		return nil, err
	}
	inner, err := l.run.cluster.Log().Subscribe(ctx, topic, o)
	if err != nil {
		return nil, err
	}
	return &subscription{Subscription: inner, network: l.network, topic: topic}, nil
}

// subscription receives nothing while its topic is not served. It then misses the messages of a non-persistent topic,
// and gets those of a persistent one afterwards.
type subscription struct {
	topics.Subscription
	network *network
	topic   string

	mu         sync.Mutex
	held       *topics.Message // taken from the log, and not yet delivered
	closed     bool
	blindSince time.Time
}

func (s *subscription) Receive(ctx context.Context) (topics.Message, error) {
	for {
		m, err := s.next(ctx)
		if err != nil {
			return m, err
		}
		if s.network.serves(s.network.run.conditions.Load(), s.topic) {
			m.Received = time.Now()
			return m, nil
		}
		if isPersistent(s.topic) {
			s.hold(m)
			if err := sleep(ctx, tick); err != nil {
				return topics.Message{}, err
			}
		}
	}
}

// next returns the message that is held, or else waits for the next one on the log.
func (s *subscription) next(ctx context.Context) (topics.Message, error) {
	s.mu.Lock()
	held, closed := s.held, s.closed
	s.held = nil
	s.mu.Unlock()
	if held != nil && !closed {
		return *held, nil
	}
	return s.Subscription.Receive(ctx)
}

func (s *subscription) hold(m topics.Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held = &m
}

func (s *subscription) Status() topics.Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	status := s.Subscription.Status()
	if s.network.serves(s.network.run.conditions.Load(), s.topic) {
		s.blindSince = time.Time{}
	} else {
		s.blindSince = cmp.Or(s.blindSince, time.Now())
		status.Connected, status.BlindSince, status.LastError = false, s.blindSince, "disconnected"
	}
	status.CaughtUp = status.CaughtUp && status.Connected && s.held == nil
	return status
}

func (s *subscription) Close() error {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	return s.Subscription.Close()
}

// Publisher implements topics.Log.
func (l eventLog) Publisher(ctx context.Context, topic string, o topics.PublishOptions) (topics.Publisher, error) {
	p := &publisher{network: l.network, topic: topic, options: o}
	p.options.Wait = false // a process that is cut off must not keep its place in line
	for {
		attempt, cancel := context.WithTimeout(ctx, operationTimeout)
		_, err := p.connect(attempt)
		cancel()
		if err == nil {
			return p, nil
		}
		if !o.Wait || !errors.Is(err, topics.ErrFenced) {
			return nil, err
		}
		if err := sleep(ctx, tick); err != nil {
			return nil, err
		}
	}
}

// publisher is a producer that reconnects. An exclusive one is fenced if another has had the topic meanwhile.
type publisher struct {
	network *network
	topic   string
	options topics.PublishOptions

	mu     sync.Mutex
	inner  topics.Publisher // nil while it is disconnected
	owner  string           // the broker that it is connected to
	epoch  int              // of the topic when it was connected; 0 = it never was, or is not exclusive
	closed bool
}

// connect waits for the topic's owner, and returns the producer there.
func (p *publisher) connect(ctx context.Context) (topics.Publisher, error) {
	owner, err := p.network.visit(ctx, p.topic)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	epochs := &p.network.run.epochs
	switch {
	case p.closed:
		return nil, topics.ErrClosed
	case p.inner != nil:
		return p.inner, nil
	case p.epoch != 0 && p.epoch != epochs.add(p.topic, 0):
		return nil, fmt.Errorf("publish to %s: %w", p.topic, topics.ErrFenced)
	}
	inner, err := p.network.run.cluster.Log().Publisher(ctx, p.topic, p.options)
	if err != nil {
		return nil, err
	}
	if p.inner, p.owner = inner, owner; p.options.Exclusive {
		p.epoch = epochs.add(p.topic, 1)
	}
	p.network.track(p, true)
	return inner, nil
}

func (p *publisher) Publish(ctx context.Context, key string, payload []byte) (id topics.MessageID, err error) {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(p.options.SendTimeout, operationTimeout))
	defer cancel()
	if isPersistent(p.topic) {
		if err := p.network.store(ctx); err != nil {
			return id, fmt.Errorf("publish to %s: %w", p.topic, err)
		}
	}
	inner, err := p.connect(ctx)
	if err != nil {
		return id, err
	}
	if err := p.network.run.catchUp(); err != nil { // the log stamps messages with the cluster's time
		return id, err
	}
	if p.topic == topics.ServiceUnitState {
		p.noteOwnership(key, payload)
	}
	return inner.Publish(ctx, key, payload)
}

// noteOwnership records a write to the service unit state channel.
func (p *publisher) noteOwnership(bundle string, payload []byte) {
	d, _ := event.Decode[event.ServiceUnitStateData](payload) // a tombstone takes the bundle from its owner too
	what := reassign
	if d.State == event.Releasing || d.State == event.Assigning {
		what = unload
	}
	r, outdated := p.network.run, false
	if len(payload) > 0 { // With fails only once the run is over
		_ = r.cluster.With(context.Background(), func(c *simulate.Cluster) { outdated = c.Outdated(bundle, d.VersionID) })
	}
	source := r.ownerOf(bundle)
	if outdated { // it takes nothing from the present owner, and is judged by the one that it names
		if source = cmp.Or(d.SourceBroker, source); r.wasReleased(bundle) {
			source = ""
		}
	}
	r.noteRequest(p.network.name, now(), what, bundle, source, d.DstBroker)
}

func (p *publisher) Close() error {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.disconnectIf(func(owner string) bool { return p.network.reaches(p.network.run.conditions.Load(), owner) })
	return nil
}

// disconnectIf ends the producer at its broker, if that broker has noticed.
func (p *publisher) disconnectIf(noticed func(owner string) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.inner != nil && noticed(p.owner) {
		_ = p.inner.Close() // one in memory closes without errors
		p.inner = nil
		p.network.track(p, false)
	}
}

func (n *network) track(p *publisher, connected bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if delete(n.publishers, p); connected {
		n.publishers[p] = true
	}
}

// dropPublishers ends the producers that their brokers have lost: because the topic has moved, the process has ended,
// or it has been cut off for longer than the keep-alive.
func (n *network) dropPublishers() {
	c := n.run.conditions.Load()
	n.mu.Lock()
	all, killed, expired := slices.Collect(maps.Keys(n.publishers)), n.killed, time.Since(n.cutAt) >= brokerKeepAlive
	n.mu.Unlock()
	for _, p := range all {
		p.disconnectIf(func(owner string) bool {
			if killed || owner != c.ownerOf(p.topic) {
				return true
			}
			if n.reaches(c, owner) {
				return p.closed
			}
			return expired && !c.lostHosts[owner]
		})
	}
}

// epochs counts the exclusive producers that each topic has had.
type epochs struct {
	mu    sync.Mutex
	count map[string]int
}

// add returns a topic's count after adding to it.
func (e *epochs) add(topic string, n int) int {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.count == nil {
		e.count = map[string]int{}
	}
	e.count[topic] += n
	return e.count[topic]
}
