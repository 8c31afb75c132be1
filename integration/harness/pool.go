package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"
)

// Pool keeps a cluster up between tests. It runs one at a time, because Ballast reacts to brokers that another cluster
// slows down. The zero value is ready; a TestMain ends with os.Exit(pool.Run(m)).
type Pool struct {
	mu     sync.Mutex
	live   *Cluster          // nil = none is up
	failed map[Manager]error // a manager's default cluster that did not start is not tried again in every test
}

// Run runs the tests and then ends the cluster.
func (p *Pool) Run(m *testing.M) int {
	code := m.Run()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if p.live != nil {
		if err := p.end(ctx, p.live); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = max(code, 1)
		}
	}
	return code
}

func (p *Pool) end(ctx context.Context, c *Cluster) error {
	if p.live == c {
		p.live = nil
	}
	return c.Close(ctx)
}

// Get gives the test a cluster with the options, that of an earlier test if one with the same is still up. After the
// test the cluster is put back into its original state. When the test failed its logs are kept and the cluster ends:
// it may have left a drain or a pause on record, and the next test should not fail of it. Where the image cannot be
// made for want of a JDK the test is skipped.
func (p *Pool) Get(t testing.TB, options Options) *Cluster {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.live
	if c == nil || !c.options.equal(options) {
		p.makeRoom(t)
		var err error
		c, err = p.start(t, options)
		if errors.Is(err, ErrNoJDK) {
			t.Skip(err)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	p.live = c
	t.Cleanup(func() {
		// The test's own context is over by now.
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
		defer cancel()
		if t.Failed() {
			c.dumpLogs(ctx, t)
		} else if err := c.restore(ctx); err != nil {
			t.Errorf("putting the cluster back: %v", err)
		}
		if t.Failed() {
			p.mu.Lock()
			defer p.mu.Unlock()
			if err := p.end(ctx, c); err != nil {
				t.Error(err)
			}
		}
	})
	return c
}

// makeRoom ends the cluster that is up, if there is one.
func (p *Pool) makeRoom(t testing.TB) {
	if p.live == nil {
		return
	}
	if err := p.end(t.Context(), p.live); err != nil {
		t.Error(err)
	}
}

func (p *Pool) start(t testing.TB, options Options) (*Cluster, error) {
	if err := p.failed[options.Manager]; err != nil {
		return nil, fmt.Errorf("not tried again: %w", err)
	}
	begun := time.Now()
	c, err := Start(t.Context(), options)
	if err != nil {
		if p.failed == nil {
			p.failed = map[Manager]error{}
		}
		p.failed[options.Manager] = err
		return nil, err
	}
	t.Logf("%s cluster of %d brokers, Pulsar %s, ready after %v", options.Manager,
		options.withDefaults().Brokers, Version(), time.Since(begun).Round(100*time.Millisecond))
	return c, nil
}

// restore undoes what a test did: brokers that were added go, the others come back,
// namespaces and dynamic configuration go.
func (c *Cluster) restore(ctx context.Context) error {
	var errs []error
	for _, b := range c.Brokers() {
		if b.extra {
			errs = append(errs, b.remove(ctx))
		} else if err := b.start(ctx); err != nil {
			errs = append(errs, fmt.Errorf("starting %s: %w", b.Name, err))
		}
	}
	errs = append(errs, c.awaitRegistry(ctx), c.resetDynamic(ctx), c.deleteNamespaces(ctx))
	return errors.Join(errs...)
}
