package brokerwatch_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/brokerwatch"
	"github.com/ballast-lb/ballast/topics"
)

// measured are brokers that are probed and sampled.
type measured struct {
	*brokers
	large time.Duration // that the CPU time and all lists after the first take

	mu    sync.Mutex
	reads map[string]int // by what was read, and when
}

func (c *measured) count(what string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reads[what]++
	return c.reads[what]
}

func (c *measured) ProcessCPU(ctx context.Context, _ string) (time.Duration, error) {
	err := cluster.SystemClock{}.Sleep(ctx, c.large)
	return time.Since(c.began), err
}

func (c *measured) TopicCounters(_ context.Context, _, topic string) (*cluster.TopicCounters, error) {
	c.count(fmt.Sprint(topic, " at ", time.Since(c.began)))
	seconds := time.Since(c.began).Seconds()
	return &cluster.TopicCounters{Producers: 1, Totals: cluster.Rates{1e5 * seconds, 1e5 * seconds, 200 * seconds}}, nil
}

func (c *measured) TopicFlow(ctx context.Context, broker, topic string) (*cluster.TopicFlow, error) {
	flow, err := c.brokers.TopicFlow(ctx, broker, topic)
	flow.Counters, _ = c.TopicCounters(ctx, broker, topic)
	return flow, err
}

func (c *measured) ActiveTopics(ctx context.Context, broker string) ([]cluster.ActiveTopic, error) {
	if c.count("the list of "+broker) > 1 {
		time.Sleep(c.large)
	}
	return c.brokers.ActiveTopics(ctx, broker)
}

func startMeasured(t *testing.T, b *brokers, large time.Duration) (*measured, *brokerwatch.Watcher) {
	b.began = time.Now().Add(-time.Minute)
	c := &measured{brokers: b, large: large, reads: map[string]int{}}
	p := brokerwatch.New(brokerwatch.Options{Probes: c, Counters: c, SampleLog: topics.NewMemory(topics.MemoryOptions{}),
		Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(p.Close)
	return c, p
}

func TestQueuesAndRatesShareTheirRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p := startMeasured(t, &brokers{slow: true, behind: true}, 0)
		observeFor(t, p, 30*time.Second)
		b := observe(t, p, 3, true).Brokers[0]
		if !b.Delay.Confirmed() || b.CPU == nil || b.Sample == nil || b.Sample.Windows[0].Total[0] != 4e5 {
			t.Fatalf("delay %+v, CPU %+v, sample %+v", b.Delay, b.CPU, b.Sample)
		}
		for what, n := range c.reads {
			if n > 1 {
				t.Errorf("%s was read %d times", what, n)
			}
		}
	})
}

func TestLargeResponsesHoldUpNoCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, p := startMeasured(t, &brokers{slow: true, behind: true}, 14*time.Second)
		if d := observeFor(t, p, 12*time.Second); !d.Confirmed() { // it is suspected after 4s
			t.Errorf("the broker is %+v", d)
		}
		observeFor(t, p, 40*time.Second)
		if cpu := observe(t, p, 3, true).Brokers[0].CPU; cpu == nil || cpu.Windows[0].CPU != 100 {
			t.Errorf("its late CPU readings are %+v, want one core", cpu)
		}
	})
}

// An episode waits 10s for that sample, and otherwise takes a surge for a fault.
func TestAStalledBrokerIsSampledInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p := startMeasured(t, &brokers{}, 0)
		observeFor(t, p, 20*time.Second)
		c.slow, c.stall = true, time.Second
		var b balance.Broker
		for i := 0; i < 30 && b.Sample == nil; i++ {
			time.Sleep(time.Second)
			b = observe(t, p, 3, true).Brokers[0]
		}
		if b.Sample == nil || !b.Delay.Stalled || b.SampleHeard-b.Delay.Since >= 9000 {
			t.Errorf("%+v, with a sample at %d", b.Delay, b.SampleHeard)
		}
	})
}
