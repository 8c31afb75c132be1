package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ballast-lb/ballast/internal/status"
)

func TestProbes(t *testing.T) {
	var now status.Now
	mux := http.NewServeMux()
	addProbes(mux, func() (status.Now, <-chan struct{}) { return now, nil })
	for _, step := range []struct {
		path, mode, state string
		code              int
		says              string
	}{
		{"/healthz", "advise", "frozen", 200, "ok"},
		{"/readyz", "advise", "waiting", 503, "Because."},
		{"/readyz", "govern", "waiting", 200, "ok"},
		{"/readyz", "govern", "standby", 200, "ok"},
		{"/readyz", "govern", "frozen", 503, "Because."},
		{"/readyz", "govern", "uneven", 200, "ok"},
	} {
		now = status.Now{Mode: step.mode, State: step.state, Verdict: "Because."}
		answer := httptest.NewRecorder()
		mux.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, step.path, nil))
		if got := strings.TrimSpace(answer.Body.String()); answer.Code != step.code || got != step.says {
			t.Errorf("%s in %s, %s: %d %q, want %d %q", step.path, step.mode, step.state, answer.Code, got, step.code, step.says)
		}
	}
}

// TestChartsSettings: the program takes the settings that the chart makes.
func TestChartsSettings(t *testing.T) {
	const file = "../../deploy/check/testdata/ballast.yaml"
	stdout, stderr, code := ballast(t, nil, "config", "--offline", "--changed", "--config", file)
	if code != 0 || !strings.Contains(stdout, "http://pulsar-broker:8080") {
		t.Errorf("exit code %d: %s%s", code, stdout, stderr)
	}
}
