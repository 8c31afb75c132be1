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

func TestNoRequestAfterTheLeaseExpired(t *testing.T) {
	log := topics.NewMemory(topics.MemoryOptions{})
	defer log.Close()
	now := time.Now()
	lock := NewLock(log, topics.Leader, "one", time.Minute, func() time.Time {
		now = now.Add(DefaultLease) // the process freezes between any two readings
		return now
	})
	if err := lock.Acquire(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	err := lock.Act(t.Context(), "unload", func(context.Context) error { return errors.New("the request was sent") })
	if !errors.Is(err, errLeaseOver) || lock.Held() == nil {
		t.Errorf("Act: %v; Held: %v", err, lock.Held())
	}
}

func TestALaterEpochDeposesTheLeader(t *testing.T) {
	log := topics.NewMemory(topics.MemoryOptions{})
	defer log.Close()
	f := newFollower(log, cluster.SystemClock{}, guard.Limits{}, slog.New(slog.DiscardHandler))
	defer f.close()
	f.own = 1
	for i, want := range []error{nil, ErrNotHolder} {
		r := engine.Record{Kind: engine.KindLeader, Epoch: int64(i + 1), Leader: &engine.Leadership{What: engine.Leads}}
		if err := newJournal(log).append(t.Context(), []engine.Record{r}); err != nil {
			t.Fatal(err)
		}
		if err := f.follow(t.Context()); !errors.Is(err, want) {
			t.Errorf("after epoch %d: %v, want %v", r.Epoch, err, want)
		}
	}
}
