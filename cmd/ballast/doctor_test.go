package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/sim/wire"
)

func TestDoctorReadsLoadDataAndStorage(t *testing.T) {
	t.Parallel()
	config := simulate.DemoCluster(1)
	config.Kind = simulate.Modular
	e, _ := embeddedCluster(t, config, simulate.EmbeddedOptions{SelfDriven: true})
	cluster := wire.Handler(e)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for suffix, body := range map[string]string{
			"/load-report":             `not a report`,
			"/system/replication":      `["near","far"]`,
			"/system/retention":        `{"retentionTimeInMinutes":-1,"retentionSizeInMB":-1}`,
			"/ballast-decisions/stats": `{"publishers":[],"replication":{"far":{"connected":true}}}`,
		} {
			if strings.HasSuffix(r.URL.Path, suffix) {
				_, _ = io.WriteString(w, body)
				return
			}
		}
		cluster.ServeHTTP(w, r)
	}))
	defer server.Close()
	stdout, stderr, code := ballast(t, nil, "doctor", "--service-url", "simulated://"+server.Listener.Addr().String())
	for _, want := range []string{"BLIND_CLUSTER", "RETENTION_KEEPS_HISTORY", "SYSTEM_NAMESPACE_SHARED",
		"SYSTEM_NAMESPACE_REPLICATED persistent://pulsar/system/ballast-decisions"} {
		if code != exitError || !strings.Contains(stdout, want) {
			t.Fatalf("exit code %d, want %s in:\n%s%s", code, want, stdout, stderr)
		}
	}
}

func TestRejectedCredentialsAreNoOutage(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"reason":"This operation requires super-user access"}`, http.StatusUnauthorized)
	}))
	defer server.Close()
	for command, want := range map[string]string{"doctor": "PERMISSION_DENIED", "brokers": "denies access"} {
		stdout, stderr, code := ballast(t, nil, command, "-s", server.URL)
		if out := stdout + stderr; code != exitError || !strings.Contains(out, want) ||
			!strings.Contains(out, "superUserRoles") || strings.Contains(out, "does not answer") {
			t.Errorf("%s: exit code %d: %s", command, code, out)
		}
	}
}
