package kube

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/ballast-lb/ballast/internal/control/engine"
)

type fakeEngine struct {
	standby   bool
	refusal   string
	progress  []engine.Drained
	submitted []string
	lookups   int
	deleted   bool // what the API server says about any pod
	readErr   error
	log       bytes.Buffer
}

func (e *fakeEngine) State() (engine.State, bool) {
	return engine.State{Expected: &engine.Expected{Brokers: 3, At: time.Now().UnixMilli()}}, !e.standby
}

func (e *fakeEngine) Progress() []engine.Drained { return e.progress }

func (e *fakeEngine) Submit(_ context.Context, k engine.Command) (engine.Answer, error) {
	e.submitted = append(e.submitted, k.What+" "+string(k.Args))
	return engine.Answer{Done: e.refusal == "", Text: e.refusal}, nil
}

func newController(terminating ...int) (*Controller, *fakeEngine) {
	o, e := steady(), new(fakeEngine)
	for _, ordinal := range terminating {
		o.terminate(ordinal)
	}
	c := &Controller{Refs: []Ref{o.Sets[0].Ref}, AutoDrain: true, Engine: e,
		Logger:  slog.New(slog.NewTextHandler(&e.log, nil)),
		Deleted: func(context.Context, Ref) (bool, error) { return e.deleted, e.readErr },
		Registered: func(context.Context) ([]string, error) {
			e.lookups++
			return o.Registered, nil
		}}
	c.store(c.Refs[0], watched{set: o.Sets[0]})
	return c, e
}

func TestSteadyClusterAndStandbyCostNoRequests(t *testing.T) {
	c, leader := newController()
	c.reconcile(t.Context())
	c, standby := newController(2)
	standby.standby = true
	c.reconcile(t.Context())
	if leader.lookups+standby.lookups > 0 {
		t.Errorf("the leader made %d requests, the standby %d", leader.lookups, standby.lookups)
	}
}

func TestRefusedDrainIsRetriedAndLoggedOnce(t *testing.T) {
	c, e := newController(2)
	e.refusal = "not now"
	c.reconcile(t.Context())
	c.reconcile(t.Context())
	if len(e.submitted) != 2 || !strings.Contains(e.submitted[1], `"pod/ns/b-2/u2"`) ||
		strings.Count(e.log.String(), "not now") != 1 {
		t.Errorf("submitted %v and logged\n%s", e.submitted, &e.log)
	}
}

func TestPreStop(t *testing.T) {
	c, e := newController(2)
	check := func(when, uid, waited string, want int) {
		t.Helper()
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/?waited="+waited, nil)
		r.SetPathValue("uid", uid)
		if c.PreStop(w, r); w.Code != want {
			t.Errorf("%s: %d %s, want %d", when, w.Code, w.Body, want)
		}
	}
	check("bad input", "u2", "soon", 400)
	check("the kubelet stops the pod", "u1", "0", 200)
	check("the same by name", "b-1", "0", 200)
	check("an unknown pod", "x", "1", 202)
	e.deleted = true
	check("the watch is lagging", "u1", "60", 202)
	e.deleted, e.readErr = false, errors.New("refused")
	check("the pod cannot be read", "u1", "1", 202)
	check("it still cannot", "u1", "10", 200)
	check("before the drain", "u2", "60", 202)
	e.progress = []engine.Drained{{Broker: "b-1:80"}, {Broker: "b-2:80", Gone: true}}
	check("progress of other pods", "u2", "60", 202)
	e.progress = []engine.Drained{{Broker: "b-2:80", Wait: 1}}
	check("a move is in flight", "u2", "60", 202)
	check("the same by name", "b-2", "60", 202)
	check("the same by DNS name", "b-2.headless.ns.svc.cluster.local", "60", 202)
	c.store(c.Refs[0], watched{err: errors.New("refused")})
	check("the API server fails during the drain", "u2", "60", 202)
	e.progress = []engine.Drained{{Broker: "b-2:80", Stay: 2}}
	check("empty", "u2", "0", 200)
	check("empty, by name", "b-2", "0", 200)
	c.watched = nil
	check("a new instance", "u2", "60", 202)
	c.store(c.Refs[0], watched{err: errors.New("refused")})
	check("it cannot reach the API server", "u2", "60", 200)
	e.progress = []engine.Drained{{Broker: "b-2:80", Leave: 1}}
	check("it cannot reach the API server, but the leader is draining", "u2", "60", 202)
	c.AutoDrain = false
	check("disabled", "u2", "0", 200)
	c, _ = newController(0, 1, 2)
	c.reconcile(t.Context())
	check("all pods are terminating", "u2", "0", 200)
}

func TestHookMetrics(t *testing.T) {
	c, e := newController()
	o := steady()
	o.Sets[0].Shutdown.HookSeconds, o.Sets[0].Pods[0].Shutdown.HookSeconds = 120, 120
	o.terminate(1)
	o.terminate(2)
	for range 2 { // repeated events and requests count once
		c.store(c.Refs[0], watched{set: o.Sets[0]})
		e.progress = []engine.Drained{{Broker: "b-1:80", Leave: 1}, {Broker: "b-2:80"}}
		for _, pod := range []string{"b-0", "b-1", "b-2"} {
			c.answer(t.Context(), pod, 0)
		}
	}
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(c.Collector("c"))
	families, err := registry.Gather()
	got := map[string]float64{}
	for _, f := range families {
		m := f.GetMetric()[0]
		got[strings.TrimPrefix(f.GetName(), "ballast_kubernetes_")] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
	}
	want := map[string]float64{"watch_failing": 0, "prestop_missing": 2, "pod_terminations_total": 2,
		"prestop_completed_total": 1}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("metrics %v (%v), want %v", got, err, want)
	}
}

func readHook(t *testing.T, path string) (patch appsv1.StatefulSet) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err := errors.Join(err, yaml.UnmarshalStrict(text, &patch)); err != nil {
		t.Fatal(err)
	}
	return patch
}

const shippedHook, releasedHook = "../../deploy/kubernetes/broker-prestop.yaml", "testdata/prestop-26515f0.yaml"

func TestHookIsRecognized(t *testing.T) {
	for _, tc := range []struct {
		name, path string
		change     func(*corev1.PodSpec)
		want       int
	}{
		{"shipped", shippedHook, func(*corev1.PodSpec) {}, 120},
		{"released", releasedHook, func(*corev1.PodSpec) {}, 120},
		{"released, after helm upgrade", releasedHook, func(s *corev1.PodSpec) { s.Containers[0].Env = nil }, 0},
		{"another limit", shippedHook, func(s *corev1.PodSpec) {
			s.Containers[0].Env = []corev1.EnvVar{{Name: "BALLAST_DRAIN_SECONDS", Value: "300"}}
		}, 300},
		{"the node's host name", shippedHook, func(s *corev1.PodSpec) { s.HostNetwork = true }, 0},
		{"the node's host name and a UID", releasedHook, func(s *corev1.PodSpec) { s.HostNetwork = true }, 120},
	} {
		patch := readHook(t, tc.path)
		tc.change(&patch.Spec.Template.Spec)
		if got := newSet(&patch, nil).Shutdown; got != (Shutdown{GraceSeconds: 30, HookSeconds: tc.want}) {
			t.Errorf("%s: %+v, want a limit of %ds", tc.name, got, tc.want)
		}
	}
}

func TestHookScript(t *testing.T) {
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip(err)
	}
	run := func(path string, handler http.HandlerFunc, env ...string) string {
		server := httptest.NewServer(handler)
		defer server.Close()
		args := readHook(t, path).Spec.Template.Spec.Containers[0].Lifecycle.PreStop.Exec.Command
		hook := exec.CommandContext(t.Context(), args[0], args[1:]...)
		hook.Env = append(env, "PATH="+os.Getenv("PATH"), "BALLAST_URL="+server.URL, "HOSTNAME=b-2")
		out, _ := hook.CombinedOutput() // the exit status follows
		return string(out) + hook.ProcessState.String()
	}
	for path, env := range map[string][]string{shippedHook: nil,
		releasedHook: {"BALLAST_POD_UID=u2", "BALLAST_DRAIN_SECONDS=120"}} {
		var requests atomic.Int32
		got := run(path, func(w http.ResponseWriter, r *http.Request) {
			c, e := newController(2)
			switch n := requests.Add(1); {
			case n == 2:
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			case n > 2:
				e.progress = []engine.Drained{{Broker: "b-2:80"}}
			}
			r.SetPathValue("uid", strings.TrimPrefix(r.URL.Path, "/prestop/"))
			if c.PreStop(w, r); e.progress != nil && c.hooks.completed != 1 {
				t.Errorf("%s: %s does not name the pod", path, r.URL)
			}
		}, env...)
		if got != "exit status 0" || requests.Load() < 3 {
			t.Errorf("%s: after %d requests: %s", path, requests.Load(), got)
		}
	}
	hang := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	if got := run(shippedHook, hang, "BALLAST_DRAIN_SECONDS=2"); !strings.Contains(got, "did not confirm the drain") {
		t.Errorf("while Ballast hangs: %s", got)
	}
}
