package inspect

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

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
