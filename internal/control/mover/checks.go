package mover

import (
	"context"
	"sync"
	"time"
)

// checks runs each broker's health check at most once, and all at the same time. It is safe for concurrent use.
type checks struct {
	m       *Mover
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu       sync.Mutex
	byBroker map[string]*check
}

// check is one health check. Its results are valid once it is done.
type check struct {
	broker string
	begun  time.Time
	done   context.Context
	took   time.Duration
	err    error
}

func newChecks(ctx context.Context, m *Mover) *checks {
	ctx, cancel := context.WithCancel(ctx)
	return &checks{m: m, ctx: ctx, cancel: cancel, byBroker: map[string]*check{}}
}

// close cancels the checks that are still running, and waits for them.
func (c *checks) close() {
	c.cancel()
	c.running.Wait()
}

// of returns a broker's check, and starts it if it is the first.
func (c *checks) of(broker string) *check {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byBroker[broker] == nil {
		done, end := context.WithCancel(context.Background())
		k := &check{broker: broker, begun: c.m.o.Clock.Now(), done: done}
		c.byBroker[broker] = k
		c.running.Go(func() {
			defer end()
			limited, cancel := context.WithTimeout(c.ctx, healthLimit)
			defer cancel()
			k.err = c.m.o.Healthy(limited, broker)
			k.took = c.m.o.Clock.Now().Sub(k.begun)
		})
	}
	return c.byBroker[broker]
}

// firstToPass checks a few of some brokers, and returns the check that passes first, or nil if none does.
func (c *checks) firstToPass(brokers []string) *check {
	brokers = brokers[:min(len(brokers), witnesses)]
	ended := make(chan *check, len(brokers))
	for _, id := range brokers {
		k := c.of(id)
		defer context.AfterFunc(k.done, func() { ended <- k })()
	}
	for range brokers {
		if k := <-ended; k.err == nil {
			return k
		}
	}
	return nil
}
