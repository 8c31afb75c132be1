package brokerwatch_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
)

// counted are brokers that note when each was last asked about a topic.
type counted struct {
	*brokers
	change func(*cluster.TopicFlow)
	reads  sync.Map // "broker topic" to time.Time
}

func (c *counted) TopicFlow(ctx context.Context, broker, topic string) (*cluster.TopicFlow, error) {
	c.reads.Store(broker+" "+strings.TrimPrefix(topic, "persistent://"), time.Now())
	flow, err := c.brokers.TopicFlow(ctx, broker, topic)
	if c.change != nil {
		c.change(flow)
	}
	return flow, err
}

func (c *counted) readWithin(key string, d time.Duration) bool {
	at, ok := c.reads.Load(key)
	return ok && time.Since(at.(time.Time)) <= d
}

func startCounted(t *testing.T, change func(*cluster.TopicFlow)) (*counted, *brokerwatch.Watcher) {
	c := &counted{brokers: &brokers{began: time.Now().Add(-time.Minute)}, change: change}
	p := brokerwatch.New(brokerwatch.Options{Probes: c, Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(p.Close)
	return c, p
}

func TestExchangedBundlesAreFollowedBeforeTheirOwnerListsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p := startCounted(t, nil)
		for cycle := range 7 {
			snap := &balance.Snapshot{Now: time.Now().UnixMilli()}
			for i := range 2 {
				snap.Brokers = append(snap.Brokers, balance.Broker{ID: fmt.Sprint("b", i)})
			}
			for i := range 8 {
				owner := i / 4
				if cycle >= 3 && i%4 == 0 {
					owner = 1 - owner
				}
				snap.Brokers[owner].Bundles = append(snap.Brokers[owner].Bundles, i)
				snap.Bundles = append(snap.Bundles,
					balance.Bundle{Name: bundleOf(fmt.Sprint("b", i/4), i%4), Owner: snap.Brokers[owner].ID})
			}
			p.Observe(t.Context(), snap.Index(), true)
			time.Sleep(5 * time.Second)
		}
		if !c.readWithin("b1 shop/b0-0/t", 20*time.Second) || c.readWithin("b0 shop/b0-0/t", 20*time.Second) {
			t.Error("the topic is not read on its new owner alone")
		}
	})
}

func TestATopicWithoutProducersIsReadWhileItIsReplicatedTo(t *testing.T) {
	for _, replicated := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, p := startCounted(t, func(flow *cluster.TopicFlow) {
				if flow.Producers = 0; !replicated {
					flow.Received = 0
				}
			})
			observeFor(t, p, time.Minute)
			if got := c.readWithin("b0 shop/b0-0/t", 20*time.Second); got != replicated {
				t.Errorf("replicated: %v; it is still read: %v", replicated, got)
			}
		})
	}
}
