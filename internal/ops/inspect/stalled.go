package inspect

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/topics"
)

// topicWait is how long the read of one of Ballast's topics may make no progress. A broker without its storage keeps a
// reader waiting for ever.
const topicWait = 30 * time.Second

// ErrTopicStalled means that a topic's owner has delivered nothing of it for topicWait.
var ErrTopicStalled = errors.New("its broker has delivered nothing for 30s")

// whileDelivered returns a context that ends when the subscriptions of the returned log have received nothing for
// topicWait. The caller must call cancel.
func whileDelivered(ctx context.Context, log topics.Log) (_ context.Context, _ topics.Log, cancel func()) {
	ctx, end := context.WithCancelCause(ctx)
	timer := time.AfterFunc(topicWait, func() { end(ErrTopicStalled) })
	return ctx, timedLog{log, timer}, func() {
		timer.Stop()
		end(nil)
	}
}

type timedLog struct {
	topics.Log
	timer *time.Timer
}

func (l timedLog) Subscribe(ctx context.Context, topic string, o topics.SubscribeOptions) (topics.Subscription, error) {
	sub, err := l.Log.Subscribe(ctx, topic, o)
	if err != nil {
		return nil, err
	}
	return timedSubscription{sub, l.timer}, nil
}

type timedSubscription struct {
	topics.Subscription
	timer *time.Timer
}

func (s timedSubscription) Receive(ctx context.Context) (topics.Message, error) {
	m, err := s.Subscription.Receive(ctx)
	if err == nil {
		s.timer.Reset(topicWait)
	}
	return m, err
}

// stalled replaces the error of a read whose context has ended with ErrTopicStalled.
func stalled(ctx context.Context, topic string, err error) error {
	if err != nil && errors.Is(context.Cause(ctx), ErrTopicStalled) {
		return fmt.Errorf("read %s: %w", topic, ErrTopicStalled)
	}
	return err
}
