// Package loadgen produces and consumes messages at given rates. It drives `ballast load` and the integration tests.
package loadgen

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/cenkalti/backoff/v4"
	"golang.org/x/sync/errgroup"
)

// MinSize is the smallest payload in bytes: its sequence number.
const MinSize = 8

const (
	// maxBacklog is how much lost time a producer makes up for: timer jitter, but not an outage.
	maxBacklog = 100 * time.Millisecond
	// maxSleep bounds how long a new rate takes to apply.
	maxSleep = time.Second
)

// Stream is one topic with its producer and consumers.
type Stream struct {
	Topic         string
	Subscriptions int
	Consumers     int // per subscription; 0 = 1. With more than one, the subscription is shared
	Batching      bool
	Group         int     // messages that are sent back to back; 0 = 1
	Phase         float64 // delays the first message by this fraction of an interval
	Observer      Observer

	rate      atomic.Pointer[Rate]
	producer  pulsar.Producer
	consumers [][]pulsar.Consumer // by subscription
}

// Rate is what a producer sends.
type Rate struct {
	Messages float64 // per second
	Size     int     // bytes; at least MinSize are sent
}

// SetRate changes the rate, which is initially zero. It is safe for concurrent use.
func (s *Stream) SetRate(r Rate) { s.rate.Store(&r) }

// Observer follows the messages of a stream, numbered from 0. It is called concurrently.
type Observer interface {
	Sending(seq int64)
	// Sent reports the end of a send. After context.Canceled the message never reached the client's queue.
	Sent(seq int64, took time.Duration, err error)
	Received(subscription int, seq int64)
}

// Generator runs streams.
type Generator struct {
	streams []*Stream
	clients []pulsar.Client

	stopProducers, stopConsumers context.CancelFunc
	producers, consumers         sync.WaitGroup
}

// Open connects all consumers and producers. Nothing is sent before Start. The caller must Close the generator.
func Open(ctx context.Context, options pulsar.ClientOptions, streams []*Stream) (*Generator, error) {
	g := &Generator{streams: streams, stopProducers: func() {}, stopConsumers: func() {}}
	for range 2 { // producers and consumers do not share connections, so that neither holds the other up
		client, err := pulsar.NewClient(options)
		if err != nil {
			g.Close()
			return nil, fmt.Errorf("create a Pulsar client: %w", err)
		}
		g.clients = append(g.clients, client)
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(8)
	for _, s := range streams {
		group.Go(func() error { return s.open(ctx, g.clients[0], g.clients[1]) })
	}
	if err := group.Wait(); err != nil {
		g.Close()
		return nil, err
	}
	return g, nil
}

// retry waits up to a minute for a topic that is being loaded or moved.
func retry[T any](ctx context.Context, attempt func() (T, error)) (result T, err error) {
	if err := ctx.Err(); err != nil {
		return result, err
	}
	return backoff.RetryWithData(attempt, backoff.WithContext(backoff.NewExponentialBackOff(
		backoff.WithInitialInterval(200*time.Millisecond), backoff.WithMaxInterval(2*time.Second),
		backoff.WithMaxElapsedTime(time.Minute)), ctx))
}

func (s *Stream) open(ctx context.Context, producing, consuming pulsar.Client) (err error) {
	s.consumers = make([][]pulsar.Consumer, s.Subscriptions)
	for i := range s.consumers {
		options := pulsar.ConsumerOptions{Topic: s.Topic, SubscriptionName: fmt.Sprintf("traffic-%d", i),
			Type: pulsar.Exclusive, SubscriptionInitialPosition: pulsar.SubscriptionPositionEarliest}
		if s.Consumers > 1 {
			options.Type = pulsar.Shared
		}
		for range max(s.Consumers, 1) {
			consumer, err := retry(ctx, func() (pulsar.Consumer, error) { return consuming.Subscribe(options) })
			if err != nil {
				return fmt.Errorf("subscribe to %s: %w", s.Topic, err)
			}
			s.consumers[i] = append(s.consumers[i], consumer)
		}
	}
	producer, err := retry(ctx, func() (pulsar.Producer, error) {
		return producing.CreateProducer(pulsar.ProducerOptions{Topic: s.Topic, SendTimeout: -1,
			DisableBatching: !s.Batching, BatchingMaxPublishDelay: 200 * time.Millisecond})
	})
	if err != nil {
		return fmt.Errorf("create a producer on %s: %w", s.Topic, err)
	}
	s.producer = producer // after an error, it holds a nil pointer, which cannot be closed
	return nil
}

// Start begins to send and receive.
func (g *Generator) Start() {
	var producing, consuming context.Context
	producing, g.stopProducers = context.WithCancel(context.Background())
	consuming, g.stopConsumers = context.WithCancel(context.Background())
	for _, s := range g.streams {
		for subscription, consumers := range s.consumers {
			for _, consumer := range consumers {
				g.consumers.Go(func() { s.consume(consuming, subscription, consumer) })
			}
		}
		g.producers.Go(func() { s.pace(producing, s.Send) })
	}
}

// pace calls send at the stream's current rate until ctx ends.
func (s *Stream) pace(ctx context.Context, send func(ctx context.Context, seq int64, size int)) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	seq, due, last := int64(0), 1-s.Phase, time.Now() // due counts groups
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		now, sleep := time.Now(), maxSleep.Seconds()
		if r := s.rate.Load(); r != nil && r.Messages > 0 {
			rate := r.Messages / float64(max(s.Group, 1))
			due = min(due+rate*now.Sub(last).Seconds(), 1+rate*maxBacklog.Seconds())
			for ; due >= 1 && ctx.Err() == nil; due-- {
				for range max(s.Group, 1) {
					send(ctx, seq, r.Size)
					seq++
				}
			}
			sleep = min(sleep, (1-due)/rate)
		}
		last = now
		timer.Reset(max(time.Duration(sleep*float64(time.Second))+1, time.Millisecond))
	}
}

// Send hands a message to the client, which keeps trying until the broker has it. It blocks while the client's queue is
// full. A caller that has its own schedule uses it instead of SetRate.
func (s *Stream) Send(ctx context.Context, seq int64, size int) {
	payload := make([]byte, max(size, MinSize))
	binary.BigEndian.PutUint64(payload, uint64(seq))
	s.Observer.Sending(seq)
	begun := time.Now()
	s.producer.SendAsync(ctx, &pulsar.ProducerMessage{Payload: payload},
		func(_ pulsar.MessageID, _ *pulsar.ProducerMessage, err error) {
			if errors.Is(err, pulsar.ErrContextExpired) {
				err = context.Canceled
			}
			s.Observer.Sent(seq, time.Since(begun), err)
		})
}

func (s *Stream) consume(ctx context.Context, subscription int, consumer pulsar.Consumer) {
	for {
		m, err := consumer.Receive(ctx)
		if err != nil {
			return // stopped
		}
		if len(m.Payload()) >= MinSize {
			s.Observer.Received(subscription, int64(binary.BigEndian.Uint64(m.Payload())))
		}
		_ = consumer.Ack(m) // an unacknowledged message is delivered again
	}
}

// Flush stops producing and waits until brokers have acknowledged what was sent. Consumers keep running. It returns one
// error, or nil, for each stream.
func (g *Generator) Flush(ctx context.Context) []error {
	g.stopProducers()
	g.producers.Wait()
	errs := make([]error, len(g.streams))
	var flushes sync.WaitGroup
	for i, s := range g.streams {
		flushes.Go(func() { errs[i] = s.producer.FlushWithCtx(ctx) })
	}
	flushes.Wait()
	return errs
}

// Close stops and disconnects everything. It can be called more than once.
func (g *Generator) Close() {
	g.stopProducers()
	g.producers.Wait()
	g.stopConsumers()
	g.consumers.Wait()
	// A client closes these one by one, and each waits for a timeout if its broker does not answer.
	var closing sync.WaitGroup
	for _, s := range g.streams {
		if s.producer != nil {
			closing.Go(s.producer.Close)
		}
		for _, consumer := range slices.Concat(s.consumers...) {
			closing.Go(consumer.Close)
		}
	}
	closing.Wait()
	for _, client := range g.clients {
		client.Close()
	}
	g.clients = nil
}
