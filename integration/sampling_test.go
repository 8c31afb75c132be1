//go:build integration

package integration

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/internal/pulsar/webclient"
)

func adminOf(t *testing.T, c *harness.Cluster) *admin.Client {
	t.Helper()
	return adminAt(t, c.AdminURL())
}

func adminAt(t *testing.T, url string) *admin.Client {
	t.Helper()
	rest, err := admin.New(webclient.Options{URLs: []string{url}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { rest.Close() })
	return rest
}

// Counters cover every subscription and consumer, and only a topic's owner tells them.
func TestLiveCounters(t *testing.T) {
	const subscriptions = 3
	c := pool.Get(t, evenModular())
	owner, other, rest, ns := c.Brokers()[0].ID, c.Brokers()[1].ID, adminOf(t, c), c.CreateNamespace(t, 1)
	c.Place(t, ns, c.Brokers()[0])
	layout := traffic.MustLayout(t, traffic.Shape{Bundles: c.Bundles(t, ns), TopicsPerBundle: 1, Rate: 100})
	layout[0].Subscriptions, layout[0].Consumers, layout[0].Batching = subscriptions, 2, true
	load := traffic.Start(t, c.ServiceURL(), layout, traffic.Options{})
	load.AwaitFlow(t)
	before, err := rest.ProcessCPU(t.Context(), owner)
	if err != nil {
		t.Fatal(err)
	}
	load.SetRates([]float64{0})
	harness.Eventually(t, time.Minute, "the counters show what was sent", func(ctx context.Context) error {
		got, err := rest.TopicCounters(ctx, owner, layout[0].Name)
		if err != nil || got == nil || got.Producers != 1 || got.Totals[2] != float64((1+subscriptions)*load.Sent()[0]) ||
			math.Abs(got.Totals[1]/got.Totals[0]-subscriptions) > 0.1 {
			return fmt.Errorf("%+v for %d messages: %w", got, load.Sent()[0], err)
		}
		return nil
	})
	if got, err := rest.TopicCounters(t.Context(), other, layout[0].Name); got != nil || err != nil {
		t.Errorf("another broker says %+v, %v", got, err)
	}
	if after, err := rest.ProcessCPU(t.Context(), owner); err != nil || after <= before || after > before+time.Minute {
		t.Errorf("the CPU time went from %v to %v: %v", before, after, err)
	}
	if !harness.Full() {
		return // the rest waits for a statistics update
	}
	idle := fmt.Sprintf("persistent://%s/idle", ns)
	if err := rest.CreateTopic(t.Context(), idle); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, 2*time.Minute, "the statistics list both topics", func(ctx context.Context) error {
		text, err := getAt(ctx, c.Brokers()[0], "/admin/v2/broker-stats/topics")
		if err == nil && !(strings.Contains(text, idle) && strings.Contains(text, layout[0].Name)) {
			return fmt.Errorf("they are %s", tail(text))
		}
		return err
	})
	active, err := rest.ActiveTopics(t.Context(), owner)
	listed := func(name string) bool {
		return slices.ContainsFunc(active, func(x cluster.ActiveTopic) bool { return x.Topic == name })
	}
	if err != nil || !listed(layout[0].Name) || listed(idle) {
		t.Errorf("active topics: %+v, %v", active, err)
	}
}

// What shorter statistics intervals, and the requests of surge sampling, cost a broker with 2,000 topics.
func TestCostOfFasterData(t *testing.T) {
	full(t)
	const topics, period = 2000, 2 * time.Minute
	o := pulsarDefaults(harness.Modular)
	o.Brokers, o.HeapMiB = 1, 1024 // the first broker leads, and is not measured
	c := pool.Get(t, o)
	c.SetDynamic(t, "loadBalancerSheddingEnabled", "false")
	c.SetDynamic(t, "loadBalancerAutoBundleSplitEnabled", "false")
	intervals, rest := []string{"60", "15", "10"}, adminOf(t, c)
	var names []string
	for _, interval := range intervals {
		b, ns := c.AddBroker(t, map[string]string{"statsUpdateFrequencyInSecs": interval}), c.CreateNamespace(t, 16)
		c.Place(t, ns, b)
		var group errgroup.Group
		group.SetLimit(8)
		for i := range topics {
			group.Go(func() error {
				path := fmt.Sprintf("/admin/v2/persistent/%s/t-%d/subscription/s", ns, i)
				if err := c.Do(t.Context(), http.MethodPut, path, nil); err != nil && !strings.Contains(err.Error(), "exists") {
					return err
				}
				return nil
			})
		}
		if err := group.Wait(); err != nil {
			t.Fatal(err)
		}
		names = append(names, ns)
	}
	time.Sleep(period) // for the JIT
	plain := c.CPUOver(t, period)[1:]
	for i, interval := range intervals {
		harness.Figure(t, "CPU with statistics every "+interval+"s, % of a core", fmt.Sprintf("%.1f", 100*plain[i]))
	}

	b := c.Brokers()[1]
	cost := func(what string, calls int, call func() error) time.Duration {
		return costOfRequest(t, b, plain[0], what, calls, call)
	}
	cpu := cost("CPU time", 360, func() error { // as in an hour of watching
		_, err := rest.ProcessCPU(t.Context(), b.ID)
		return err
	})
	counters := cost("one topic's counters", 720, func() error {
		_, err := rest.TopicCounters(t.Context(), b.ID, "persistent://"+names[0]+"/t-0")
		return err
	})
	list := cost("topic list", 10, func() error {
		_, err := rest.ActiveTopics(t.Context(), b.ID)
		return err
	})
	watching := 100 * (360*cpu + 720*counters + 2*list).Hours()
	harness.Target(t, "watching, % of a core", fmt.Sprintf("%.2f", watching), "at most 0.5", watching <= 0.5)
}

// What an hour of probing for delay costs a calm broker of a small cluster, where it is probed most often.
func TestCostOfProbing(t *testing.T) {
	full(t)
	const probes, topicsPerProbe = 720, 3
	c := pool.Get(t, pulsarDefaults(harness.Modular))
	b, rest, ns := c.Brokers()[1], adminOf(t, c), c.CreateNamespace(t, 8)
	c.Place(t, ns, b)
	layout := traffic.MustLayout(t, traffic.Shape{Bundles: c.Bundles(t, ns), Rate: 50})
	traffic.Start(t, c.ServiceURL(), layout, traffic.Options{}).AwaitFlow(t)
	time.Sleep(20 * time.Second) // for the JIT
	plain, turn := c.CPUOver(t, 10*time.Second)[1], 0
	probe := costOfRequest(t, b, plain, "probe", probes, func() error {
		_, err := rest.Ping(t.Context(), b.ID)
		return err
	})
	topic := costOfRequest(t, b, plain, "one topic's flow", probes*topicsPerProbe, func() error {
		turn++
		_, err := rest.TopicFlow(t.Context(), b.ID, layout[turn%len(layout)].Name)
		return err
	})
	probing := 100 * (probes * (probe + topicsPerProbe*topic)).Hours()
	harness.Target(t, "probing, % of a core", fmt.Sprintf("%.2f", probing), "at most 0.5", probing <= 0.5)
}

// costOfRequest reports and returns the mean CPU time of a request to a broker that otherwise uses some cores.
func costOfRequest(t *testing.T, b *harness.Broker, cores float64, what string, calls int,
	call func() error) time.Duration {
	t.Helper()
	used, _ := b.Usage(t)
	begun := time.Now()
	for range calls {
		if err := call(); err != nil {
			t.Fatal(err)
		}
	}
	after, _ := b.Usage(t)
	each := (after - used - time.Duration(cores*float64(time.Since(begun)))) / time.Duration(calls)
	harness.Figure(t, what+", ms of CPU", fmt.Sprintf("%.1f", each.Seconds()*1000))
	return each
}
