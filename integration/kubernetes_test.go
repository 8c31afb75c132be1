//go:build integration

package integration

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/kube"
)

// Kubernetes restarts, evicts and scales the brokers with no Ballast command. Each is empty before SIGTERM.
func TestKubernetesLifecycle(t *testing.T) {
	full(t)
	t.Run("Extensible", func(t *testing.T) { kubernetesLifecycle(t, slowNICs(harness.Extensible), true) })
	t.Run("Baseline", func(t *testing.T) { kubernetesLifecycle(t, slowNICs(harness.Extensible), false) })
	t.Run("Modular", func(t *testing.T) { kubernetesLifecycle(t, slowNICs(harness.Modular), true) })
}

func kubernetesLifecycle(t *testing.T, options harness.Options, withBallast bool) {
	r := startKubeRig(t, options, withBallast)
	r.Run(t, "kubectl", "rollout", "restart", brokerSet)
	r.Settle(t)
	r.Evict(t, "pulsar-broker-1")
	r.Settle(t)
	r.scale(t, 2)
	if withBallast {
		r.awaitOrders(t, 2)
	}
	r.scale(t, 3)
	r.finish(t)
	pods := map[string]bool{} // a drain is submitted again if its answer is lost
	for _, x := range decisions(t, r.c, r.started) {
		if x.Kind == engine.KindCommand && x.Command.What == engine.CommandDrain && x.Answer.Done {
			var args engine.DrainArgs
			if err := json.Unmarshal(x.Command.Args, &args); err != nil {
				t.Fatal(err)
			}
			pods[args.Owner] = true
		}
	}
	if want := 5; r.stops != want || withBallast && len(pods) != r.stops {
		t.Errorf("%d brokers stopped and %d drains are in the decision log, want %d", r.stops, len(pods), want)
	}
}

// Two pods terminate at once, and the leader dies during their drains.
func TestKubernetesFailoverDuringScaleIn(t *testing.T) {
	full(t)
	r := startKubeRig(t, evenExtensible(), true)
	r.Run(t, "kubectl", "scale", brokerSet, "--replicas=1")
	r.instances[0].says(t, "is terminating", time.Minute)
	r.instances[0].signal(t, syscall.SIGKILL)
	r.instances = r.instances[1:]
	r.Settle(t)
	r.awaitOrders(t, 1)
	_, moves := outcomes(decisions(t, r.c, r.started))
	for _, m := range moves {
		if m.Decision.Why.Code == "DRAIN" && m.Decision.Destination != r.c.Brokers()[0].ID {
			t.Errorf("%s was sent to the terminating broker %s", m.Decision.Bundle, m.Decision.Destination)
		}
	}
	r.scale(t, 3)
	r.finish(t)
}

// doctor and rollout restart work with the chart's permissions, alongside automatic drains.
func TestKubernetesRolloutCommand(t *testing.T) {
	full(t)
	r := startKubeRig(t, evenExtensible(), true)
	r.prints(t, "every broker pod has the preStop hook", "doctor", "--watch", "1s")
	r.Run(t, "kubectl", "patch", brokerSet, "-p", `{"spec": {"updateStrategy": {"type": "OnDelete", "rollingUpdate": null},
		"template": {"spec": {"terminationGracePeriodSeconds": 140}}}}`)
	r.prints(t, "KUBE_GRACE_PERIOD_SHORT", "doctor", "--watch", "1s")
	r.prints(t, "3 of 3", "rollout", "restart", "--execute")
	r.prints(t, "Nothing to do", "rollout", "restart", "--kube-namespace", "pulsar", "--kube-context", "local")
	r.finish(t)
}

// Of four brokers, two are drained together. The disruption budget still lets only one be down at a time.
func TestKubernetesBatchedRollout(t *testing.T) {
	full(t)
	o := evenExtensible()
	o.Brokers = 4
	r := startKubeRig(t, o, true)
	r.Stop = func(ordinal int) {
		if live := len(r.c.Live()); live < o.Brokers {
			t.Errorf("pod %d was evicted while only %d brokers were running", ordinal, live)
		}
		r.stopBroker(t, r.c.Brokers()[ordinal])
	}
	r.Run(t, "kubectl", "patch", brokerSet, "-p", `{"spec": {"updateStrategy": {"type": "OnDelete", "rollingUpdate": null},
		"template": {"metadata": {"annotations": {"release": "next"}}}}}`)
	out := r.prints(t, "4 of 4", "rollout", "restart", "--execute", "--batch", "0")
	if t.Log(out); !regexp.MustCompile(`of 4: \S+, \S+ restarted`).MatchString(out) || r.stops != o.Brokers {
		t.Errorf("%d pods were stopped, want each once, and two of them in one batch", r.stops)
	}
	r.finish(t)
}

// The chart's service account can watch and evict brokers, and nothing else. This test needs no Pulsar.
func TestKubernetesAPI(t *testing.T) {
	k := installCharts(t)
	k.Start = func(ordinal int) string { return fmt.Sprint("192.0.2.", ordinal+1) }
	k.Run(t, "kubectl", "scale", brokerSet, "--replicas=3")
	k.Settle(t)
	k.Run(t, "kubectl", "create", "--dry-run=server", "-f", absolute(t, "../deploy/kubernetes/hpa.yaml"))
	client, err := kube.Connect(kube.Options{Kubeconfig: k.KubeconfigOf(t, "ballast")})
	if err != nil {
		t.Fatal(err)
	}
	ctx, brokers := t.Context(), []string{"192.0.2.1:8080", "pulsar-broker-1.pulsar-broker-headless.pulsar.svc:8080"}
	refs, discoverErr := client.Discover(ctx, "", brokers)
	sets, err := client.Read(ctx, refs)
	if err != nil || len(sets) != 1 {
		t.Fatal(sets, discoverErr, err)
	}
	if loses, err := client.LosesDNS(ctx, &sets[0], brokers); !loses {
		t.Errorf("a Service without publishNotReadyAddresses passed the check (%v)", err)
	}
	zookeeper := &kube.Pod{Ref: kube.Ref{Namespace: "pulsar", Name: "pulsar-zookeeper-0"}}
	if err := client.CanEvict(ctx, zookeeper); !strings.Contains(fmt.Sprint(err), "forbidden") {
		t.Errorf("evicting ZooKeeper: %v", err)
	}
	sees := watchStatefulSet(t, client, refs[0])
	harness.Eventually(t, time.Minute, "a dry run succeeds without using the budget", func(ctx context.Context) error {
		return client.CanEvict(ctx, &sets[0].Pods[2])
	})
	sees("<nil>")
	harness.Eventually(t, time.Minute, "the first eviction succeeds", func(ctx context.Context) error {
		return client.Evict(ctx, &sets[0].Pods[0])
	})
	if err := client.Evict(ctx, &sets[0].Pods[1]); !errors.Is(err, kube.ErrEvictionBlocked) {
		t.Errorf("the second eviction was not blocked by the budget: %v", err)
	}
	sees("pulsar-broker-0 is not ready")
	for i, want := range []bool{true, false} {
		if deleted, err := client.Deleted(ctx, sets[0].Pods[i].Ref); err != nil || deleted != want {
			t.Errorf("pod %d: deleted is %t (%v)", i, deleted, err)
		}
	}
	k.Run(t, "kubectl", "delete", "rolebinding/ballast")
	k.KillAPIServer()
	sees("connection refused")
	k.StartAPIServer(t)
	sees("the chart grants access with ballast.autoDrain.enabled")
	k.Run(t, "helm", "upgrade", "ballast", absolute(t, "../deploy/chart"), "--reuse-values")
	sees("pulsar-broker-0 is not ready")
}

// watchStatefulSet returns a function that waits until the watch reports an error or unavailable pod with that text.
func watchStatefulSet(t *testing.T, client *kube.Client, ref kube.Ref) func(want string) {
	var mu sync.Mutex
	var latest string
	var watch sync.WaitGroup
	t.Cleanup(watch.Wait)
	watch.Go(func() {
		client.Watch(t.Context(), ref, func(set kube.Set, err error) {
			mu.Lock()
			defer mu.Unlock()
			latest = fmt.Sprint(errors.Join(err, set.Unavailable()))
		})
	})
	return func(want string) {
		t.Helper()
		harness.Eventually(t, time.Minute, "the watch reports "+want, func(context.Context) error {
			mu.Lock()
			defer mu.Unlock()
			if !strings.Contains(latest, want) {
				return errors.New(latest)
			}
			return nil
		})
	}
}
