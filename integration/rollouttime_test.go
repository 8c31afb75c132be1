//go:build integration

package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/harness"
)

// One cluster with Pulsar's default statistics is restarted by release 1.4.0, and then by this code.
func TestRolloutBesideTheLastRelease(t *testing.T) {
	full(t)
	current, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	released := buildRelease(t, "28f914ed")
	r := startRolling(t, pulsarDefaults(harness.Modular))
	before, _ := timeRollout(t, r.c, released)
	after, silence := timeRollout(t, r.c, current)
	harness.Figure(t, "seconds apart from the restarts, 1.4.0", seconds(before))
	harness.Target(t, "seconds apart from the restarts", seconds(after), "at most half as many", 2*after <= before)
	harness.Target(t, "longest silence, seconds", seconds(silence), "at most 15", silence <= 15*time.Second)
	r.watch.stop()
	r.report(t, true)
}

// timeRollout restarts all brokers with a program, under a leader of its own. It returns how long that took apart from
// the restarts themselves, and the longest time without output.
func timeRollout(t *testing.T, c *harness.Cluster, path string) (overhead, silence time.Duration) {
	leader := launchOn(t, c, path, "run", "--mode", "govern", "--take-over", "--set", "ballastHttpListenAddress=")
	defer leader.stop(t)
	leader.says(t, "balance=balanced", 5*time.Minute)

	dir := t.TempDir()
	script, times := filepath.Join(dir, "timed.sh"), filepath.Join(dir, "times")
	text := fmt.Sprintf("began=$(date +%%s%%3N)\n%s\n"+
		"until curl -sfm 2 -o /dev/null \"http://$1:8080/admin/v2/brokers/ready\"; do sleep 0.2; done\n"+
		"echo $(($(date +%%s%%3N) - began)) >> %s\n", strings.ReplaceAll(restarts(t, c), "{host}", "$1"), times)
	if err := os.WriteFile(script, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	rollout := launchOn(t, c, path, "rollout", "restart", "--execute", "--restart-with", "sh "+script+" {host}")
	for printed, printedAt, running := 0, began, true; running; {
		select {
		case <-rollout.done:
			running = false
		case <-time.After(100 * time.Millisecond):
		}
		silence = max(silence, time.Since(printedAt))
		if stdout, _ := rollout.text(); len(stdout) > printed {
			t.Logf("%.0fs: %s", time.Since(began).Seconds(), strings.TrimSpace(stdout[printed:]))
			printed, printedAt = len(stdout), time.Now()
		}
	}
	overhead = time.Since(began)
	_, stderr := rollout.text()
	restarted, err := os.ReadFile(times)
	if code := rollout.wait(t); code != 0 || err != nil {
		t.Fatalf("the rollout ended with %d (%v): %s", code, err, tail(stderr))
	}
	for field := range strings.FieldsSeq(string(restarted)) {
		millis, err := strconv.Atoi(field)
		if err != nil {
			t.Fatal(err)
		}
		t.Logf("a restart took %dms", millis)
		overhead -= time.Duration(millis) * time.Millisecond
	}
	return overhead, silence
}
