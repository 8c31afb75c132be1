package leader

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics"
)

// interrupted is a log whose first reader is called away before it has read anything.
type interrupted struct {
	topics.Log
	call func()
}

func (l interrupted) Subscribe(ctx context.Context, topic string, o topics.SubscribeOptions) (topics.Subscription,
	error) {
	sub, err := l.Log.Subscribe(ctx, topic, o)
	l.call()
	return distant{sub}, err
}

// distant is a subscription that is waited for, as a real one.
type distant struct{ topics.Subscription }

func (s distant) Receive(ctx context.Context) (topics.Message, error) {
	if err := ctx.Err(); err != nil {
		return topics.Message{}, err
	}
	return s.Subscription.Receive(ctx)
}

// TestWhoIsCalledAwayReadsAnew has a standby get the lock while it reads the commands: one that stood there before it
// listened is not taken for one that has just come, whose sender waits.
func TestWhoIsCalledAwayReadsAnew(t *testing.T) {
	log := topics.NewMemory(topics.MemoryOptions{})
	defer log.Close()
	k := engine.NewCommand(engine.CommandMove, "anna", time.Now().Add(-time.Hour), time.Minute)
	if err := Post(t.Context(), log, k); err != nil {
		t.Fatal(err)
	}
	ctx, call := context.WithCancel(t.Context())
	f := newFollower(interrupted{log, call}, cluster.SystemClock{}, guard.Limits{}, slog.New(slog.DiscardHandler))
	if err := f.follow(ctx); err == nil {
		t.Fatal("nothing interrupted it")
	}
	if err := f.follow(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer f.close()
	if asked := f.take(); len(asked) != 1 || !asked[0].Received.IsZero() {
		t.Errorf("it takes %+v, want one command that came before it listened", asked)
	}
}

// stoppedLate is a subscription whose reader is stopped just after its wait has expired.
type stoppedLate struct {
	topics.Subscription
	stop func()
}

func (s stoppedLate) Receive(ctx context.Context) (topics.Message, error) {
	<-ctx.Done()
	s.stop()
	return topics.Message{}, ctx.Err()
}

func TestStopAfterShortWaitIsNoTimeout(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	if _, _, err := tryReceive(ctx, stoppedLate{stop: stop}); !errors.Is(err, context.Canceled) {
		t.Errorf("error %v, want the cancellation", err)
	}
}
