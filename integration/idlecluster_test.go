//go:build integration

package integration

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/integration/harness"
)

// What a leader and a standby cost the brokers of an idle cluster with 500 namespaces and 6,000 topics.
func TestIdleClusterFootprint(t *testing.T) {
	full(t)
	if _, err := binary(); err != nil {
		t.Fatal(err)
	}
	c := startIdleCluster(t, 500, 12)
	time.Sleep(time.Minute) // one statistics interval
	cpuBefore, sentBefore := brokerCost(t, c)

	args := []string{"run", "--mode", "govern", "--take-over", "--set", "ballastHttpListenAddress="}
	started := time.Now()
	begun := started
	leader := start(t, c, args...)
	leader.says(t, "msg=cycle", 3*time.Minute)
	harness.Figure(t, "first cycle after, s", seconds(time.Since(begun)))
	standby := start(t, c, args...)
	time.Sleep(time.Minute) // startup reads are not steady state
	cpu, sent := brokerCost(t, c)
	harness.Figure(t, "broker CPU without and with Ballast, % of a core", fmt.Sprintf("%.1f, %.1f", cpuBefore, cpu))
	harness.Figure(t, "sent without and with Ballast, MB/min", fmt.Sprintf("%.1f, %.1f", sentBefore, sent))
	if sent-sentBefore > 5 {
		t.Errorf("Ballast adds %.1f MB/min, want at most 5", sent-sentBefore)
	}
	if _, moves := outcomes(decisions(t, c, begun)); len(moves) > 0 {
		t.Errorf("%d moves on an idle cluster, the first: %+v", len(moves), moves[0])
	}

	if code := standby.stop(t); code != 0 {
		t.Errorf("the standby's exit code is %d", code)
	}
	begun = time.Now()
	drained := command(t, c, 0, "drain", c.Brokers()[2].ID, "--execute")
	harness.Figure(t, "bundles drained", len(drained.Outcomes))
	harness.Figure(t, "drain, s", seconds(time.Since(begun)))
	if code := leader.stop(t); code != 0 {
		t.Errorf("the leader's exit code is %d", code)
	}
	usage := leader.cmd.ProcessState.SysUsage().(*syscall.Rusage)
	harness.Figure(t, "the leader's peak memory, MiB", usage.Maxrss>>10)
	harness.Figure(t, "the leader's mean CPU, % of a core",
		round(100*float64(usage.Utime.Nano()+usage.Stime.Nano())/float64(time.Since(started))))
}

// startIdleCluster starts a Modular cluster with Pulsar's default reporting intervals. It is not pooled: deleting its
// namespaces takes longer than starting a cluster.
func startIdleCluster(t *testing.T, namespaces, topicsEach int) *harness.Cluster {
	t.Helper()
	c, err := harness.Start(t.Context(), harness.Options{Manager: harness.Modular, HeapMiB: 1024, Conf: map[string]string{
		"statsUpdateFrequencyInSecs":                 "60",
		"loadBalancerReportUpdateMaxIntervalMinutes": "15",
		"metadataStoreSessionTimeoutMillis":          "30000",
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	var group errgroup.Group
	group.SetLimit(4)
	for range namespaces {
		ns := c.CreateNamespace(t, 4)
		group.Go(func() error {
			for i := range topicsEach {
				err := c.Do(t.Context(), http.MethodPut, fmt.Sprintf("/admin/v2/persistent/%s/t-%d", ns, i), nil)
				if err != nil && !strings.Contains(err.Error(), "already exists") {
					return err
				}
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
	return c
}

// brokerCost measures for two minutes: each broker's CPU in percent of a core, and the MB/min that all of them send.
func brokerCost(t *testing.T, c *harness.Cluster) (cpu []float64, sent float64) {
	t.Helper()
	const period = 2 * time.Minute
	cpu = make([]float64, len(c.Brokers()))
	add := func(sign float64) {
		for i, b := range c.Brokers() {
			used, bytes := b.Usage(t)
			cpu[i] += sign * 100 * used.Seconds() / period.Seconds()
			sent += sign * float64(bytes) / 1e6 / period.Minutes()
		}
	}
	add(-1)
	time.Sleep(period)
	add(1)
	return cpu, sent
}
