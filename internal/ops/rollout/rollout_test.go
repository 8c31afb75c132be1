package rollout

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// fake notes what is done, and fails at one step.
type fake struct {
	mu    sync.Mutex
	done  []string
	fails string
}

func (f *fake) do(what string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.done = append(f.done, what)
	if what == f.fails {
		return errors.New("no")
	}
	return nil
}

func (f *fake) Restart(_ context.Context, id string) error { return f.do("restart " + id) }

func (*fake) Ready(context.Context, string) error { return nil }

func (f *fake) rollout() *Rollout {
	gates := 0
	return &Rollout{
		Plan: &Plan{Brokers: []Broker{{ID: "a"}, {ID: "b"}}, Restarter: f},
		Now:  func() time.Time { return time.Unix(0, 0) },
		Gate: func(_ context.Context, next string) error {
			gates++
			return f.do(strings.TrimSpace(fmt.Sprintf("gate %d %s", gates, next)))
		},
		Drain:   func(_ context.Context, ids, _ []string, _ int) error { return f.do("drain " + strings.Join(ids, "+")) },
		Undrain: func(_ context.Context, id string) error { return f.do("undrain " + id) },
		Say:     func(string, ...any) {},
	}
}

func TestOneAfterTheOther(t *testing.T) {
	var f fake
	if err := f.rollout().Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	want := "gate 1 a, drain a, gate 2, restart a, gate 3, undrain a, " +
		"gate 4 b, drain b, gate 5, restart b, gate 6, undrain b"
	if got := strings.Join(f.done, ", "); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// Whatever goes wrong, nothing is begun after it, and what is left is said.
func TestStopsAtTheFirstDoubt(t *testing.T) {
	for fails, want := range map[string]string{
		"gate 1 a":  "waiting to drain a: no; left [a b], drained []",
		"drain a":   "draining a: no; left [a b], drained [a]",
		"gate 2":    "waiting to restart a: no; left [a b], drained [a]",
		"restart a": "restarting a: no; left [a b], drained [a]",
		"gate 3":    "waiting for a to serve: no; left [b], drained [a]",
		"undrain a": "undraining a: no; left [b], drained [a]",
		"gate 4 b":  "waiting to drain b: no; left [b], drained []",
		"drain b":   "draining b: no; left [b], drained [b]",
	} {
		want = "the rollout stopped while " + want
		f := fake{fails: fails}
		err := f.rollout().Run(t.Context())
		var s *Stopped
		if !errors.As(err, &s) {
			t.Fatalf("%s: %v", fails, err)
		}
		if got := fmt.Sprintf("%v; left %v, drained %v", err, s.Left, s.Drained); got != want ||
			f.done[len(f.done)-1] != fails {
			t.Errorf("%s: %s\nwant %s; done %v", fails, got, want, f.done)
		}
	}
}

func TestResumeEndsOnlyTheRolloutsOwnDrains(t *testing.T) {
	var f fake
	r := f.rollout()
	r.Brokers, r.Unfinished, r.KeepDrained = r.Brokers[1:], []string{"a"}, []string{"b"}
	err := r.Run(t.Context())
	want := "gate 1, undrain a, gate 2 b, drain b, gate 3, restart b, gate 4"
	if got := strings.Join(f.done, ", "); err != nil || got != want {
		t.Errorf("got  %s (%v)\nwant %s", got, err, want)
	}
}

func TestTimedOutCommandLeavesNoChildren(t *testing.T) {
	dir := t.TempDir()
	marker, released, fifo := filepath.Join(dir, "restarted"), filepath.Join(dir, "released"), filepath.Join(dir, "fifo")
	if err := exec.Command("mkfifo", fifo).Run(); err != nil {
		t.Fatal(err)
	}
	alive, err := os.OpenFile(fifo, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer alive.Close()
	// The child acts only after Restart has returned, however late the kill comes. It holds the FIFO while it lives.
	child := fmt.Sprintf("(until test -e %s; do sleep 0.01; done; touch %s) 3> %s",
		Quote(released), Quote(marker), Quote(fifo))
	c := Command{Line: child + "; echo {host}", Limit: 100 * time.Millisecond}
	// A command that is never killed must end too.
	defer time.AfterFunc(time.Minute, func() { _ = os.WriteFile(released, nil, 0o600) }).Stop()
	if err := c.Restart(t.Context(), "a:8080"); err == nil {
		t.Fatal("the command did not time out")
	}
	if err := os.WriteFile(released, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(alive); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(marker); err == nil {
		t.Error("a child kept running after the timeout")
	}
}

func TestCommand(t *testing.T) {
	if err := (Command{Line: "systemctl restart pulsar"}).Check(); err == nil {
		t.Error("a command that names no broker restarts something else")
	}
	err := Command{Line: "echo {host} of {broker} >&2; exit 3", Limit: time.Minute}.Restart(t.Context(), "a-1.x:8080")
	if err == nil || !strings.Contains(err.Error(), "exit status 3: a-1.x of a-1.x:8080") {
		t.Errorf("it says %v", err)
	}
	if err := (Command{Line: "test {host} = '$(false);x'", Limit: time.Minute}).Restart(t.Context(),
		"$(false);x:8080"); err != nil {
		t.Errorf("a name is run by the shell: %v", err)
	}
	if err := (Command{Line: "sleep 60", Limit: 10 * time.Millisecond}).Restart(t.Context(), "a:8080"); err == nil ||
		!strings.Contains(err.Error(), "after 10ms") {
		t.Errorf("a command that hangs: %v", err)
	}
}
