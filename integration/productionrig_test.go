//go:build integration

package integration

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"math"
	"net/http"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
)

// standard is the production-shaped cluster: Pulsar's default balancing settings, buffered metrics, and a first broker
// with half the NIC speed of the others.
func standard(manager harness.Manager) harness.Options {
	o := benchmarked(manager)
	o.NICs, o.Conf["metricsBufferResponse"] = []float64{0.04, 0.08, 0.08}, "true"
	return o
}

const productionMessageSize = 8000 // bytes

// production is a running workload with known rates, so its imbalance follows from ownership alone.
type production struct {
	c          *harness.Cluster
	namespaces []string
	layout     traffic.Layout
	load       *traffic.Run
	nic        map[string]float64 // by broker id
}

// startProduction loads three brokers with equal publish rates, one namespace each: topics with nine subscriptions on
// the first, a partitioned and batched topic on the second, shared subscriptions on the third.
func startProduction(t *testing.T, options harness.Options) *production {
	t.Helper()
	const rate, partitions = 60.0, 12
	c := pool.Get(t, options)
	c.SetDynamic(t, "loadBalancerSheddingEnabled", "false")
	fanOut, partitioned, queues := c.CreateNamespace(t, 16), c.CreateNamespace(t, 8), c.CreateNamespace(t, 8)
	w := &production{c: c, namespaces: []string{fanOut, partitioned, queues}, nic: map[string]float64{}}
	for i, b := range c.Brokers() {
		w.nic[b.ID] = options.NICs[i]
		c.Place(t, w.namespaces[i], b)
	}
	add := func(ns string, subscriptions, consumers int) {
		shape := traffic.Shape{Bundles: c.Bundles(t, ns), TopicsPerBundle: 1, Rate: rate, Exponent: 0.4, Seed: 1}
		for _, topic := range traffic.MustLayout(t, shape) {
			topic.Subscriptions, topic.Consumers = subscriptions, consumers
			w.layout = append(w.layout, topic)
		}
	}
	add(fanOut, 9, 1)
	add(queues, 2, 3)
	err := c.Do(t.Context(), http.MethodPut, "/admin/v2/persistent/"+partitioned+"/orders/partitions", partitions)
	if err != nil {
		t.Fatal(err)
	}
	bundles := c.Bundles(t, partitioned)
	for i := range partitions {
		name := fmt.Sprintf("persistent://%s/orders-partition-%d", partitioned, i)
		bundle := bundles[uint64(crc32.ChecksumIEEE([]byte(name)))*uint64(len(bundles))>>32] // equal hash ranges
		share := float64(i+1) / (partitions * (partitions + 1) / 2)
		w.layout = append(w.layout, traffic.Topic{Name: name, Bundle: bundle, Rate: rate * share, Batching: true})
	}
	w.load = traffic.Start(t, c.ServiceURL(), w.layout, traffic.Options{Size: productionMessageSize})
	w.load.AwaitFlow(t)
	awaitStatistics(t, c, w.layout)
	w.load.AwaitCalm(t)
	return w
}

// awaitStatistics waits until the brokers' own statistics show the load, as on a cluster that has been running.
func awaitStatistics(t *testing.T, c *harness.Cluster, layout traffic.Layout) {
	t.Helper()
	harness.Eventually(t, 5*time.Minute, "the brokers' statistics show the load", func(ctx context.Context) error {
		time.Sleep(time.Second)
		rates := map[string]float64{}
		for _, b := range c.Live() {
			var namespaces map[string]map[string]map[string]map[string]struct{ MsgRateIn, MsgRateOut float64 }
			if err := b.Get(ctx, "/admin/v2/broker-stats/topics", &namespaces); err != nil {
				return err
			}
			for _, topic := range layout {
				ns, bundle := path.Split(topic.Bundle)
				stats := namespaces[path.Clean(ns)][bundle]["persistent"][topic.Name]
				rates[topic.Name] += stats.MsgRateIn + stats.MsgRateOut
			}
		}
		var off, total float64
		for _, topic := range layout {
			off += math.Abs(rates[topic.Name] - topic.Traffic())
			total += topic.Traffic()
		}
		if off > 0.03*total {
			return fmt.Errorf("they are off by %.0f of %.0f msg/s", off, total)
		}
		return nil
	})
}

func (w *production) owners(t *testing.T) map[string]string {
	t.Helper()
	owners := map[string]string{}
	for _, ns := range w.namespaces {
		maps.Copy(owners, w.c.Owners(t, ns))
	}
	return owners
}

// imbalance is the highest ratio of a broker's traffic to its fair share by NIC speed.
func (w *production) imbalance(owners map[string]string) float64 {
	var total, capacity, highest float64
	carried := map[string]float64{}
	for _, topic := range w.layout {
		carried[owners[topic.Bundle]] += topic.Traffic()
		total += topic.Traffic()
	}
	for id, nic := range w.nic {
		capacity += nic
		highest = max(highest, carried[id]/nic)
	}
	return highest * capacity / total
}

// best is the imbalance when each bundle, heaviest first, goes to the broker that it loads least.
func (w *production) best() float64 {
	size, carried, owners := map[string]float64{}, map[string]float64{}, map[string]string{}
	for _, topic := range w.layout {
		size[topic.Bundle] += topic.Traffic()
	}
	heaviestFirst := func(a, b string) int { return cmp.Compare(size[b], size[a]) }
	for _, bundle := range slices.SortedFunc(maps.Keys(size), heaviestFirst) {
		after := func(id string) float64 { return (carried[id] + size[bundle]) / w.nic[id] }
		to := slices.MinFunc(slices.Sorted(maps.Keys(w.nic)), func(a, b string) int {
			return cmp.Compare(after(a), after(b))
		})
		owners[bundle] = to
		carried[to] += size[bundle]
	}
	return w.imbalance(owners)
}

// topics counts the workload's topics in a bundle.
func (w *production) topics(bundle string) (n int) {
	for _, topic := range w.layout {
		if topic.Bundle == bundle {
			n++
		}
	}
	return n
}

// stop ends the workload and fails the test if a subscription lost a message.
func (w *production) stop(t *testing.T) {
	t.Helper()
	report := w.load.Stop(t)
	if err := report.Err(); err != nil {
		t.Error(err)
	}
	harness.Figure(t, "longest client pause, s", seconds(report.Sum().Stall))
}
