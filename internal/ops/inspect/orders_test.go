package inspect

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/topics"
)

// stalledLog is the log of a broker that has lost its storage.
type stalledLog struct{ topics.Log }

func (stalledLog) Subscribe(ctx context.Context, _ string, _ topics.SubscribeOptions) (topics.Subscription, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestAStalledDecisionLogEndsTheRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if _, err := Orders(t.Context(), stalledLog{}); !errors.Is(err, ErrTopicStalled) {
			t.Errorf("got %v, want %v", err, ErrTopicStalled)
		}
	})
}

// slowLog delivers a tombstone every 10ms until it has none left.
type slowLog struct {
	topics.Log
	left int
}

func (l *slowLog) Subscribe(context.Context, string, topics.SubscribeOptions) (topics.Subscription, error) {
	return l, nil
}

func (l *slowLog) Receive(ctx context.Context) (topics.Message, error) {
	if l.left == 0 || ctx.Err() != nil {
		<-ctx.Done()
		return topics.Message{}, ctx.Err()
	}
	l.left--
	time.Sleep(10 * time.Millisecond)
	return topics.Message{Key: "old"}, nil
}

func (l *slowLog) Status() topics.Status { return topics.Status{CaughtUp: l.left == 0} }

func (*slowLog) Close() error { return nil }

func TestALongDecisionLogIsReadWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &slowLog{left: 6000}
		if _, err := Orders(t.Context(), log); err != nil || log.left > 0 {
			t.Errorf("%d messages were not read: %v", log.left, err)
		}
	})
}
