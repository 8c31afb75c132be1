//go:build integration

package integration

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/controlplane"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
)

const brokerSet = "statefulset/pulsar-broker"

func absolute(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// installCharts starts a control plane with Ballast's chart and a broker StatefulSet without replicas.
func installCharts(t *testing.T) *controlplane.Kubelet {
	t.Helper()
	p := controlplane.Start(t)
	p.Run(t, "kubectl", "create", "--validate=false", "-f", absolute(t, "testdata/brokers.yaml"))
	p.Run(t, "helm", "install", "ballast", absolute(t, "../deploy/chart"), "--set",
		"ballast.autoDrain.enabled=true,ballast.rollout.enabled=true,"+
			"ballast.configData.ballastMode=govern,ballast.configData.ballastTakeOver=true")
	return &controlplane.Kubelet{Plane: p, Set: "pulsar-broker"}
}

// kubeRig is a Pulsar cluster under traffic whose brokers start and stop with the pods of a StatefulSet.
type kubeRig struct {
	*controlplane.Kubelet
	c         *harness.Cluster
	namespace string
	load      *traffic.Run
	flags     []string   // the chart's settings and service account
	instances []*program // in start order; empty = Pulsar is on its own
	stops     int
	started   time.Time
}

func startKubeRig(t *testing.T, options harness.Options, withBallast bool) *kubeRig {
	t.Helper()
	c := pool.Get(t, options)
	r := &kubeRig{c: c, namespace: c.CreateNamespace(t, 24), started: time.Now()}
	c.Place(t, r.namespace, c.Brokers()...)
	layout := traffic.MustLayout(t, traffic.Shape{Bundles: c.Bundles(t, r.namespace), Rate: evenRate, Seed: 25})
	r.load = traffic.Start(t, c.ServiceURL(), layout, traffic.Options{Size: evenSize, Drain: 3 * time.Minute})
	r.Kubelet = installCharts(t)
	r.Start = func(ordinal int) string {
		c.Brokers()[ordinal].Start(t)
		return c.Brokers()[ordinal].IP.String()
	}
	r.Stop = func(ordinal int) { r.stopBroker(t, c.Brokers()[ordinal]) }
	var addresses []string
	if withBallast {
		addresses = []string{controlplane.FreeAddress(t), controlplane.FreeAddress(t)}
		r.Run(t, "kubectl", "patch", brokerSet, "--patch-file", absolute(t, "../deploy/kubernetes/broker-prestop.yaml"))
		r.Run(t, "kubectl", "set", "env", brokerSet, "BALLAST_URL="+roundRobin(t, addresses))
	}
	r.scale(t, len(c.Brokers()))
	config := r.Run(t, "kubectl", "get", "configmap/ballast", "-o", `jsonpath={.data.ballast\.yaml}`)
	r.flags = append(everywhere(c), "--config", r.Write(t, "ballast.yaml", config),
		"--set", "ballastKubeconfig="+r.KubeconfigOf(t, "ballast"))
	for i, address := range addresses {
		p := r.ballast(t, "run", "--set", "ballastHttpListenAddress="+address)
		r.instances = append(r.instances, p)
		path := filepath.Join(t.ArtifactDir(), fmt.Sprintf("ballast-%d.log", i)) // kept with -artifacts
		t.Cleanup(func() {
			_, log := p.text()
			if err := os.WriteFile(path, []byte(log), 0o644); err != nil {
				t.Error(err)
			}
		})
		p.says(t, "watching StatefulSet", 2*time.Minute)
		r.awaitOrders(t, len(c.Brokers()))
	}
	r.load.AwaitFlow(t)
	if !r.load.WarmUp() {
		t.Log("clients already pause before the first change: the machine is too busy for valid timings")
	}
	return r
}

// roundRobin stands in for Ballast's Service, so that hooks reach both the leader and the standby.
func roundRobin(t *testing.T, addresses []string) string {
	var next atomic.Int32
	service := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: addresses[int(next.Add(1))%len(addresses)]})
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	})
	t.Cleanup(service.Close)
	return service.URL
}

func (r *kubeRig) ballast(t *testing.T, args ...string) *program {
	t.Helper()
	return launch(t, nil, slices.Concat(args, r.flags)...)
}

// prints runs a command while the kubelet works, and returns its output, which must contain a text.
func (r *kubeRig) prints(t *testing.T, want string, args ...string) string {
	t.Helper()
	p := r.ballast(t, args...)
	harness.Eventually(t, 15*time.Minute, "the command exits", func(context.Context) error {
		r.Step(t)
		select {
		case <-p.done:
			return nil
		default:
			return errors.New("it is still running")
		}
	})
	stdout, stderr := p.text()
	if !strings.Contains(stdout, want) {
		t.Fatalf("%v does not print %q:\n%s%s", args, want, stdout, stderr)
	}
	return stdout
}

func (r *kubeRig) scale(t *testing.T, replicas int) {
	t.Helper()
	r.Run(t, "kubectl", "scale", brokerSet, fmt.Sprint("--replicas=", replicas))
	r.Settle(t)
}

func (r *kubeRig) stopBroker(t *testing.T, b *harness.Broker) {
	t.Helper()
	served, err := traffic.Serves(t.Context(), b.AdminURL(), r.namespace)
	if err != nil || len(r.instances) > 0 && len(served) > 0 {
		t.Errorf("%s is not empty at SIGTERM: %v (%v)", b.Name, served, err)
	}
	r.stops++
	signaled := time.Now()
	b.Stop(t)
	t.Logf("%s: %s had %d topics at SIGTERM and stopped in %.1fs; longest client pause so far %v",
		signaled.Format(time.TimeOnly), b.Name, len(served), time.Since(signaled).Seconds(), r.load.Report().Sum().Stall)
}

// awaitOrders waits until the decision log has the expected broker count and no drain.
func (r *kubeRig) awaitOrders(t *testing.T, brokers int) {
	t.Helper()
	log := connect(t, r.c)
	defer log.Close()
	harness.Eventually(t, 2*time.Minute, "Ballast follows the StatefulSet", func(ctx context.Context) error {
		orders, err := inspect.Orders(ctx, log)
		if n := orders.ExpectedBrokers(time.Now().UnixMilli()); err == nil && (n != brokers || len(orders.Drains) > 0) {
			return fmt.Errorf("it expects %d brokers and is draining %v", n, orders.Drains)
		}
		return err
	})
}

// finish measures the recovery from the last change, and checks that no message was lost.
func (r *kubeRig) finish(t *testing.T) {
	t.Helper()
	changed, meter := time.Now(), traffic.Meter{Namespace: r.namespace, URLs: urls(r.c.Live())}
	imbalance := meter.MaxOverMean(t, 3*time.Second)
	for imbalance > 1.1 && time.Since(changed) < 2*time.Minute {
		imbalance = meter.MaxOverMean(t, 3*time.Second)
	}
	harness.Figure(t, "final imbalance", round(imbalance))
	harness.Figure(t, "seconds from the last change to the final imbalance", seconds(time.Since(changed)))
	report := r.load.Stop(t)
	sum := report.Sum()
	harness.Figure(t, "messages", sum.Sent)
	harness.Figure(t, "messages lost", len(sum.Missing))
	harness.Figure(t, "longest client pause, ms", sum.Stall.Milliseconds())
	if len(r.instances) == 0 {
		return
	}
	if err := report.Err(); err != nil || imbalance > 1.1 {
		t.Errorf("imbalance %.2f, want at most 1.1; traffic: %v", imbalance, err)
	}
	r.awaitOrders(t, len(r.c.Live()))
	for _, p := range r.instances {
		if code := p.stop(t); code != 0 {
			t.Errorf("ballast run exited with %d", code)
		}
	}
}
