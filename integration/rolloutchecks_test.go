//go:build integration

package integration

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	client "github.com/apache/pulsar-client-go/pulsar"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
	"github.com/ballast-lb/ballast/internal/ops/rollout"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// Four Modular brokers under load are restarted without a leader, with the faults that a rollout must notice.
func TestRolloutVerifiesEachRestart(t *testing.T) {
	full(t)
	options := evenModular()
	options.Brokers = 4
	options.Conf[sheddingEnabled] = "false"
	c := pool.Fresh(t, options)
	ns := c.CreateNamespace(t, 8)
	c.Place(t, ns, c.Brokers()...)
	layout := traffic.MustLayout(t, traffic.Shape{Bundles: c.Bundles(t, ns), TopicsPerBundle: 1, Rate: 40})
	load := traffic.Start(t, c.ServiceURL(), layout, traffic.Options{Size: evenSize})
	defer requireNoLoss(t, load)
	load.AwaitFlow(t)
	awaitStatistics(t, c, layout)
	t.Run("bad flags", func(t *testing.T) { rolloutRefusesBadFlags(t, c) })
	t.Run("failure domains without ports", func(t *testing.T) { rolloutNoticesUnmatchedZones(t, c) })
	t.Run("a command without effect", func(t *testing.T) { rolloutNoticesNoRestart(t, c, ns) })
	t.Run("an early return and a failing proxy", func(t *testing.T) { rolloutAwaitsALateRestart(t, c, ns) })
	t.Run("an unhealthy broker", func(t *testing.T) { rolloutBeginsWithTheUnhealthy(t, c) })
}

// executeRollout runs a rollout to its end, and returns its output and exit code.
func executeRollout(t *testing.T, args ...string) (string, int) {
	t.Helper()
	p := launch(t, nil, append([]string{"rollout", "restart", "--execute"}, args...)...)
	select {
	case <-p.done:
	case <-time.After(4 * time.Minute):
		t.Fatal("the rollout has not ended")
	}
	stdout, stderr := p.text()
	t.Log(stdout, tail(stderr))
	return stdout + stderr, p.wait(t)
}

func ownedBy(t *testing.T, c *harness.Cluster, ns string, b *harness.Broker) (n int) {
	for _, owner := range c.Owners(t, ns) {
		if owner == b.ID {
			n++
		}
	}
	return n
}

func rolloutRefusesBadFlags(t *testing.T, c *harness.Cluster) {
	begun := time.Now()
	for want, args := range map[string][]string{
		"must name the broker": {"--restart-with", "true"},
		"no restart method":    {"--restart-with", ""},
		"--batch is -1":        {"--batch", "-1"},
		"--limit is 10ms":      {"--limit", "10ms"},
		"--calm is -1s":        {"--calm", "-1s"},
		"--brokers is -4":      {"--brokers", "-4"},
		"cannot be combined":   {"--kubeconfig", "config"},
		"größe+1:8080":         {"größe+1:8080"},
	} {
		refuses(t, c, want, append([]string{"rollout", "restart", "--execute", "--restart-with", "false {host}"}, args...)...)
	}
	if records := decisions(t, c, begun); len(records) > 0 {
		t.Errorf("refused rollouts have logged %+v", records)
	}
}

func rolloutNoticesUnmatchedZones(t *testing.T, c *harness.Cluster) {
	domain := func(i int) string { return fmt.Sprint("/admin/v2/clusters/", c.Name(), "/failureDomains/zone-", i) }
	for _, port := range []string{":8080", ""} {
		for i, pair := range slices.Collect(slices.Chunk(c.Brokers(), 2)) {
			hosts := []string{pair[0].IP.String() + port, pair[1].IP.String() + port}
			if err := c.Do(t.Context(), http.MethodPost, domain(i), map[string]any{"brokers": hosts}); err != nil {
				t.Fatal(err)
			}
		}
		var p rollout.Plan
		into(t, c, &p, "rollout", "restart", "--batch", "0")
		want := map[string]int{":8080": 3, "": 4}[port] // the first broker always restarts alone
		if len(p.Brokers) != 4 || p.Brokers[3].Batch != want || p.ZonesUnmatched != (port == "") {
			t.Errorf("with the port %q, want %d batches: %+v", port, want, p)
		}
	}
	for i := range 2 {
		if err := c.Do(t.Context(), http.MethodDelete, domain(i), nil); err != nil {
			t.Error(err)
		}
	}
}

func rolloutNoticesNoRestart(t *testing.T, c *harness.Cluster, ns string) {
	b := c.Brokers()[1]
	text, code := executeRollout(t, append(everywhere(c), b.ID, "--restart-with", "true {host}", "--limit", "25s")...)
	if code != 1 || !strings.Contains(text, b.ID+" has not restarted") ||
		!strings.Contains(text, b.ID+" is still drained") || ownedBy(t, c, ns, b) > 0 {
		t.Errorf("exit code %d: want a failure that leaves %s drained", code, b.ID)
	}
	stdout, _, code := run(t, c, "restart-gate", "--brokers", "4")
	if code != 2 || !strings.Contains(stdout, b.ID) {
		t.Errorf("the gate exits with %d while the restart of %s is pending:\n%s", code, b.ID, stdout)
	}
}

// failingProxy answers every third read and every second write with 502. It returns its URL and a count of those.
func failingProxy(t *testing.T, to *harness.Broker) (string, *atomic.Int64) {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: to.ID})
	var reads, writes, failed atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && reads.Add(1)%3 == 1 || r.Method != http.MethodGet && writes.Add(1)%2 == 1 {
			failed.Add(1)
			http.Error(w, "<html><title>502 Bad Gateway</title></html>", http.StatusBadGateway)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return server.URL, &failed
}

// The command returns 15s before the broker stops. This also resumes the rollout that has left the broker drained.
func rolloutAwaitsALateRestart(t *testing.T, c *harness.Cluster, ns string) {
	b, begun := c.Brokers()[1], time.Now()
	proxy, failed := failingProxy(t, c.Brokers()[0])
	text, code := executeRollout(t, "--admin-service-url", proxy, "--service-url", c.ServiceURL(), b.ID,
		"--restart-with", "(sleep 15; "+restarts(t, c)+") >/dev/null 2>&1 &")
	started, err := adminOf(t, c).StartedAt(t.Context(), b.ID)
	if code != 0 || err != nil || started < begun.UnixMilli() {
		t.Errorf("exit code %d, and %s has run since %v (%v): want a restart", code, b.ID, time.UnixMilli(started), err)
	}
	if n := ownedBy(t, c, ns, b); n != 1 || strings.Contains(text, "cannot verify") {
		t.Errorf("%s has %d bundles, want its canary", b.ID, n)
	}
	harness.Require(t, "requests answered with 502", failed.Load(), "at least 2", failed.Load() >= 2)
}

// The broker that would go last owns the decision log, and has lost its bookie until it restarts.
func rolloutBeginsWithTheUnhealthy(t *testing.T, c *harness.Cluster) {
	healthy, broken := c.Brokers()[2], c.Brokers()[3]
	if len(decisions(t, c, time.Time{})) == 0 { // this subtest runs alone
		command(t, c, 0, "drain", healthy.ID, "--execute")
		run(t, c, "undrain", healthy.ID)
	}
	for _, bundle := range c.Bundles(t, event.SystemNamespace) {
		if holds(t, bundle, topics.Decisions) {
			c.Move(t, bundle, broken)
		}
	}
	cutFromBookie(t, broken)
	harness.Eventually(t, time.Minute, "the dry run begins with "+broken.ID, func(context.Context) error {
		var p rollout.Plan
		into(t, c, &p, "rollout", "restart")
		if len(p.Unhealthy) != 1 || p.Unhealthy[broken.ID] == "" || p.Brokers[0].ID != broken.ID {
			return fmt.Errorf("the plan is %+v", p)
		}
		return nil
	})
	file := filepath.Join(t.TempDir(), "order")
	_, code := executeRollout(t, append(everywhere(c), healthy.ID, broken.ID, "--restart-with",
		"echo {broker} >>"+file+"; "+restarts(t, c))...)
	order, err := os.ReadFile(file)
	if code != 0 || !slices.Equal(strings.Fields(string(order)), []string{broken.ID, healthy.ID}) {
		t.Errorf("exit code %d after restarting %q (%v): want %s and then %s", code, order, err, broken.ID, healthy.ID)
	}
}

// A subscription stalls during the first of two restarts, and no remedy is allowed.
func TestRolloutStopsAtAStuckTopic(t *testing.T) {
	full(t)
	options := evenModular()
	options.Stuck = true
	c := pool.Fresh(t, options)
	brokers, ns := c.Brokers(), c.CreateNamespace(t, 4)
	c.Place(t, ns, brokers[:2]...)
	name := topicOn(t, c, brokers[2])
	layout := traffic.MustLayout(t, traffic.Shape{Bundles: c.Bundles(t, ns), TopicsPerBundle: 1, Rate: 20})
	load := traffic.Start(t, c.ServiceURL(), layout, traffic.Options{Size: 100})
	defer requireNoLoss(t, load)
	app := newGoApp(t, c, false)
	app.consume(t, client.ConsumerOptions{Topic: name, Type: client.Shared}, func(client.Message) bool { return true })
	producer := newProducer(t, app, client.ProducerOptions{Topic: name})
	ctx, stop := context.WithCancel(t.Context())
	var sending sync.WaitGroup
	defer sending.Wait()
	defer stop()
	sending.Go(func() {
		for tick := time.Tick(200 * time.Millisecond); ctx.Err() == nil; <-tick {
			_, _ = producer.Send(ctx, &client.ProducerMessage{Payload: []byte("m")})
		}
	})
	load.AwaitFlow(t)
	leader := launch(t, nil, slices.Concat([]string{"run", "--mode", "govern", "--take-over"}, everywhere(c),
		settings("ballastHttpListenAddress=", "ballastRemedyStuckTopics=false"))...)
	defer leader.stop(t)
	leader.says(t, "took over", 2*time.Minute)

	begun := filepath.Join(t.TempDir(), "begun")
	p := launch(t, nil, slices.Concat([]string{"rollout", "restart", brokers[0].ID, brokers[1].ID, "--execute",
		"--limit", "90s", "--restart-with", "touch " + begun + "; " + restarts(t, c)}, everywhere(c))...)
	harness.Eventually(t, 3*time.Minute, "the first restart", func(context.Context) error {
		_, err := os.Stat(begun)
		return err
	})
	brokers[2].Stick(t, name, harness.LostRead)
	select {
	case <-p.done:
	case <-time.After(8 * time.Minute):
	}
	stdout, stderr := p.text()
	t.Log(stdout, tail(stderr))
	if p.wait(t) != 1 || !strings.Contains(stdout, "1 of 2: ") || strings.Contains(stdout, "2 of 2: ") ||
		!strings.Contains(stdout+stderr, strings.TrimPrefix(name, "persistent://")) {
		t.Error("want a rollout that stops after one restart, and names the topic")
	}
}
