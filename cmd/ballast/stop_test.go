package main

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// A command that only looks ends soon after a signal, whatever it waits for; one
// that may have begun something ends in order.
func TestStopLimit(t *testing.T) {
	for args, limited := range map[string]bool{
		"plan --wait 5s": true, "-s http://a:8080 plan": true, "tail load": true, "doctor": true, "manager show": true,
		"log -f":            true,
		"run --mode govern": false, "-s http://a:8080 run": false, "drain a:8080 --execute": false, "drain a:8080": true,
		"manager switch simple --execute": false,
		"release":                         false, "approve 1-2": false, "pause --reason x": false,
		"move b --to a:8080": true, "move b --to a:8080 --execute": false,
	} {
		if got := stopLimit(strings.Fields(args)); (got > 0) != limited {
			t.Errorf("%s: limit %v, limited should be %v", args, got, limited)
		}
	}
	never := make(chan int)
	stopped, stop := context.WithCancel(t.Context())
	stop()
	var said strings.Builder
	if code := ended(stopped, never, time.Millisecond, &said); code != exitError ||
		!strings.Contains(said.String(), "stopped") {
		t.Errorf("code %d, %q", code, said.String())
	}
	soon := make(chan int, 1)
	soon <- exitPlanned
	for _, limit := range []time.Duration{0, time.Hour} {
		if code := ended(stopped, soon, limit, &said); code != exitPlanned {
			t.Errorf("code %d, want that of the program", code)
		}
		soon <- exitPlanned
	}
}

// No flag takes a negative number or duration.
func TestNoNegatives(t *testing.T) {
	for _, args := range []string{"plan --wait -5s", "tail load --count -1", "log --cycle -7", "monitor --interval -1s",
		"restart-gate --calm -1s", "whatif --add -1"} {
		fields := strings.Fields(args)
		_, stderr, code := ballast(t, nil, fields...)
		flag := fields[len(fields)-2]
		if code != exitError || !strings.Contains(stderr, flag[max(0, strings.LastIndex(flag, "-")+1):]) ||
			!strings.Contains(stderr, "it must not be negative") {
			t.Errorf("%s ended with %d: %s", args, code, stderr)
		}
	}
}

// A signal is a failure unless it is the normal way to end the command.
func TestExitCodeAfterSignal(t *testing.T) {
	_, environ, _, other := staged(t)
	stopped, stop := context.WithCancel(t.Context())
	stop()
	const unchanged, resume = "the cluster was not changed", "To resume: ballast "
	for args, want := range map[string]string{
		"run": "", "demo --listen 127.0.0.1:0": "", "record --out " + t.TempDir(): "", "log -f": "", "tail": "",
		"monitor": "", "plan": unchanged, "doctor": unchanged, "migrate plan": unchanged, "restart-gate": unchanged,
		"log": unchanged, "whatif": unchanged, "rollout restart": unchanged, "drain " + other: unchanged,
		"release": resume + "release", "pause --reason x": resume + "pause --reason x",
		"expect-brokers 3":                    "may have reached the leader",
		"rollout restart --execute":           resume + "rollout restart --execute",
		"manager switch simple --execute":     resume + "manager switch simple --execute",
		"place a/b --execute --token s3cret":  resume + `place a/b --execute --token "$TOKEN"`,
		"unload a/b --execute":                resume + "unload a/b --execute",
		"drain " + other + " --execute":       resume + "drain " + other + " --execute",
		"move a/b/t --execute --to " + other:  resume + "move a/b/t --execute --to " + other,
		"load --cleanup --execute --tenant t": resume + "load --cleanup --execute --tenant t",
	} {
		var stderr strings.Builder
		code := run(stopped, strings.Fields(args), environ, io.Discard, &stderr)
		if (code == exitOK) != (want == "") || code == exitPlanned || !strings.Contains(stderr.String(), want) {
			t.Errorf("%s: exit code %d, want %q in: %s", args, code, want, &stderr)
		}
	}
}

// stopAt cancels a context when a text is written to it.
type stopAt struct {
	text string
	stop func()
}

func (w stopAt) Write(p []byte) (int, error) {
	if strings.Contains(string(p), w.text) {
		w.stop()
	}
	return len(p), nil
}

func TestInterruptedDrainSaysWhatItLeft(t *testing.T) {
	_, environ, _, other := staged(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var stderr bytes.Buffer
	code := run(ctx, []string{"drain", other, "--execute"}, environ, stopAt{"is draining", stop}, &stderr)
	want := "interrupted: " + other + " is not empty; the drain has ended, so it can receive bundles again\n" +
		"To resume: ballast drain " + other + " --execute\n"
	if code != exitError || !strings.HasSuffix(stderr.String(), want) {
		t.Errorf("exit code %d: %s", code, &stderr)
	}
	if stdout, _, _ := ballast(t, environ, "undrain", other); !strings.Contains(stdout, "is not drained") {
		t.Errorf("afterwards: %s", stdout)
	}
}

func TestInterruptedRolloutSaysWhatItLeft(t *testing.T) {
	_, environ, _, other := staged(t)
	ctx, stop := context.WithCancel(t.Context())
	started := filepath.Join(t.TempDir(), "started")
	var watch sync.WaitGroup
	defer watch.Wait()
	defer stop()
	watch.Go(func() {
		for _, err := os.Stat(started); err != nil && ctx.Err() == nil; _, err = os.Stat(started) {
			time.Sleep(10 * time.Millisecond)
		}
		stop()
	})
	var stderr bytes.Buffer
	code := run(ctx, []string{"rollout", "restart", other, "--execute", "--calm", "100ms", "--restart-with",
		"touch " + started + "; sleep 600 # {host}"}, environ, io.Discard, &stderr)
	for _, want := range []string{"stopped while restarting " + other + ": interrupted", other + " is still drained",
		"To resume: ballast rollout restart " + other + " --calm 100ms --execute --restart-with 'touch"} {
		if code != exitError || !strings.Contains(stderr.String(), want) {
			t.Errorf("exit code %d, want %q in: %s", code, want, &stderr)
		}
	}
}
