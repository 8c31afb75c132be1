//go:build integration

package integration

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/topics"
)

// footprintPeriod covers two of each task that brokers run once a minute.
const footprintPeriod = 2 * time.Minute

// What a leader and a standby cost the brokers of an idle cluster with 500 namespaces and 6,000 topics.
func TestIdleClusterFootprint(t *testing.T) {
	full(t)
	if _, err := binary(); err != nil {
		t.Fatal(err)
	}
	c := startIdleCluster(t, 500, 12)
	time.Sleep(time.Minute) // one statistics interval
	before := brokerCost(t, c, footprintPeriod)

	args := []string{"run", "--mode", "govern", "--take-over", "--set", "ballastHttpListenAddress="}
	started := time.Now()
	begun := started
	leader := start(t, c, args...)
	leader.says(t, "msg=cycle", 3*time.Minute)
	harness.Figure(t, "first cycle after, s", seconds(time.Since(begun)))
	standby := start(t, c, args...)
	time.Sleep(time.Minute) // startup reads are not steady state
	with := brokerCost(t, c, footprintPeriod)
	harness.Figure(t, "broker CPU without and with Ballast, % of a core", fmt.Sprintf("%.1f, %.1f", before.cpu, with.cpu))
	added := make([]float64, len(with.cpu))
	for i, b := range c.Brokers() {
		added[i] = with.cpu[i] - before.cpu[i]
		t.Logf("%s without Ballast: %s", b.Name, busiestThreads(before.threads[i]))
		t.Logf("%s with Ballast:    %s", b.Name, busiestThreads(with.threads[i]))
	}
	harness.Target(t, "added to each broker, % of a core", fmt.Sprintf("%.1f", added), "at most 2", slices.Max(added) <= 2)
	harness.Figure(t, "Pulsar's client timer until then, % of a core", fmt.Sprintf("%.1f", with.timers()))
	harness.Figure(t, "sent without and with Ballast, MB/min", fmt.Sprintf("%.1f, %.1f", before.sent, with.sent))
	if with.sent-before.sent > 5 {
		t.Errorf("Ballast adds %.1f MB/min, want at most 5", with.sent-before.sent)
	}
	harness.Figure(t, "hours until the first compaction", hoursToCompaction(t, c, time.Since(started)))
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
	harness.Figure(t, "Pulsar's client timer after the drain, % of a core",
		fmt.Sprintf("%.1f", brokerCost(t, c, 10*time.Second).timers()))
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

// brokerUse is what the brokers use. CPU is in percent of a core, by broker.
type brokerUse struct {
	cpu     []float64
	threads []map[string]float64 // by thread pool
	sent    float64              // MB/min, by all brokers
}

// brokerCost measures for a period.
func brokerCost(t *testing.T, c *harness.Cluster, period time.Duration) brokerUse {
	t.Helper()
	f := brokerUse{cpu: make([]float64, len(c.Brokers()))}
	for range c.Brokers() {
		f.threads = append(f.threads, map[string]float64{})
	}
	addThreads := func(sign float64) {
		for i, b := range c.Brokers() {
			for pool, used := range b.ThreadCPU(t) {
				f.threads[i][pool] += sign * 100 * used.Seconds() / period.Seconds()
			}
		}
	}
	add := func(sign float64) {
		for i, b := range c.Brokers() {
			used, bytes := b.Usage(t)
			f.cpu[i] += sign * 100 * used.Seconds() / period.Seconds()
			f.sent += sign * float64(bytes) / 1e6 / period.Minutes()
		}
	}
	addThreads(-1) // it runs a shell in the container, so it stays outside the period
	add(-1)
	time.Sleep(period)
	add(1)
	addThreads(1)
	return f
}

// timers returns what the timer of each broker's internal client uses. A compaction, a health check or the move of a
// namespace's topic policies starts it, and it runs until the broker stops.
func (f brokerUse) timers() (cpu []float64) {
	for _, pools := range f.threads {
		cpu = append(cpu, pools["broker-client-s"])
	}
	return cpu
}

func busiestThreads(pools map[string]float64) string {
	names := slices.SortedFunc(maps.Keys(pools), func(a, b string) int { return cmp.Compare(pools[b], pools[a]) })
	names = names[:min(len(names), 14)]
	for i, name := range names {
		names[i] = fmt.Sprintf("%s %.2f", name, pools[name])
	}
	return strings.Join(names, ", ")
}

// hoursToCompaction extrapolates when the topics that an idle leader keeps writing to reach the compaction threshold.
func hoursToCompaction(t *testing.T, c *harness.Cluster, running time.Duration) map[string]int {
	t.Helper()
	var threshold float64
	if err := c.Get(t.Context(), "/admin/v2/namespaces/pulsar/system/compactionThreshold", &threshold); err != nil {
		t.Fatalf("reading the threshold that Ballast should have set: %v", err)
	}
	hours := map[string]int{}
	for _, topic := range []string{topics.Leader, topics.Reporter, topics.Decisions} {
		var stats struct{ BytesInCounter float64 }
		if err := c.Get(t.Context(), "/admin/v2/"+strings.Replace(topic, "://", "/", 1)+"/stats", &stats); err != nil {
			t.Fatal(err)
		}
		hours[topic[strings.LastIndex(topic, "/")+1:]] = int(running.Hours() * threshold / max(stats.BytesInCounter, 1))
	}
	return hours
}
