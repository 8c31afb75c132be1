package main

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/internal/model/history"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/sim/wire"
	"github.com/ballast-lb/ballast/topics"
)

// A broker that is down is in no registry. Whoever kept the load history knows that it is missing.
func TestRestartGateMissesABroker(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, environment := memoryCluster(t, withoutNames(simulate.DemoCluster(1)), simulate.EmbeddedOptions{SelfDriven: true})
		gate := func(want string, code int, args ...string) {
			t.Helper()
			out, stderr, got := ballast(t, environment, args...)
			if got != code || !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
				t.Errorf("%v: exit code %d, want %d and %s:\n%s%s", args, got, code, want, out, stderr)
			}
		}
		gate("6 are registered, and no bundle is in flight. The expected broker count is unknown", exitOK, "restart-gate")
		var past history.History
		var loads []history.Load
		for i := range simulate.DemoBrokers + 1 {
			loads = append(loads, history.Load{Broker: addressOf(simulate.DemoBroker(i)), Throughput: 1e6})
		}
		past.Add(time.Now().Add(-5*time.Minute).UnixMilli(), loads)
		pub, err := c.Log().Publisher(t.Context(), topics.History, topics.PublishOptions{})
		if err != nil {
			t.Fatal(err)
		}
		defer pub.Close()
		for _, k := range past.Add(time.Now().UnixMilli(), loads[1:]) {
			if _, err := pub.Publish(t.Context(), k.Key, k.Packed().Payload); err != nil {
				t.Fatal(err)
			}
		}
		gate("6 brokers are registered, 7 are expected", exitPlanned, "restart-gate")
		gate("all 6 are registered", exitOK, "restart-gate", "--brokers", "6")
		gate("6 brokers are registered, 7 are expected", exitPlanned,
			"rollout", "restart", "--restart-with", "restart {host}")
	})
}

// The broker that is asked may be the one that restarts: a gate that waits asks again.
func TestRestartGateAsksAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, _ := memoryCluster(t, withoutNames(simulate.DemoCluster(1)), simulate.EmbeddedOptions{SelfDriven: true})
		cluster := wire.Handler(c)
		var asked atomic.Int32
		environment := serveInMemory(t, c, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if asked.Add(1) <= 3 { // as often as a request is repeated
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			cluster.ServeHTTP(w, r)
		}))
		if out, stderr, code := ballast(t, environment, "restart-gate"); code != exitError {
			t.Errorf("without --wait: exit code %d, want %d:\n%s%s", code, exitError, out, stderr)
		}
		asked.Store(0)
		if out, stderr, code := ballast(t, environment, "restart-gate", "--wait", "1m"); code != exitOK {
			t.Errorf("with --wait: exit code %d, want %d:\n%s%s", code, exitOK, out, stderr)
		}
	})
}

// Who may not read the topics need not wait for a better answer.
func TestRestartGateEndsWhereItIsRefused(t *testing.T) {
	t.Parallel()
	c, _ := embeddedCluster(t, simulate.DemoCluster(1), simulate.EmbeddedOptions{SelfDriven: true})
	environment := withoutTopics(t, c, http.StatusConflict, "server error: AuthorizationError: not granted")
	begun := time.Now()
	out, stderr, code := ballast(t, environment, "restart-gate", "--wait", "2m")
	if took := time.Since(begun); code != exitError || took > time.Minute || !strings.Contains(stderr, "not granted") {
		t.Errorf("exit code %d after %v, want %d at once:\n%s%s", code, took, exitError, out, stderr)
	}
}
