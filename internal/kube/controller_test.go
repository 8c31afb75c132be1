package kube

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/ballast-lb/ballast/internal/control/engine"
)

type fakeEngine struct {
	standby   bool
	refusal   string
	progress  []engine.Drained
	submitted []string
	lookups   int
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
		Logger: slog.New(slog.NewTextHandler(&e.log, nil)),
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
	check("the watch may be lagging", "u1", "1", 202)
	check("a liveness restart", "u1", "10", 200)
	check("before the drain", "u2", "60", 202)
	e.progress = []engine.Drained{{Broker: "b-1:80"}, {Broker: "b-2:80", Gone: true}}
	check("progress of other pods", "u2", "60", 202)
	e.progress = []engine.Drained{{Broker: "b-2:80", Wait: 1}}
	check("a move is in flight", "u2", "60", 202)
	c.store(c.Refs[0], watched{err: errors.New("refused")})
	check("the API server fails during the drain", "u2", "60", 202)
	e.progress = []engine.Drained{{Broker: "b-2:80", Stay: 2}}
	check("empty", "u2", "0", 200)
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

func TestShippedHook(t *testing.T) {
	var patch appsv1.StatefulSet
	text, err := os.ReadFile("../../deploy/kubernetes/broker-prestop.yaml")
	if err := errors.Join(err, yaml.UnmarshalStrict(text, &patch)); err != nil {
		t.Fatal(err)
	}
	if got := newSet(&patch, nil).Shutdown; got != (Shutdown{GraceSeconds: 30, HookSeconds: 120}) {
		t.Errorf("the patch is read as %+v", got)
	}
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip(err)
	}
	run := func(limit string, handler http.HandlerFunc) string {
		server := httptest.NewServer(handler)
		defer server.Close()
		args := patch.Spec.Template.Spec.Containers[0].Lifecycle.PreStop.Exec.Command
		hook := exec.CommandContext(t.Context(), args[0], args[1:]...)
		hook.Env = append(os.Environ(), "BALLAST_URL="+server.URL, "BALLAST_POD_UID=u", "BALLAST_DRAIN_SECONDS="+limit)
		out, _ := hook.CombinedOutput() // the exit status follows
		return string(out) + hook.ProcessState.String()
	}
	var requests atomic.Int32
	if got := run("120", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader([]int{202, 503, 200}[min(requests.Add(1), 3)-1])
	}); got != "exit status 0" || requests.Load() < 3 {
		t.Errorf("after %d requests: %s", requests.Load(), got)
	}
	hang := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	if got := run("2", hang); !strings.Contains(got, "did not confirm the drain") {
		t.Errorf("while Ballast hangs: %s", got)
	}
}
