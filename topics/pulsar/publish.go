package pulsar

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	client "github.com/apache/pulsar-client-go/pulsar"

	"github.com/ballast-lb/ballast/topics"
)

// publisher writes to one topic.
type publisher struct {
	log     *Log
	name    topics.Name
	options client.ProducerOptions
	timeout time.Duration // of a send
	own     client.Client // an exclusive publisher's connection; nil = the log's
	revived chan struct{} // signaled when the library reconnects an exclusive producer after Close

	mu       sync.Mutex
	producer *producer
	fenced   bool
	closed   bool
}

// Publisher makes a publisher. The topic's schema is compared first: see topics.ErrSchemaMismatch.
func (l *Log) Publisher(ctx context.Context, topic string, o topics.PublishOptions) (topics.Publisher, error) {
	n, err := topics.ParseName(topic)
	if err != nil {
		return nil, err
	}
	ctx, done := l.within(ctx)
	p, err := l.publisher(ctx, n, o)
	for errors.Is(err, errLineMoved) {
		p, err = l.publisher(ctx, n, o)
	}
	return p, done(err)
}

func (l *Log) publisher(ctx context.Context, n topics.Name, o topics.PublishOptions) (topics.Publisher, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	l.steer(ctx)
	schema, err := declare(ctx, n, o, l.admin.schema)
	if err != nil {
		return nil, err
	}
	p := &publisher{log: l, name: n, timeout: cmp.Or(o.SendTimeout, l.options.SendTimeout)}
	p.options = client.ProducerOptions{
		Topic: n.String(), SendTimeout: noSendTimeout, Schema: schema,
		DisableMultiSchema: true, DisableBatching: true, BackOffPolicyFunc: l.clientBackoff,
		PartitionsAutoDiscoveryInterval: never,
		// If a send gives up waiting for room just as a receipt makes some, the library's connection blocks for good.
		DisableBlockIfQueueFull: true,
		// the topic's statistics tell them: our own writers are known by it
		Properties: map[string]string{"application": "ballast"},
	}
	if n.String() == topics.LocalBrokerData { // a report names every bundle, and goes to every Ballast process
		p.options.CompressionType = client.ZLib
	}
	if schema != nil && (n.String() == topics.BrokerLoadData || n.String() == topics.TopBundles) {
		p.options.DisableBatching, p.options.BatchingMaxPublishDelay = false, never // Send flushes
	}
	create := p.createAcrossMove
	if o.Exclusive {
		create = p.createExclusive
		// A connection of its own: closing it is the only way out of waiting for one's turn, and it gives the topic up at
		// once when the broker does not answer.
		p.revived = make(chan struct{}, 1)
		if p.own, err = l.newClient(p.connected); err != nil {
			return nil, err
		}
		p.options.ProducerAccessMode = client.ProducerAccessModeExclusive
		if o.Wait {
			p.options.ProducerAccessMode = client.ProducerAccessModeWaitForExclusive
		}
	}
	if p.producer, err = create(ctx); err != nil {
		p.hangUp()
		return nil, p.explain(err)
	}
	if err := l.adopt(p); err != nil {
		return nil, err
	}
	if !o.Exclusive && vanishes(n) {
		l.work.Go(p.keepTopic)
	}
	return p, nil
}

func (p *publisher) client() client.Client {
	if p.own != nil {
		return p.own
	}
	return p.log.client
}

func (p *publisher) create(ctx context.Context) (*producer, error) {
	return await(ctx, &p.log.work, func() (*producer, error) {
		inner, err := p.client().CreateProducer(p.options)
		if err != nil {
			return nil, err
		}
		return p.log.newProducer(inner, p.timeout, p.versioned()), nil
	}, (*producer).close)
}

// createAcrossMove retries for OperationTimeout while the topic's bundle moves.
func (p *publisher) createAcrossMove(ctx context.Context) (*producer, error) {
	moved := false
	return acrossMove(ctx, p.log.options.OperationTimeout, func() (*producer, error) {
		if moved {
			if err := p.log.admin.recreateToPublish(ctx, p.name); err != nil {
				return nil, err
			}
		}
		moved = true
		return p.create(ctx)
	})
}

// hangUp closes an exclusive publisher's connection.
func (p *publisher) hangUp() {
	if p.own != nil {
		p.log.work.Go(func() { p.log.closeClient(p.own) })
	}
}

// fencedWords are how the broker says that an exclusive publisher is in the way; the library passes them on as text.
var fencedWords = []string{"ProducerFenced", "ProducerBusy"}

// explain turns the library's errors into those of the log.
func (p *publisher) explain(err error) error {
	if errors.Is(err, client.ErrProducerFenced) {
		return fmt.Errorf("publish to %s: %w: %w", p.name, topics.ErrFenced, err)
	}
	for _, word := range fencedWords {
		if strings.Contains(err.Error(), word) {
			return fmt.Errorf("publish to %s: %w: %w", p.name, topics.ErrFenced, err)
		}
	}
	return fmt.Errorf("publish to %s: %w", p.name, p.log.explain(err))
}

// message is an event as the library wants it: a tombstone is one without a payload, not with an empty one.
// Events describe one cluster, so they are never replicated to other regions.
func message(key string, payload []byte) *client.ProducerMessage {
	if len(payload) == 0 {
		payload = nil
	}
	return &client.ProducerMessage{Key: key, Payload: payload, DisableReplication: true}
}

// versioned reports whether events carry their schema's version, which Java's AUTO_CONSUME needs. The library writes it
// only in a batch, and batches only what may be replicated. Brokers never replicate Pulsar's own load topics.
func (p *publisher) versioned() bool { return !p.options.DisableBatching }

// Publish sends one event and waits until it is accepted. After an error, also after ctx.Err(), the event may have been
// accepted nevertheless. A broker that took the topic away from an exclusive publisher does not say so: the first error
// of any kind means that the exclusiveness can no longer be relied on. An event that has timed out is not sent
// again: if the connection is lost before its receipt, an exclusive publisher stays closed.
func (p *publisher) Publish(ctx context.Context, key string, payload []byte) (topics.MessageID, error) {
	producer, err := p.ready()
	if err != nil {
		return topics.MessageID{}, err
	}
	msg := message(key, payload)
	msg.DisableReplication = !p.versioned() || msg.Payload == nil // a tombstone stays outside a batch
	id, err := producer.send(ctx, msg)
	if errors.Is(err, client.ErrProducerClosed) && p.own == nil {
		// Its topic was deleted, or it had an overdue event. An exclusive one is not made again: that is a new turn.
		if producer, err = p.replace(ctx, producer); err == nil {
			id, err = producer.send(ctx, msg)
		}
	}
	if err != nil {
		return topics.MessageID{}, p.failed(ctx, err)
	}
	return p.id(id), nil
}

// failed is the error of a send that failed with one of the library's. A publisher that was fenced stays so.
func (p *publisher) failed(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if _, closed := p.ready(); closed != nil {
		return closed
	}
	err = p.explain(err)
	if errors.Is(err, topics.ErrFenced) {
		p.mu.Lock()
		p.fenced = true
		p.mu.Unlock()
	}
	return err
}

// ready is the producer, unless the publisher is closed or fenced.
func (p *publisher) ready() (*producer, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.closed:
		return nil, topics.ErrClosed
	case p.fenced:
		return nil, fmt.Errorf("publish to %s: %w", p.name, topics.ErrFenced)
	}
	return p.producer, nil
}

// replace makes a producer instead of one that was closed.
func (p *publisher) replace(ctx context.Context, old *producer) (*producer, error) {
	if now, err := p.ready(); err != nil || now != old {
		return now, err
	}
	if err := p.log.admin.recreateToPublish(ctx, p.name); err != nil {
		return nil, err
	}
	producer, err := p.create(ctx)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	if p.closed || p.producer != old {
		p.mu.Unlock()
		producer.close()
		return p.ready()
	}
	p.producer = producer
	p.mu.Unlock()
	p.log.work.Go(old.close)
	return producer, nil
}

func (p *publisher) id(id client.MessageID) topics.MessageID {
	if !p.name.Persistent {
		return topics.MessageID{}
	}
	return position{ledger: id.LedgerID(), entry: id.EntryID(), size: 1}.id()
}

// closeWait bounds how long Close waits for a broker to confirm; after it, closing goes on in the background.
const closeWait = 2 * time.Second

// Close gives the topic up.
func (p *publisher) Close() error {
	p.mu.Lock()
	producer, closed := p.producer, p.closed
	p.closed = true
	p.mu.Unlock()
	if closed {
		return nil
	}
	p.log.forget(p)
	done := make(chan struct{})
	p.log.work.Go(func() {
		producer.close()
		close(done)
		p.linger()
	})
	timer := time.NewTimer(closeWait)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	}
	return nil
}

// linger ends the connections of an exclusive publisher that was closed, when nothing can be under way on them any
// more. A producer that is closed while the library connects it again comes up all the same (pulsar-client-go v0.21.0:
// grabCnx in reconnectToBroker), on a connection that is new: ended too early, that one would live on and hold the
// topic against everybody, this process included. Who was connected has given the topic up by now.
func (p *publisher) linger() {
	if p.own == nil {
		return
	}
	o := p.log.options
	timer := time.NewTimer(2*o.OperationTimeout + o.ConnectTimeout) // a look-up, a connection, the creation
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-p.revived:
	case <-p.log.ctx.Done():
	}
	p.log.closeClient(p.own)
}

// connected ends linger as soon as a closed producer holds the topic again.
func (p *publisher) connected() {
	if _, err := p.ready(); errors.Is(err, topics.ErrClosed) {
		select {
		case p.revived <- struct{}{}:
		default:
		}
	}
}
