//go:build integration

package integration

import (
	"context"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
)

// One row of the compatibility table: with default settings Ballast balances a hot start and no message is lost.
func TestCompatibility(t *testing.T) {
	full(t)
	for _, manager := range []harness.Manager{harness.Extensible, harness.Modular, harness.Simple} {
		t.Run(manager.String(), func(t *testing.T) {
			h := hotStartOn(t, 1, slowNICs(manager))
			watch := watchSpread(t, h.c, h.meter.Namespace, h.layout)
			leader, begun := h.govern(t, nil)
			harness.Figure(t, "imbalance 1.25 after, s", seconds(awaitEven(t, watch, begun, 3*time.Minute)))
			harness.Eventually(t, 3*time.Minute, "the cluster is balanced", func(context.Context) error {
				if now := h.meter.MaxOverMean(t, 5*time.Second); !(now <= 1.1) {
					return fmt.Errorf("imbalance is %.2f", now)
				}
				return nil
			})
			harness.Figure(t, "imbalance after", h.awaitEvenTraffic(t))
			if code := leader.stop(t); code != 0 {
				t.Errorf("exit code %d", code)
			}
			h.report(t, "default settings")
		})
	}
}

// How long a standby with default settings takes to replace a leader that is killed or frozen.
func TestFailoverTime(t *testing.T) {
	full(t)
	c := pool.Get(t, pulsarDefaults(harness.Extensible))
	args := []string{"run", "--mode", "govern", "--take-over", "--set", "ballastHttpListenAddress="}
	leader := start(t, c, args...)
	leader.says(t, "took over", 2*time.Minute)
	for i, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGKILL, syscall.SIGKILL, syscall.SIGSTOP} {
		standby := start(t, c, args...)
		standby.says(t, "standing by", time.Minute)
		begun := time.Now()
		leader.signal(t, signal)
		standby.says(t, "took over", 5*time.Minute)
		harness.Figure(t, fmt.Sprintf("failover %d, leader %v, s", i+1, signal), seconds(time.Since(begun)))
		leader = standby
	}
	if code := leader.stop(t); code != 0 || len(conf(t, c)) > 0 {
		t.Errorf("the last leader exited with %d and left the configuration %v", code, conf(t, c))
	}
}
