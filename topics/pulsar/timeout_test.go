package pulsar

import (
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	client "github.com/apache/pulsar-client-go/pulsar"

	"github.com/ballast-lb/ballast/topics"
)

func (b *fakeBroker) publisher(t *testing.T, topic string, timeout time.Duration) topics.Publisher {
	return b.publisherWith(t, topic, topics.PublishOptions{SendTimeout: timeout})
}

func (b *fakeBroker) publisherWith(t *testing.T, topic string, o topics.PublishOptions) topics.Publisher {
	log, err := Open(Options{ServiceURL: b.service, AdminURL: b.admin, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = log.Close() })
	pub, err := log.Publisher(t.Context(), topic, o)
	if err != nil {
		t.Fatal(err)
	}
	return pub
}

// With the library's own timer, this ends in a nil pointer panic in sendRequest.done.
func TestReceiptsThatRaceTheSendTimeout(t *testing.T) {
	b := newFakeBroker(t, atOnce)
	pub := b.publisher(t, topics.Decisions, 300*time.Microsecond)
	if timer := pub.(*publisher).options.SendTimeout; timer >= 0 {
		t.Errorf("the library's timer is on: %v", timer)
	}
	var senders sync.WaitGroup
	for range 8 {
		senders.Go(func() {
			for range 100 {
				events := slices.Repeat([]topics.Event{{Key: "k", Payload: []byte("v")}}, 30)
				for _, err := range topics.PublishAll(t.Context(), pub, events) {
					if err != nil && !errors.Is(err, client.ErrSendTimeout) {
						t.Error(err)
						return
					}
				}
			}
		})
	}
	senders.Wait()
}

func TestMoreEventsThanTheLibraryQueuesGetReceipts(t *testing.T) {
	b := newFakeBroker(t, atOnce)
	pub := b.publisher(t, topics.Decisions, time.Minute)
	err := errors.Join(topics.PublishAll(t.Context(), pub, make([]topics.Event, 3000))...)
	if err != nil || b.messages.Load() != 3000 {
		t.Errorf("the broker has %d messages, want 3000: %v", b.messages.Load(), err)
	}
}

// A negative timeout is none.
func TestConcurrentSendersWaitForRoom(t *testing.T) {
	b := newFakeBroker(t, func() time.Duration { return 100 * time.Microsecond })
	pub := b.publisher(t, topics.Decisions, -1)
	var senders sync.WaitGroup
	for range 4 {
		senders.Go(func() {
			if err := errors.Join(topics.PublishAll(t.Context(), pub, make([]topics.Event, 600))...); err != nil {
				t.Errorf("%.200v", err)
			}
		})
	}
	senders.Wait()
}

func TestASendWithoutAReceiptTimesOut(t *testing.T) {
	answer := make(chan struct{})
	b := newFakeBroker(t, func() time.Duration { <-answer; return 0 })
	pub := b.publisher(t, topics.Decisions, 20*time.Millisecond)
	defer close(answer)
	_, err := pub.Publish(t.Context(), "k", []byte("v"))
	for _, err := range append(topics.PublishAll(t.Context(), pub, make([]topics.Event, 2)), err) {
		if !errors.Is(err, client.ErrSendTimeout) {
			t.Errorf("the error is %v", err)
		}
	}
}

func TestAnIdlePublisherCreatesItsVanishedTopic(t *testing.T) {
	b := newFakeBroker(t, atOnce)
	pub := b.publisher(t, topics.TopBundles, time.Minute)
	b.gone.Store(true)
	b.disconnect()
	for deadline := time.Now().Add(time.Minute); b.gone.Load(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the topic was not created")
		}
	}
	if _, err := pub.Publish(t.Context(), "k", []byte("v")); err != nil || b.messages.Load() != 1 {
		t.Errorf("the broker has %d messages, want only the one published: %v", b.messages.Load(), err)
	}
}

// timeOut has a frozen broker miss one event. The producer's later sends get all the time that they need.
func (b *fakeBroker) timeOut(t *testing.T, pub topics.Publisher) {
	b.frozen.Store(true)
	for range 3 {
		if _, err := pub.Publish(t.Context(), "late", []byte("v")); !errors.Is(err, client.ErrSendTimeout) {
			t.Fatalf("the error is %v", err)
		}
	}
	p := pub.(*publisher)
	if n := len(p.producer.pending); n != 1 {
		t.Errorf("%d events are queued, want none behind the overdue one", n)
	}
	p.timeout, p.producer.timeout = time.Minute, time.Minute
}

func TestAnOverdueEventIsNotSentAfterAReconnect(t *testing.T) {
	for _, exclusive := range []bool{false, true} {
		b := newFakeBroker(t, atOnce)
		pub := b.publisherWith(t, topics.Commands,
			topics.PublishOptions{SendTimeout: 20 * time.Millisecond, Exclusive: exclusive})
		b.timeOut(t, pub)
		b.disconnect()
		b.frozen.Store(false)
		_, err := pub.Publish(t.Context(), "next", []byte("v"))
		if exclusive && (err == nil || b.messages.Load() != 0) {
			t.Errorf("an exclusive publisher went on, and the broker has %d messages: %v", b.messages.Load(), err)
		}
		if !exclusive && (err != nil || b.messages.Load() != 1) {
			t.Errorf("the broker has %d messages, want only the next one: %v", b.messages.Load(), err)
		}
	}
}

func TestAProducerGoesOnAfterALateReceipt(t *testing.T) {
	answer := make(chan struct{})
	b := newFakeBroker(t, func() time.Duration { <-answer; return 0 })
	pub := b.publisherWith(t, topics.Leader, topics.PublishOptions{SendTimeout: 20 * time.Millisecond, Exclusive: true})
	if _, err := pub.Publish(t.Context(), "late", []byte("v")); !errors.Is(err, client.ErrSendTimeout) {
		t.Errorf("the error is %v", err)
	}
	pub.(*publisher).producer.timeout = time.Minute
	close(answer)
	if _, err := pub.Publish(t.Context(), "next", []byte("v")); err != nil || b.producers.Load() != 1 {
		t.Errorf("%d producers were made: %v", b.producers.Load(), err)
	}
}
