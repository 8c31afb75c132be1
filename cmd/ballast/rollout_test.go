package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics/event"
)

// staged is an embedded cluster whose time passes as ours, and whose brokers start at once.
func staged(t *testing.T) (e *simulate.Embedded, environ []string, leader, other string) {
	t.Helper()
	return stage(t, simulate.DemoCluster(1), embeddedCluster)
}

// clusterStart is embeddedCluster or memoryCluster.
type clusterStart func(*testing.T, simulate.Config, simulate.EmbeddedOptions) (*simulate.Embedded, []string)

func stage(t *testing.T, config simulate.Config,
	start clusterStart) (e *simulate.Embedded, environ []string, leader, other string) {
	t.Helper()
	config.Timing = simulate.DefaultTiming
	config.Timing.Boot = 100 * time.Millisecond
	e, environ = start(t, config, simulate.EmbeddedOptions{})
	leader, err := e.Leader(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if other = config.Brokers[5].ID; other == leader {
		other = config.Brokers[4].ID
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- (&demo{cluster: e}).drive(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	})
	return e, environ, leader, other
}

// Brokers are restarted once each, empty, by the operator's command, the one that leads last.
//
// It is not parallel, because it drains some 50 bundles one by one in real time. The tests in simulated time would
// starve the goroutines of its cluster.
func TestRolloutRestart(t *testing.T) {
	e, environ, leader, other := staged(t)
	ctx, cancel := context.WithCancel(t.Context())
	orders := filepath.Join(t.TempDir(), "orders")
	var restarted []string
	done := make(chan error, 1)
	go func() { done <- obey(ctx, e, orders, &restarted) }()

	args := []string{"rollout", "restart", leader, other, "--limit", "1m", "--calm", "100ms",
		"--restart-with", "echo {broker} > " + orders + "; while test -s " + orders + "; do sleep 0.02; done"}
	plan, stderr, code := ballast(t, environ, args...)
	if code != exitPlanned || !strings.HasPrefix(plan, "2 brokers would be restarted") {
		t.Errorf("the plan: exit code %d: %s%s", code, plan, stderr)
	}
	stdout, stderr, code := ballast(t, environ, append(args, "--execute")...)
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
	if want := []string{other, leader}; code != exitOK || !slices.Equal(restarted, want) ||
		!strings.Contains(stdout, "2 of 2: ") {
		t.Errorf("exit code %d, restarted %v, want %v: %s%s", code, restarted, want, stdout, stderr)
	}
}

// On Kubernetes the pods that are out of date are evicted, and a second run finds nothing to do.
func TestRolloutOfAStatefulSet(t *testing.T) {
	e, environ, _, other := staged(t)
	old, _, _ := strings.Cut(other, ":")
	uid := 1
	api := http.NewServeMux()
	api.HandleFunc("GET /apis/apps/v1/namespaces/pulsar/statefulsets/pulsar-broker",
		func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprint(w, `{"metadata":{"namespace":"pulsar","name":"pulsar-broker","uid":"set"},
				"spec":{"replicas":6,"updateStrategy":{"type":"OnDelete"}},"status":{"updateRevision":"new"}}`)
		})
	api.HandleFunc("GET /api/v1/namespaces/pulsar/pods", func(w http.ResponseWriter, _ *http.Request) {
		var pods []string
		for i := range 6 {
			name, revision := fmt.Sprint("pulsar-broker-", i), "new"
			if name == old && uid == 1 {
				revision = "old"
			}
			pods = append(pods, fmt.Sprintf(`{"metadata":{"namespace":"pulsar","name":%q,"uid":"%d-%d",
				"labels":{"controller-revision-hash":%q},
				"ownerReferences":[{"kind":"StatefulSet","name":"pulsar-broker","uid":"set","controller":true}]},
				"status":{"conditions":[{"type":"Ready","status":"True"}]}}`, name, i, uid, revision))
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"items":[%s]}`, strings.Join(pods, ","))
	})
	api.HandleFunc("POST /api/v1/namespaces/pulsar/pods/"+old+"/eviction", func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("dryRun") == "All" {
			return
		}
		if _, err := restart(r.Context(), e, other); err != nil {
			t.Error(err)
		}
		uid++
	})
	server := httptest.NewServer(api)
	defer server.Close()
	args := []string{"rollout", "restart", "--kube-api", server.URL, "--kube-namespace", "pulsar", "--calm", "100ms",
		"--limit", "1m", "--execute"}
	if stdout, stderr, code := ballast(t, environ, args...); code != exitOK || uid != 2 ||
		!strings.Contains(stdout, "1 of 1: "+old) {
		t.Errorf("exit code %d, pod %d: %s%s", code, uid, stdout, stderr)
	}
	if stdout, stderr, code := ballast(t, environ, args...); code != exitOK || uid != 2 ||
		!strings.Contains(stdout, "Nothing to do: 6 brokers run") {
		t.Errorf("again: exit code %d, pod %d: %s%s", code, uid, stdout, stderr)
	}
}

func TestResumeCommandHidesSecretsAndSurvivesTheShell(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, environ, _, other := stage(t, withoutNames(simulate.DemoCluster(1)), memoryCluster)
		const with = `echo {host} 'a b' "$HOME"`
		_, stderr, code := ballast(t, environ, "rollout", "restart", other, "--execute", "--all=false", "--brokers", "99",
			"--limit", "1s", "--token", "s3cret", "--restart-with", with, "--reason", "",
			"--set", "ballastWebhookUrl=https://hooks.test/s3cret", "--set", "ballastCycleInterval=7s")
		_, line, found := strings.Cut(stderr, "To resume: ballast rollout restart ")
		if code != exitError || !found || strings.Contains(stderr, "s3cret") {
			t.Fatalf("exit code %d: %s", code, stderr)
		}
		got, err := exec.Command("sh", "-c", "TOKEN=T BALLASTWEBHOOKURL=W; printf '%s|' "+line).Output()
		want := other + "|--all=false|--brokers|99|--execute|--limit|1s|--reason||--restart-with|" + with +
			"|--set|ballastWebhookUrl=W|--set|ballastCycleInterval=7s|--token|T|"
		if err != nil || string(got) != want {
			t.Errorf("the shell reads %s (%v), want %s", got, err, want)
		}
	})
}

// restart restarts a broker, and says which bundles it had.
func restart(ctx context.Context, e *simulate.Embedded, id string) (had []string, err error) {
	owned, err := e.Owned(ctx, id)
	if err != nil {
		return nil, err
	}
	had = slices.DeleteFunc(owned, func(b string) bool { return event.IsBrokerBound(b) || event.IsSystem(b) })
	var failed error
	err = e.With(ctx, func(c *simulate.Cluster) { failed = errors.Join(c.Kill(id), c.Restart(id)) })
	return had, errors.Join(err, failed)
}

// obey restarts the broker whose id stands in a file, and then empties the file.
func obey(ctx context.Context, e *simulate.Embedded, path string, restarted *[]string) error {
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		text, _ := os.ReadFile(path) // it is not there before the first order
		id := strings.TrimSpace(string(text))
		if id == "" {
			continue
		}
		had, err := restart(ctx, e, id)
		if err != nil {
			return err
		}
		if len(had) > 0 {
			id += " which had " + strings.Join(had, " ")
		}
		*restarted = append(*restarted, id)
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// The brokers of a batch are drained together, and are empty when they restart.
func TestRolloutInBatches(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		config := simulate.DemoCluster(1)
		config.Namespaces = []simulate.Namespace{{Name: "public/default"}}
		for i := range 6 {
			config.Namespaces[0].Bundles = append(config.Namespaces[0].Bundles,
				simulate.Bundle{NumTopics: 1, Traffic: simulate.Messages(1000, 1000), Owner: simulate.DemoBroker(i)})
		}
		e, environ, _, _ := stage(t, withoutNames(config), memoryCluster)
		orders := t.TempDir() + "/"
		args := []string{"rollout", "restart", "--batch", "2", "--limit", "1m", "--calm", "0s",
			"--restart-with", "echo {broker} > " + orders + "{broker}",
			addressOf(simulate.DemoBroker(1)), addressOf(simulate.DemoBroker(2))}
		if stdout, stderr, code := ballast(t, environ, args...); code != exitPlanned ||
			!strings.HasPrefix(stdout, "2 brokers would be restarted in 1 batch") {
			t.Fatalf("the plan: exit code %d: %s%s", code, stdout, stderr)
		}
		ctx, cancel := context.WithCancel(t.Context())
		ids, restarted := args[len(args)-2:], make([][]string, 2)
		var obeying errgroup.Group
		for i, id := range ids {
			obeying.Go(func() error { return obey(ctx, e, orders+id, &restarted[i]) })
		}
		stdout, stderr, code := ballast(t, environ, append(args, "--execute")...)
		cancel()
		results := regexp.MustCompile(`(?m)^\[.* left\] .*\n`).ReplaceAllString(stdout, "") // without the progress
		if err := obeying.Wait(); err != nil || code != exitOK || !strings.HasPrefix(results, "2 of 2: ") {
			t.Fatalf("exit code %d, %v: %s%s", code, err, stdout, stderr)
		}
		if got := slices.Concat(restarted...); !slices.Equal(got, ids) {
			t.Errorf("restarted %q, want %q", got, ids)
		}
	})
}

func TestRolloutFailsIfTheBrokerDoesNotRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, environ, _, other := stage(t, withoutNames(simulate.DemoCluster(1)), memoryCluster)
		_, stderr, code := ballast(t, environ, "rollout", "restart", other, "--execute", "--calm", "0s", "--limit", "10s",
			"--restart-with", "true {host}", "--statefulset", "brokers")
		for _, want := range []string{other + " has not restarted", other + " is still drained", "To resume: ",
			"have no effect with --restart-with"} {
			if code != exitError || !strings.Contains(stderr, want) {
				t.Errorf("exit code %d, want %q in: %s", code, want, stderr)
			}
		}
	})
}
