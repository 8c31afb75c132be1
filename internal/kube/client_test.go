package kube

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ballast-lb/ballast/balance/settings"
)

func TestBadSettings(t *testing.T) {
	file := filepath.Join(t.TempDir(), "kubeconfig")
	if err := os.WriteFile(file, []byte(`current-context: a
contexts: [{name: a, context: {cluster: a}}]
clusters: [{name: a, cluster: {server: "https://kubernetes.invalid"}}]`), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KUBECONFIG", file)
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	for _, c := range []struct{ sets, file, context, want string }{
		{"", file, "", "ballastKubeStatefulSets is empty"},
		{"ns/b", "", "", "no Kubernetes cluster is configured"},
		{"ns/b", file + "x", "", "no such file"},
		{"ns/b", os.DevNull, "", `has no context ""`},
		{"ns/b", "", "prod", `has no context "prod"`},
		{"b", "", "a", "write it as NAMESPACE/b"},
		{"ns/b/../c", file, "", "not a valid name"},
	} {
		_, _, err := FromSettings(&settings.Ballast{BallastKubeAutoDrain: true, BallastKubeconfig: c.file,
			BallastKubeContext: c.context, BallastKubeStatefulSets: strings.Fields(c.sets)})
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestExpiredWatchRelistsOwnedPods(t *testing.T) {
	var lists atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch query := r.URL.Query(); {
		case query.Has("watch"):
			if query.Get("resourceVersion") == "1" {
				fmt.Fprint(w, `{"type": "ERROR", "object": {"apiVersion": "v1", "kind": "Status", "status": "Failure",
					"reason": "Expired", "code": 410}}`)
			}
			w.(http.Flusher).Flush()
			<-r.Context().Done()
		case strings.HasSuffix(r.URL.Path, "/pods"):
			fmt.Fprintf(w, `{"metadata": {"resourceVersion": "%d"}, "items": [
				{"metadata": {"name": "b-%[1]d", "ownerReferences": [{"uid": "b", "controller": true}]}},
				{"metadata": {"name": "b-gold-0", "ownerReferences": [{"uid": "gold", "controller": true}]}}]}`, lists.Add(1))
		default:
			fmt.Fprint(w, `{"metadata": {"namespace": "ns", "name": "b", "uid": "b"}}`)
		}
	}))
	defer server.Close()
	client, err := Connect(Options{Proxy: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var seen []string
	client.Watch(ctx, Ref{"ns", "b"}, func(set Set, err error) {
		for _, pod := range set.Pods {
			seen = append(seen, pod.Name)
		}
		if err != nil || len(seen) > 1 {
			cancel()
		}
	})
	if got := strings.Join(seen, " "); got != "b-1 b-2" {
		t.Errorf("the watch reported %q", got)
	}
}
