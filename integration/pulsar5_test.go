//go:build integration

package integration

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
)

// Pulsar 5 ships the Modular load manager with AvgShedder. Ballast disables that shedder and restores it.
// TestCompatibility balances the same cluster.
func TestPulsar5AsShipped(t *testing.T) {
	full(t)
	onPulsar5(t)
	c := pool.Get(t, slowNICs(harness.Modular))
	runtime := func(b *harness.Broker) (config map[string]string) {
		if err := b.Get(t.Context(), "/admin/v2/brokers/configuration/runtime", &config); err != nil {
			t.Fatal(err)
		}
		return config
	}
	for _, key := range []string{"loadBalancerLoadSheddingStrategy", "loadBalancerLoadPlacementStrategy"} {
		if class := runtime(c.Brokers()[0])[key]; !strings.HasSuffix(class, ".AvgShedder") {
			t.Fatalf("%s is %s, want AvgShedder", key, class)
		}
	}
	shedding := func(want string) {
		t.Helper()
		harness.Eventually(t, 30*time.Second, "shedding is "+want, func(context.Context) error {
			for _, b := range c.Brokers() {
				if now := runtime(b)["loadBalancerSheddingEnabled"]; now != want {
					return errors.New(b.Name + " has " + now)
				}
			}
			return nil
		})
	}
	shedding("true")
	leader := start(t, c, "run", "--mode", "govern", "--take-over", "--set", "ballastHttpListenAddress=")
	leader.says(t, "took over", time.Minute)
	shedding("false")
	if code := leader.stop(t); code != 0 || len(conf(t, c)) > 0 {
		t.Errorf("the leader exited with %d and left the configuration %v", code, conf(t, c))
	}
	shedding("true")
}
