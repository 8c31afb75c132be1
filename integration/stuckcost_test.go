//go:build integration

package integration

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

// No setting turns the sweep off, so the leader's watcher runs in the test, with and without it in turn. Each sweep
// starts again, and so includes the extra lists with which it finds the time of the broker's statistics.
func TestCostOfSweep(t *testing.T) {
	full(t)
	const topics = 2000
	o := pulsarDefaults(harness.Modular)
	o.Brokers, o.HeapMiB = 1, 1024
	c := pool.Fresh(t, o)
	ns := c.CreateNamespace(t, 20)
	c.Place(t, ns, c.Brokers()...)
	bundles := c.Bundles(t, ns)
	layout := traffic.MustLayout(t, traffic.Shape{Bundles: bundles, TopicsPerBundle: topics / len(bundles), Rate: 100})
	defer requireNoLoss(t, traffic.Start(t, c.ServiceURL(), layout, traffic.Options{}))

	costOfWatching(t, c, bundles, true) // it warms the broker up, and its statistics come to show the topics
	var cpu, web float64
	for _, sweeps := range []bool{true, false, false, true} {
		use, listed := costOfWatching(t, c, bundles, sweeps)
		if sweeps && listed != topics {
			t.Fatalf("the last sweep listed %d topics, want %d", listed, topics)
		}
		sign := map[bool]float64{true: 0.5, false: -0.5}[sweeps]
		cpu, web = cpu+sign*use.cpu[0], web+sign*use.threads[0]["pulsar-web"]
		t.Logf("sweeps=%v: %.2f%% (%s)", sweeps, use.cpu[0], busiestThreads(use.threads[0]))
	}
	harness.Target(t, "the sweep's cost to a broker, % of a core", round(cpu), "at most 0.5", cpu <= 0.5)
	harness.Figure(t, "the same in its web threads alone, % of a core", round(web))
}

// countedSweeps is the source of a cluster whose topics keep their producers.
type countedSweeps struct {
	*admin.Client
	listed atomic.Int64
}

func (s *countedSweeps) ListTopics(ctx context.Context, broker string, maxAge time.Duration) ([]stuck.Listed, error) {
	topics, err := s.Client.ListTopics(ctx, broker, maxAge)
	s.listed.Store(int64(len(topics)))
	return topics, err
}

func (*countedSweeps) Refuses(context.Context, string) (bool, error) {
	return false, errors.ErrUnsupported
}

// costOfWatching returns what the only broker uses while it is watched, and the topics in the last list of a sweep.
func costOfWatching(t *testing.T, c *harness.Cluster, bundles []string, sweeps bool) (use brokerUse, listed int) {
	quiet := slog.New(slog.DiscardHandler)
	rest, err := admin.New(webclient.Options{URLs: []string{c.AdminURL()}, Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	defer rest.Close()
	source, o := &countedSweeps{Client: rest}, brokerwatch.Options{Probes: rest, Now: time.Now, Logger: quiet}
	if sweeps {
		o.Topics = source
	}
	watcher := brokerwatch.New(o)
	defer watcher.Close()
	ctx, stop := context.WithCancel(t.Context())
	var cycles sync.WaitGroup
	defer cycles.Wait()
	defer stop()
	cycles.Go(func() {
		for tick := time.Tick(5 * time.Second); ctx.Err() == nil; <-tick {
			b := balance.Broker{ID: c.Brokers()[0].ID}
			snap := &balance.Snapshot{Now: time.Now().UnixMilli()}
			for i, name := range bundles {
				b.Bundles, snap.Bundles = append(b.Bundles, i), append(snap.Bundles, balance.Bundle{Name: name, Owner: b.ID})
			}
			snap.Brokers = []balance.Broker{b}
			watcher.Observe(ctx, snap.Index(), true)
		}
	})
	return brokerCost(t, c, 3*time.Minute), int(source.listed.Load())
}
