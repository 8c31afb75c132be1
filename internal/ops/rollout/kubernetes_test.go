package rollout

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// api is Kubernetes' API with one StatefulSet, as far as a rollout asks.
type api struct {
	mu       sync.Mutex
	strategy string
	revision string
	pods     map[string]*fakePod
	stuck    bool // new pods do not become ready
	deleted  []string
}

type fakePod struct {
	uid      int
	revision string
	away     int // requests after which it is there again
	starting int // requests after which it is ready
}

func (a *api) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	refuse := func(code int, message string) {
		w.WriteHeader(code)
		fmt.Fprintf(w, `{"kind":"Status","message":%q}`, message)
	}
	name := r.URL.Path[strings.LastIndexByte(r.URL.Path, '/')+1:]
	pod := a.pods[name]
	switch {
	case r.Header.Get("Authorization") != "Bearer secret":
		refuse(http.StatusForbidden, "pods is forbidden")
	case r.URL.Path == "/apis/apps/v1/namespaces/pulsar/statefulsets/broker":
		fmt.Fprintf(w, `{"spec":{"replicas":2,"updateStrategy":{"type":%q}},"status":{"updateRevision":%q}}`,
			a.strategy, a.revision)
	case !strings.HasPrefix(r.URL.Path, "/api/v1/namespaces/pulsar/pods/") || pod == nil:
		refuse(http.StatusNotFound, "not found")
	case r.Method == http.MethodDelete:
		var body struct{ Preconditions struct{ UID string } }
		text, _ := io.ReadAll(r.Body)
		if err := json.Unmarshal(text, &body); err != nil || body.Preconditions.UID != fmt.Sprint(pod.uid) {
			refuse(http.StatusConflict, "another pod")
			return
		}
		*pod = fakePod{uid: pod.uid + 1, revision: a.revision, away: 2, starting: 2}
		a.deleted = append(a.deleted, name)
		fmt.Fprint(w, `{}`)
	case pod.away > 0:
		pod.away--
		refuse(http.StatusNotFound, "not found")
	default:
		ready := "True"
		if pod.starting > 0 || a.stuck && pod.uid > 1 {
			pod.starting--
			ready = "False"
		}
		fmt.Fprintf(w, `{"metadata":{"name":%q,"uid":"%d","labels":{"controller-revision-hash":%q}},"status":{"conditions":[{"type":"Ready","status":%q}]}}`,
			name, pod.uid, pod.revision, ready)
	}
}

func (a *api) set(t *testing.T) *StatefulSet {
	server := httptest.NewServer(a)
	t.Cleanup(server.Close)
	return &StatefulSet{URL: server.URL, Namespace: "pulsar", Name: "broker", Client: server.Client(),
		Poll: time.Millisecond, Limit: 10 * time.Second,
		Token: func() (string, error) { return "secret", nil }}
}

func town() *api {
	return &api{strategy: "OnDelete", revision: "new", pods: map[string]*fakePod{"broker-0": {uid: 1, revision: "new"},
		"broker-1": {uid: 1, revision: "old"}}}
}

// A pod of an old revision is deleted, and the restart ends when the new one is ready.
func TestStatefulSet(t *testing.T) {
	a := town()
	s := a.set(t)
	brokers := []string{"broker-0.broker.pulsar.svc:8080", "broker-1.broker.pulsar.svc:8080"}
	old, err := s.Outdated(t.Context(), brokers)
	if err != nil || !slices.Equal(old, brokers[1:]) {
		t.Fatalf("outdated are %v, %v", old, err)
	}
	if err := s.Restart(t.Context(), old[0]); err != nil {
		t.Fatal(err)
	}
	if p := a.pods["broker-1"]; p.uid != 2 || p.away > 0 || p.starting > 0 ||
		!slices.Equal(a.deleted, []string{"broker-1"}) {
		t.Errorf("the pod is %+v, deleted were %v", p, a.deleted)
	}
	if old, err = s.Outdated(t.Context(), brokers); err != nil || len(old) > 0 {
		t.Errorf("after it %v are outdated, %v", old, err)
	}
}

func TestStatefulSetInTrouble(t *testing.T) {
	for name, x := range map[string]struct {
		change func(*api, *StatefulSet)
		broker string
		says   string
	}{
		"Kubernetes restarts them itself": {func(a *api, _ *StatefulSet) { a.strategy = "RollingUpdate" }, "broker-1.x:8080",
			"set it to OnDelete first"},
		"no rights": {func(_ *api, s *StatefulSet) { s.Token = nil }, "broker-1.x:8080",
			"pods is forbidden"},
		"another set": {func(*api, *StatefulSet) {}, "10.0.0.7:8080", "no pod of StatefulSet broker"},
		"no such pod": {func(*api, *StatefulSet) {}, "broker-7.x:8080",
			"pod broker-7: it does not exist"},
		"it does not come back": {func(a *api, s *StatefulSet) { a.stuck, s.Limit = true, 50*time.Millisecond },
			"broker-1.x:8080", "after 50ms"},
	} {
		a := town()
		s := a.set(t)
		x.change(a, s)
		_, err := s.Outdated(t.Context(), []string{x.broker})
		if err == nil {
			err = s.Restart(t.Context(), x.broker)
		}
		if err == nil || !strings.Contains(err.Error(), x.says) {
			t.Errorf("%s: it says %v, want %s", name, err, x.says)
		}
	}
}
