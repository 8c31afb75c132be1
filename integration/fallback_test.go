//go:build integration

package integration

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/controlplane"
	"github.com/ballast-lb/ballast/integration/harness"
)

// Without load reports Ballast says that it is blind, hands shedding back to Pulsar, and takes over when they return.
func TestBlindLeaderRestoresPulsarsShedder(t *testing.T) {
	full(t)
	c := pool.Get(t, harness.Options{Manager: harness.Modular, Brokers: 2})
	broken, address := c.Brokers()[1], controlplane.FreeAddress(t)
	proxy := proxyTo(t, broken)
	viaProxy := "--set=ballastBrokerAddresses=" + broken.ID + "=" + proxy.Listener.Addr().String()
	start(t, c, "run", "--mode", "govern", "--take-over", viaProxy, "--set", "ballastHttpListenAddress="+address).
		says(t, "msg=cycle", 3*time.Minute)
	await := func(shedding, blind string) {
		t.Helper()
		harness.Eventually(t, 15*time.Minute, "shedding is "+shedding, func(ctx context.Context) error {
			time.Sleep(5 * time.Second)
			if !strings.Contains(string(get(t, "http://"+address+"/metrics")), `ballast_blind{cluster="test"} `+blind) {
				return fmt.Errorf("ballast_blind is not %s", blind)
			}
			var config map[string]string
			err := broken.Get(ctx, "/admin/v2/brokers/configuration/runtime", &config)
			if got := config["loadBalancerSheddingEnabled"]; err == nil && got != shedding {
				return fmt.Errorf("loadBalancerSheddingEnabled is %s", got)
			}
			return err
		})
	}
	await("false", "0")

	proxy.fault.Store("fails")
	begun := time.Now()
	await("false", "1")
	if stdout, _, code := run(t, c, "plan", viaProxy); code != 1 {
		t.Errorf("plan exited with %d, want 1:\n%s", code, stdout)
	}
	if stdout, _, _ := run(t, c, "doctor", viaProxy, "-o", "json"); !strings.Contains(stdout, "broken on purpose") {
		t.Errorf("doctor does not name the cause:\n%s", stdout)
	}
	await("true", "1")
	harness.Figure(t, "shedding restored after, s", seconds(time.Since(begun)))

	proxy.fault.Store("")
	await("false", "0")
}
