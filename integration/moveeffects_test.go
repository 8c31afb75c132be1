//go:build integration

package integration

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	client "github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/mover"
	"github.com/ballast-lb/ballast/internal/ui/logtext"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// coordinator begins the topic names of the harness's two transaction coordinators.
const coordinator = "persistent://pulsar/system/transaction_coordinator_assign-partition-"

// Plans name transaction coordinators and exclusive producers, and balancing prefers bundles without the latter.
func TestMoveEffects(t *testing.T) {
	full(t)
	t.Run("Modular", func(t *testing.T) { moveEffects(t, evenModular(), "TRANSACTION_COORDINATOR_MOVES") })
	t.Run("Extensible", func(t *testing.T) { moveEffects(t, evenExtensible(), "TRANSACTION_COORDINATOR_STAYS") })
}

func moveEffects(t *testing.T, options harness.Options, coordinatorCode string) {
	options.Brokers, options.Conf["transactionCoordinatorEnabled"] = 2, "true"
	c := pool.Get(t, options)
	refusesForeignNamespace(t, c)
	source := brokerOf(t, c, coordinator+"0")
	ns := c.CreateNamespace(t, 12)
	c.Place(t, ns, source)
	bundles := c.Bundles(t, ns)
	layout := traffic.MustLayout(t, traffic.Shape{Bundles: bundles, Rate: evenRate, Seed: 25})
	load := traffic.Start(t, c.ServiceURL(), layout, traffic.Options{Size: evenSize, Drain: time.Minute})
	load.AwaitFlow(t)
	held := []string{bundles[0], bundles[1], bundles[6], bundles[11]}
	holdTopics(t, c, held)

	harness.Eventually(t, 2*time.Minute, "the drain's plan names them", func(context.Context) error {
		stdout, stderr, _ := run(t, c, "drain", source.ID)
		if strings.Count(stdout, "EXCLUSIVE_PRODUCER_MOVES") != len(held) || !strings.Contains(stdout, coordinatorCode) {
			return fmt.Errorf("%s%s", stdout, tail(stderr))
		}
		t.Log(stdout)
		return nil
	})
	if stdout, _, _ := run(t, c, "rollout", "restart"); !strings.Contains(stdout, coordinatorCode) ||
		!strings.Contains(stdout, "EXCLUSIVE_PRODUCER_MOVES") {
		t.Errorf("the rollout's plan:\n%s", stdout)
	}
	for _, args := range [][]string{{"doctor"}, {"drain", source.ID}} {
		stdout, _, _ := run(t, c, args...)
		if strings.Contains(stdout, "COMMITS_CAN_BE_LOST") != (options.Manager == harness.Modular) {
			t.Errorf("only Modular loses commits, but %s says:\n%s", args[0], stdout)
		}
	}

	begun := time.Now()
	leader := start(t, c, "run", "--mode", "govern", "--take-over", "--set", "ballastHttpListenAddress=")
	meter := traffic.Meter{Namespace: ns, URLs: urls(c.Live())}
	harness.Eventually(t, 3*time.Minute, "the cluster is balanced", func(context.Context) error {
		if imbalance := meter.MaxOverMean(t, 3*time.Second); imbalance > 1.3 {
			return fmt.Errorf("the imbalance is %.2f", imbalance)
		}
		return nil
	})
	if _, log := leader.text(); strings.Contains(log, "COMMITS_CAN_BE_LOST") != (options.Manager == harness.Modular) {
		t.Errorf("only Modular loses commits, but the leader says:\n%s", log)
	}
	_, moves := outcomes(decisions(t, c, begun))
	for _, m := range moves {
		if t.Log(m.Decision.Bundle, m.Result, m.Why); m.Moved() && slices.Contains(held, m.Decision.Bundle) {
			t.Errorf("balancing moved %s, which has an exclusive producer", m.Decision.Bundle)
		}
	}

	drainsSystemLast(t, c, coordinatorCode)
	if code, left := leader.stop(t), conf(t, c); code != 0 || len(left) > 0 {
		t.Errorf("ballast run exited with %d and left the dynamic configuration %v", code, left)
	}
}

// brokerOf looks a topic up.
func brokerOf(t *testing.T, c *harness.Cluster, topic string) *harness.Broker {
	t.Helper()
	var owner struct{ HTTPURL string }
	if err := c.Get(t.Context(), "/lookup/v2/topic/"+strings.Replace(topic, "://", "/", 1), &owner); err != nil {
		t.Fatal(err)
	}
	return c.Broker(strings.TrimPrefix(owner.HTTPURL, "http://"))
}

// holdTopics connects an exclusive producer in each bundle until the test ends.
func holdTopics(t *testing.T, c *harness.Cluster, bundles []string) {
	pulsar, err := client.NewClient(client.ClientOptions{URL: c.ServiceURL(), Logger: log.DefaultNopLogger()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pulsar.Close)
	modes := []client.ProducerAccessMode{client.ProducerAccessModeExclusive, client.ProducerAccessModeWaitForExclusive}
	for i, bundle := range bundles {
		_, err := pulsar.CreateProducer(client.ProducerOptions{Topic: mover.TopicIn("persistent", bundle),
			ProducerAccessMode: modes[i%len(modes)]})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// drainsSystemLast drains the owner of Ballast's lock, and checks the summary and the order of the moves.
func drainsSystemLast(t *testing.T, c *harness.Cluster, coordinatorCode string) {
	begun := time.Now()
	drained := brokerOf(t, c, topics.Leader)
	coordinates := drained == brokerOf(t, c, coordinator+"0") || drained == brokerOf(t, c, coordinator+"1")
	stdout, stderr, code := run(t, c, "drain", drained.ID, "--execute")
	if t.Log(stdout); code != 0 || strings.Contains(stdout, coordinatorCode) != coordinates ||
		strings.Count(stdout, "pulsar/"+drained.ID+"/0x") > 1 {
		t.Errorf("the drain exited with %d: %s", code, tail(stderr))
	}
	system, failed := false, map[string]bool{} // a failed move is repeated after its backoff
	for _, r := range decisions(t, c, begun) {
		if r.Kind == engine.KindIntent || r.Kind == engine.KindOutcome || r.Kind == engine.KindPlan {
			t.Log(time.UnixMilli(r.At).Sub(begun).Round(100*time.Millisecond), logtext.Line(r))
		}
		system = system || r.Kind == engine.KindIntent && event.IsSystem(r.Decision.Bundle)
		if r.Kind != engine.KindOutcome || event.IsSystem(r.Outcome.Decision.Bundle) {
			continue
		}
		if bundle := r.Outcome.Decision.Bundle; !system {
			failed[bundle] = r.Outcome.Result == engine.Failed
		} else if !failed[bundle] {
			t.Errorf("%s was still moving when pulsar/system began to", bundle)
		}
	}
}

// refusesForeignNamespace tries to place a namespace that only a peer cluster serves.
func refusesForeignNamespace(t *testing.T, c *harness.Cluster) {
	for _, put := range []struct {
		path string
		body map[string]any
	}{
		{"clusters/far", map[string]any{"serviceUrl": c.AdminURL(), "brokerServiceUrl": c.ServiceURL()}},
		{"tenants/geo", map[string]any{"allowedClusters": []string{c.Name(), "far"}}},
		{"namespaces/geo/far", map[string]any{"replication_clusters": []string{"far"}}},
	} {
		if err := c.Do(t.Context(), http.MethodPut, "/admin/v2/"+put.path, put.body); err != nil {
			t.Fatal(err)
		}
	}
	refuses(t, c, "its clusters are [far]", "place", "geo/far", "--execute")
}
