//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
)

// The last release and this code take turns to govern a calm Extensible cluster, where they also watch for crashes.
// Each runs first and last equally often, because the brokers' JIT keeps making them cheaper.
func TestCostOfWatchingBesideTheLastRelease(t *testing.T) {
	full(t)
	current, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	released := buildRelease(t, releases[0].commit)
	c := pool.Get(t, pulsarDefaults(harness.Extensible))
	ns := c.CreateNamespace(t, 30)
	c.Place(t, ns, c.Brokers()...)
	layout := traffic.MustLayout(t, traffic.Shape{Bundles: c.Bundles(t, ns), TopicsPerBundle: 2, Rate: 180})
	defer requireNoLoss(t, traffic.Start(t, c.ServiceURL(), layout, traffic.Options{}))

	costOfGoverning(t, c, released) // it warms the brokers up, and their statistics come to show the traffic
	cost := map[string]float64{}
	for _, path := range []string{current, released, released, current} {
		cost[path] += costOfGoverning(t, c, path) / 2
	}
	harness.Target(t, "a broker's CPU, % of a core", round(cost[current]),
		fmt.Sprintf("at most %s, as under %s", round(cost[released]), releases[0].version), cost[current] <= cost[released])
}

// costOfGoverning returns a broker's mean CPU under a program, in percent of a core.
func costOfGoverning(t *testing.T, c *harness.Cluster, path string) (mean float64) {
	p := launchOn(t, c, path, "run", "--mode", "govern", "--take-over", "--set", "ballastHttpListenAddress=")
	defer p.stop(t)
	p.says(t, "msg=cycle", 3*time.Minute)
	time.Sleep(10 * time.Second) // startup reads are not steady state
	use := brokerCost(t, c, time.Minute)
	pools := map[string]float64{}
	for i, cpu := range use.cpu {
		mean += cpu / float64(len(use.cpu))
		for name, used := range use.threads[i] {
			pools[name] += used / float64(len(use.cpu))
		}
	}
	t.Logf("%s: %.2f%% (%s)", path, mean, busiestThreads(pools))
	return mean
}
