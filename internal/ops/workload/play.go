package workload

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/pulsar/loadgen"
)

// drainLimit is how long a run waits for its last messages.
const drainLimit = 30 * time.Second

// Result counts the messages of a run.
type Result struct {
	Seconds   float64 `json:"seconds"`
	Planned   float64 `json:"planned"`   // for that time
	Published int64   `json:"published"` // acknowledged by a broker
	Failed    int64   `json:"failed"`
	Received  int64   `json:"received"` // by all subscriptions, including redeliveries
}

// Play creates the workload's namespaces, plays it and removes them. If ctx ends it stops early, without an error.
// progress is called with the fraction played, first with 0 when all clients are connected.
func (w *Workload) Play(ctx context.Context, c *connect.Cluster, progress func(float64)) (r Result, err error) {
	options, err := c.ClientOptions()
	if err != nil {
		return r, err
	}
	sandbox := &Sandbox{Admin: c.Admin, Tenant: w.Tenant, run: rand.Text()}
	defer func() {
		if errors.Is(err, context.Canceled) {
			err = nil
		}
		if failed := sandbox.Remove(context.WithoutCancel(ctx)); failed != nil {
			err = errors.Join(err, fmt.Errorf("cannot remove the namespaces; run ballast load --cleanup --tenant %s "+
				"--execute: %w", w.Tenant, failed))
		}
	}()
	if err := sandbox.create(ctx, w.Namespaces); err != nil {
		return r, err
	}
	total := &counters{}
	for i, s := range w.streams {
		s.Observer, s.Phase = observer{total, int64(s.Subscriptions)}, float64(i)/float64(len(w.streams))
	}
	generator, err := loadgen.Open(ctx, options, w.streams)
	if err != nil {
		return r, err
	}
	defer generator.Close()
	err = w.follow(ctx, generator, &r, progress)
	return r, cmp.Or(total.finish(ctx, generator, &r), err)
}

// follow sets the rates of each phase at its time.
func (w *Workload) follow(ctx context.Context, g *loadgen.Generator, r *Result, progress func(float64)) error {
	var begun time.Time
	return w.eachPhase(ctx, func(p phase) (err error) {
		for i, s := range w.streams {
			s.SetRate(p.rates[i])
		}
		if begun.IsZero() {
			begun = time.Now()
			g.Start()
		}
		messages, _ := p.total()
		for err == nil && time.Since(begun) < p.until {
			progress(r.Seconds / w.Seconds)
			err = cluster.SystemClock{}.Sleep(ctx, min(time.Second, p.until-time.Since(begun)))
			seconds := time.Since(begun).Seconds()
			r.Seconds, r.Planned = seconds, r.Planned+messages*(seconds-r.Seconds)
		}
		return err
	})
}

type counters struct {
	published, failed, expected, received atomic.Int64
	firstError                            atomic.Pointer[error]
}

// finish waits for the last messages and fills in the counts.
func (c *counters) finish(ctx context.Context, g *loadgen.Generator, r *Result) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainLimit)
	defer cancel()
	unflushed := cmp.Or(g.Flush(ctx)...)
	for ctx.Err() == nil && c.received.Load() < c.expected.Load() {
		time.Sleep(20 * time.Millisecond)
	}
	r.Published, r.Failed, r.Received = c.published.Load(), c.failed.Load(), c.received.Load()
	switch missing := c.expected.Load() - r.Received; {
	case r.Failed > 0:
		return fmt.Errorf("%d of %d sends failed, first: %w", r.Failed, r.Failed+r.Published, *c.firstError.Load())
	case unflushed != nil:
		return fmt.Errorf("brokers did not acknowledge the last messages within %v: %w", drainLimit, unflushed)
	case missing > 0:
		return fmt.Errorf("%d of %d deliveries did not arrive within %v", missing, missing+r.Received, drainLimit)
	}
	return nil
}

// observer adds one stream to the counters.
type observer struct {
	*counters
	subscriptions int64
}

func (o observer) Sending(int64)       {}
func (o observer) Received(int, int64) { o.received.Add(1) }

func (o observer) Sent(_ int64, _ time.Duration, err error) {
	if err == nil {
		o.published.Add(1)
		o.expected.Add(o.subscriptions)
	} else if !errors.Is(err, context.Canceled) {
		o.firstError.CompareAndSwap(nil, new(err))
		o.failed.Add(1)
	}
}
