//go:build integration

package integration

import (
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
)

// What a broker spends CPU on. Bundle statistics count messages, bytes and clients, but not entries, so the load model
// takes batch sizes from the topics' statistics.
func TestWhatCostsCPU(t *testing.T) {
	full(t)
	type workload struct {
		name                     string
		rate                     float64
		size                     int
		batching                 bool
		subscriptions, consumers int
	}
	c, cost := shared(t), map[string]float64{}
	c.SetDynamic(t, "loadBalancerSheddingEnabled", "false")
	for _, round := range [][3]workload{
		{{"warm-up", 1000, 100, false, 1, 1}, {"warm-up", 1000, 100, false, 1, 1}, {"warm-up", 1000, 100, false, 1, 1}},
		{{"idle", 0, 100, false, 1, 1}, {"1,000 msg/s unbatched", 1000, 100, false, 1, 1},
			{"1,000 msg/s batched", 1000, 100, true, 1, 1}},
		{{"200 msg/s unbatched", 200, 100, false, 1, 1}, {"200 msg/s unbatched, 9 subscriptions", 200, 100, false, 9, 1},
			{"800 idle consumers", 0, 100, false, 4, 25}},
		{{"200 msg/s unbatched, 10 kB", 200, 10_000, false, 1, 1}, {"5,000 msg/s batched", 5000, 100, true, 1, 1},
			{"200 msg/s unbatched, 25 shared consumers", 200, 100, false, 1, 25}},
	} {
		var runs []*traffic.Run
		for i, w := range round {
			ns := c.CreateNamespace(t, 4)
			c.Place(t, ns, c.Brokers()[i])
			layout := traffic.MustLayout(t, traffic.Shape{Bundles: c.Bundles(t, ns)})
			for k := range layout {
				topic := &layout[k]
				topic.Rate, topic.Batching = w.rate/float64(len(layout)), w.batching
				topic.Subscriptions, topic.Consumers = w.subscriptions, w.consumers
			}
			runs = append(runs, traffic.Start(t, c.ServiceURL(), layout, traffic.Options{Size: w.size}))
		}
		time.Sleep(10 * time.Second)
		for i, cores := range c.CPUOver(t, 25*time.Second) {
			if cost[round[i].name] = cores; round[i].name != "warm-up" {
				harness.Figure(t, round[i].name+", % of a core", fmt.Sprintf("%.1f", 100*cores))
			}
		}
		for _, run := range runs {
			if err := run.Stop(t).LossErr(); err != nil {
				t.Error(err)
			}
		}
	}
	if batched, not := cost["1,000 msg/s batched"], cost["1,000 msg/s unbatched"]; not < 1.5*batched {
		t.Errorf("the same messages cost %.3f cores batched and %.3f unbatched, want far more unbatched", batched, not)
	}
}

// All brokers handle the same messages and bytes, but the producers of the first do not batch.
func TestUnbatchedProducersAreBalancedInOnePlan(t *testing.T) {
	full(t)
	c := shared(t)
	c.SetDynamic(t, "loadBalancerSheddingEnabled", "false")
	ns, brokers := c.CreateNamespace(t, 36), c.Brokers()
	c.Place(t, ns, brokers...)
	owners := c.Owners(t, ns)
	layout := traffic.MustLayout(t, traffic.Shape{Bundles: c.Bundles(t, ns), TopicsPerBundle: 1, Rate: 1800})
	for i := range layout {
		layout[i].Batching = owners[layout[i].Bundle] != brokers[0].ID
	}
	load := traffic.Start(t, c.ServiceURL(), layout, traffic.Options{})
	load.AwaitFlow(t)
	time.Sleep(time.Minute) // for the JIT
	imbalance := func(when string) float64 {
		used := c.CPUOver(t, 30*time.Second)
		harness.Figure(t, "% of a core "+when, percents(used))
		return 3 * slices.Max(used) / (used[0] + used[1] + used[2])
	}
	before := imbalance("before")
	leader := start(t, c, "run", "--mode", "govern", "--take-over", "--set", "ballastHttpListenAddress=")
	leader.says(t, "a move ended", 3*time.Minute)
	time.Sleep(100 * time.Second) // for statistics that cover the moves
	after := imbalance("after")
	leader.stop(t)
	_, log := leader.text()
	plans := map[string]bool{}
	for _, planned := range regexp.MustCompile(`msg=planned cycle=\d+`).FindAllString(log, -1) {
		plans[planned] = true
	}
	if t.Log(log); len(plans) != 1 || after > 1.2 || after >= before {
		t.Errorf("%d plans took the busiest broker from %.2fx to %.2fx the mean CPU, want one and at most 1.2x",
			len(plans), before, after)
	}
	if err := load.Stop(t).LossErr(); err != nil {
		t.Error(err)
	}
}
