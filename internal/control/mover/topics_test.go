package mover_test

import (
	"context"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/mover"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// caching is a busy cluster that reuses its topic list, as the admin client does.
type caching struct {
	*busy
	cached []cluster.TopicClients
	readAt time.Time
	reads  int
}

func (w *caching) LiveTopics(_ context.Context, _ string, maxAge time.Duration) ([]cluster.TopicClients, error) {
	if time.Since(w.readAt) >= maxAge {
		time.Sleep(10 * time.Millisecond)
		w.cached, w.readAt = w.listed, time.Now()
		w.reads++
	}
	return w.cached, nil
}

func (w *caching) mover() *mover.Mover {
	return mover.New(mover.Options{Cluster: w, Owners: w, Clock: cluster.SystemClock{}, Request: time.Minute,
		Verify: 30 * time.Second, Poll: 50 * time.Millisecond})
}

func TestAManualMoveChecksClientsThatTheCachedListLacks(t *testing.T) {
	listed := newBusy().listed
	for name, tc := range map[string]struct {
		cached, listed []cluster.TopicClients
		age            time.Duration
		rate           float64
		reads, absent  int
	}{
		"new clients":                {listed: listed, age: 3 * time.Second, rate: 40, reads: 1, absent: 1},
		"their traffic is not known": {listed: listed, age: 50 * time.Second, reads: 1, absent: 1},
		"the list has them":          {cached: listed, listed: listed, age: 50 * time.Second, absent: 1},
		"an empty bundle":            {age: time.Hour, reads: 1},
	} {
		bubble(t, name, func(t *testing.T, w *busy) {
			w.listed, w.consumers = tc.listed, away(time.Hour)
			brokers := &caching{busy: w, cached: tc.cached, readAt: time.Now().Add(-tc.age)}
			d := transfer(lower, a, b)
			d.PulsarReason, d.MsgRate = plan.Admin, tc.rate
			if out := brokers.mover().Run(t.Context(), d); len(out.Absent) != tc.absent || brokers.reads != tc.reads {
				t.Errorf("absent: %v after %d reads, want %d after %d", out.Absent, brokers.reads, tc.absent, tc.reads)
			}
		})
	}
}

func TestManualMovesOfEmptyBundlesShareAList(t *testing.T) {
	bubble(t, "64 moves in 16s", func(t *testing.T, w *busy) {
		w.listed = nil
		brokers := &caching{busy: w, readAt: time.Now().Add(-time.Second)}
		m, d := brokers.mover(), transfer(lower, a, b)
		d.PulsarReason = plan.Admin
		for range 64 {
			w.owners[lower] = a
			m.Run(t.Context(), d)
			time.Sleep(250 * time.Millisecond)
		}
		if brokers.reads != 2 {
			t.Errorf("%d reads, want one every 10s", brokers.reads)
		}
	})
}
