package pulsar

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/topics"
)

func TestOpeningATopicOutlastsAMove(t *testing.T) {
	b := newFakeBroker(t, atOnce)
	b.unready.Store(2)
	l := b.publisher(t, topics.Commands, time.Second).(*publisher).log
	b.unready.Store(2)
	_, err := l.Subscribe(t.Context(), topics.TrafficSamples, topics.SubscribeOptions{})
	if left := b.unready.Load(); err != nil || left > 0 {
		t.Errorf("subscribe: %v, with %d refusals left", err, left)
	}
	b.unready.Store(2)
	if _, err := l.Publisher(t.Context(), topics.Leader, topics.PublishOptions{Exclusive: true}); err != nil {
		t.Errorf("take a lock: %v", err)
	}
}

func TestAPublisherCreatesTheTopicThatAMoveHasRemoved(t *testing.T) {
	b := newFakeBroker(t, atOnce)
	b.unready.Store(1)
	b.gone.Store(true)
	if _, err := b.publisher(t, topics.TrafficSamples, time.Minute).Publish(t.Context(), "k", []byte("v")); err != nil {
		t.Error(err)
	}
}

func TestADeadlineDuringAMoveNamesTheRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := acrossMove(ctx, time.Minute, func() (int, error) { return 0, errReaderClosed })
		if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, errReaderClosed) {
			t.Errorf("%v, want the deadline and the refusal", err)
		}
	})
}

func TestOnlyAMoveIsAwaitedAndOnlyUpToTheLimit(t *testing.T) {
	const limit = 15 * time.Second
	for refusal, want := range map[error]time.Duration{
		errors.New("server error: ServiceNotReady: Please redo the lookup"):                        limit,
		errors.New("Resource at /namespace/pulsar/system/0x80000000_0x90000000 is already locked"): limit,
		errReaderClosed:                                limit,
		errors.New("MetadataError"):                    limit,
		errors.New("connection closed"):                limit,
		errors.New("server error: AuthorizationError"): 0,
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			_, err := acrossMove(t.Context(), limit, func() (int, error) { return 0, refusal })
			if took := time.Since(start); !errors.Is(err, refusal) || took > want || took < want-2*time.Second {
				t.Errorf("%v after %v, want %v after %v", err, took, refusal, want)
			}
		})
	}
}
