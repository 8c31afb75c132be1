package brokerwatch

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/util/fetch"
)

const (
	// How many requests a broker gets at once. Those of a relief spend most of their time in a link's queue.
	ratesAtOnce, queuesAtOnce, reliefAtOnce = 4, 8, 16
	// mostFailures is how many reads can fail before the rest say too little about a broker.
	mostFailures = 3
	// largeWait is how long a step waits for a large response.
	largeWait = time.Second
)

// window has what one step has read.
type window struct {
	began    time.Time
	counters map[*topic]topicReading // that came with the queues
	listed   bool                    // the topic list was requested
	measured bool                    // the rates were read
}

// topicReading is the result of reading one topic. Its pointers are nil if the broker does not own the topic.
type topicReading struct {
	at       time.Time
	counters *cluster.TopicCounters
	flow     *cluster.TopicFlow
	writes   *cluster.TopicWrites
	err      error
}

// readEach reads some topics, several at once. After so many timeouts, the rest are not admitted: a slow broker
// answers its requests in turn, even those that were given up.
func (w *watch) readEach(list []*topic, atOnce, timeouts int, read func(*topic) topicReading) []topicReading {
	readings := make([]topicReading, len(list))
	var late atomic.Int64
	var g errgroup.Group
	g.SetLimit(atOnce)
	for i, t := range list {
		do := func() error {
			if late.Load() >= int64(timeouts) {
				readings[i].err = cluster.ErrNotAdmitted
			} else if readings[i] = read(t); errors.Is(readings[i].err, context.DeadlineExceeded) {
				late.Add(1)
			}
			return nil
		}
		if w.o.Inline {
			_ = do()
		} else {
			g.Go(do)
		}
	}
	_ = g.Wait() // the readings have the errors
	return readings
}

// largeRead is a request whose response can arrive after its step has ended. The zero value has none in flight.
type largeRead[T any] struct {
	value   fetch.Value[T]
	pending bool // its result has not been taken
}

// start sends the request with the values of ctx, such as its class, unless an earlier one is pending.
func (r *largeRead[T]) start(ctx context.Context, s *shared, read func(context.Context) (T, error)) {
	if r.pending {
		return
	}
	r.pending = true
	r.value.Refresh(&s.reads, s.o.Now(), 0, func(open context.Context) (T, error) {
		ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
		defer cancel()
		defer context.AfterFunc(open, cancel)()
		return read(ctx)
	})
}

// take waits for a pending result up to a limit, and returns it once. A request that was not admitted has none.
func (r *largeRead[T]) take(ctx context.Context, limit time.Duration) (result fetch.State[T], ok bool) {
	if !r.pending {
		return result, false
	}
	if running := r.value.State().Running; running != nil && limit > 0 {
		fetch.Wait(ctx, limit, running)
	}
	if result = r.value.State(); result.Running != nil {
		return result, false
	}
	r.pending = false
	r.value.Reset()
	return result, !errors.Is(result.Err, cluster.ErrNotAdmitted)
}
