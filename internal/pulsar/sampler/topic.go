package sampler

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/tableview"
	"github.com/ballast-lb/ballast/topics"
)

const (
	sampleLife = time.Minute // in the table view
	maxSamples = 10_000      // keys in the table view
	maxPayload = 1 << 20     // bytes
	// echoWait is how long an observation waits for its own samples to come back from the topic.
	echoWait = 500 * time.Millisecond
)

// Decode reads a payload of topics.TrafficSamples. A newer version gives a *cluster.NewerFormatError.
func Decode(payload []byte) (s load.TrafficSample, err error) {
	if err := decode(topics.TrafficSamples, "traffic sample", payload, load.TrafficSampleVersion, &s); err != nil {
		return s, err
	}
	for _, w := range s.Windows {
		if w.Millis <= 0 || w.Millis > time.Hour.Milliseconds() {
			return s, fmt.Errorf("a window of a traffic sample has millis=%d; it must be positive and under an hour", w.Millis)
		}
	}
	return s, nil
}

func decode(topic, what string, payload []byte, version int, into any) error {
	if len(payload) > maxPayload {
		return fmt.Errorf("a %s has %d bytes; the limit is %d", what, len(payload), maxPayload)
	}
	if err := cluster.CheckFormat(topic, payload, version); err != nil {
		return err
	}
	if err := json.Unmarshal(payload, into); err != nil {
		return fmt.Errorf("decode a %s: %w", what, err)
	}
	return nil
}

// feed is this process's connection to a topic of events by broker. It is safe for concurrent use.
type feed[T any] struct {
	o      Options
	faults *faults
	topic  string
	view   *tableview.View[T]

	mu        sync.Mutex
	sub       topics.Subscription // nil = not connected
	publisher topics.Publisher
	reconnect context.CancelFunc
	sent      map[string]time.Time // when the latest event was sent, by broker, since the last read
}

func newFeed[T any](o Options, f *faults, topic string, decode func([]byte) (T, error)) *feed[T] {
	return &feed[T]{o: o, faults: f, topic: topic, sent: map[string]time.Time{}, reconnect: func() {},
		view: tableview.New(tableview.Options[T]{Decode: decode, TTL: sampleLife, MaxKeys: maxSamples, Now: o.Now,
			Logger: o.Logger})}
}

func (t *feed[T]) run(ctx context.Context) error {
	for {
		connected, reconnect := context.WithCancel(ctx)
		sub, err := t.open(connected, reconnect)
		if err == nil {
			err = t.view.Run(connected, sub)
		}
		if !errors.Is(err, topics.ErrNoTopic) { // no leader has sampled yet
			t.faults.note(connected, usesTopic, "", err)
		}
		reconnect()
		t.close()
		if err := (cluster.SystemClock{}).Sleep(ctx, retry/2); err != nil {
			return err
		}
	}
}

// open subscribes. Only a process that may sample creates the topic, and a publisher.
func (t *feed[T]) open(ctx context.Context, reconnect context.CancelFunc) (topics.Subscription, error) {
	samples := t.o.Cluster != nil
	if samples && t.o.Create != nil {
		if err := t.o.Create(ctx, t.topic); err != nil {
			return nil, err
		}
	}
	sub, err := t.o.Log.Subscribe(ctx, t.topic, topics.SubscribeOptions{Existing: !samples})
	if err != nil {
		return nil, fmt.Errorf("subscribe to %s: %w", t.topic, err)
	}
	var publisher topics.Publisher
	if samples {
		publisher, err = t.o.Log.Publisher(ctx, t.topic, topics.PublishOptions{SendTimeout: period})
		if err != nil {
			return nil, errors.Join(fmt.Errorf("publish to %s: %w", t.topic, err), sub.Close())
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sub, t.publisher, t.reconnect = sub, publisher, reconnect
	return sub, nil
}

func (t *feed[T]) close() {
	t.mu.Lock()
	sub, publisher := t.sub, t.publisher
	t.sub, t.publisher = nil, nil
	t.mu.Unlock()
	if sub != nil {
		_ = sub.Close() // nothing is stored, so nothing can be lost
	}
	if publisher != nil {
		_ = publisher.Close()
	}
}

// connected reports whether events can be published.
func (t *feed[T]) connected() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.publisher != nil
}

// publish sends an event. After a failure it connects again, because a topic that is not persistent can be gone.
func (t *feed[T]) publish(ctx context.Context, broker string, s *T) {
	t.mu.Lock()
	publisher, reconnect, begun := t.publisher, t.reconnect, t.o.Now()
	t.mu.Unlock()
	if publisher == nil {
		return
	}
	payload, err := json.Marshal(s)
	if err == nil {
		_, err = publisher.Publish(ctx, broker, payload)
	}
	if t.faults.note(ctx, usesTopic, broker, err); err != nil {
		reconnect()
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sent[broker] = begun
}

// read calls set for every broker of the snapshot that has an event, with the Unix ms when that was heard.
func (t *feed[T]) read(ctx context.Context, snap *balance.Snapshot, set func(b *balance.Broker, x *T, heard int64)) {
	if t.o.Inline {
		t.catchUp(ctx)
	} else {
		t.awaitEchoes(ctx)
	}
	for e := range t.view.Snapshot().All() {
		if i := snap.BrokerIndex(e.Key); i >= 0 {
			set(&snap.Brokers[i], &e.Value, e.Received.UnixMilli())
		}
	}
}

func (t *feed[T]) catchUp(ctx context.Context) {
	var err error
	if t.sub == nil {
		_, err = t.open(ctx, func() {})
	}
	if err == nil {
		err = topics.CatchUp(ctx, t.sub, t.view.Apply)
	}
	if t.view.Expire(); err != nil && !errors.Is(err, topics.ErrNoTopic) {
		t.faults.note(ctx, usesTopic, "", err)
	}
}

func (t *feed[T]) awaitEchoes(ctx context.Context) {
	t.mu.Lock()
	sent := t.sent
	t.sent = map[string]time.Time{}
	t.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, echoWait)
	defer cancel()
	for broker, at := range sent {
		for e, _ := t.view.Snapshot().Get(broker); e.Received.Before(at); e, _ = t.view.Snapshot().Get(broker) {
			if (cluster.SystemClock{}).Sleep(ctx, echoWait/100) != nil {
				return
			}
		}
	}
}
