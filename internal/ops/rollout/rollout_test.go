package rollout

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// fake notes what is done, and fails at one step.
type fake struct {
	done  []string
	fails string
}

func (f *fake) do(what string) error {
	f.done = append(f.done, what)
	if what == f.fails {
		return errors.New("no")
	}
	return nil
}

func (f *fake) Restart(_ context.Context, id string) error { return f.do("restart " + id) }

func (f *fake) rollout() *Rollout {
	gates := 0
	return &Rollout{
		Brokers: []string{"a", "b"}, Restarter: f, Now: func() time.Time { return time.Unix(0, 0) },
		Gate: func(_ context.Context, next string) error {
			gates++
			return f.do(strings.TrimSpace(fmt.Sprintf("gate %d %s", gates, next)))
		},
		Drain:   func(_ context.Context, id string) error { return f.do("drain " + id) },
		Undrain: func(_ context.Context, id string) error { return f.do("undrain " + id) },
		Say:     func(string, ...any) {},
	}
}

func TestOneAfterTheOther(t *testing.T) {
	var f fake
	if err := f.rollout().Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	want := "gate 1 a, drain a, restart a, gate 2, undrain a, gate 3 b, drain b, restart b, gate 4, undrain b"
	if got := strings.Join(f.done, ", "); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// Whatever goes wrong, nothing is begun after it, and what is left is said.
func TestStopsAtTheFirstDoubt(t *testing.T) {
	for fails, want := range map[string]string{
		"gate 1 a":  "a, before it is drained: no; left [a b], drained false",
		"drain a":   "a, draining it: no; left [a b], drained true",
		"restart a": "a, restarting it: no; left [a b], drained true",
		"gate 2":    "a, waiting until it serves: no; left [b], drained true",
		"undrain a": "a, undraining it: no; left [b], drained true", "drain b": "b, draining it: no; left [b], drained true",
	} {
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
