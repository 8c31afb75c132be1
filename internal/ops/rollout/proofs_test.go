package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/pulsar/admin"
)

func TestFailedProofStopsTheRollout(t *testing.T) {
	for fails, want := range map[string]string{
		"ended a":   "restart a, ended a; left [a b], drained [a]",
		"prove a b": "restart a, ended a, gate 3, ended a, undrain a, prove a b, drain a; left [a b], drained [a]",
		"prove b ":  "undrain b, prove b , drain b; left [b], drained [b]",
	} {
		f := fake{fails: fails}
		r := f.rollout()
		r.Watch = func(_ context.Context, id string) Ended {
			return func(context.Context) error { return f.do("ended " + id) }
		}
		r.Prove = func(_ context.Context, id, next string) error { return f.do("prove " + id + " " + next) }
		s, ok := errors.AsType[*Stopped](r.Run(t.Context()))
		if !ok {
			t.Fatalf("%s: the rollout did not stop", fails)
		}
		got := fmt.Sprintf("%s; left %v, drained %v", strings.Join(f.done, ", "), s.Left, s.Drained)
		if !strings.HasSuffix(got, want) {
			t.Errorf("%s: got %s\nwant it to end with %s", fails, got, want)
		}
	}
}

func TestUnhealthyBrokersGoFirst(t *testing.T) {
	var f fake
	r := f.rollout()
	r.Brokers = []Broker{{ID: "a"}, {ID: "b"}, {ID: "c"}}
	r.Unhealthy = func(context.Context) []string {
		return slices.DeleteFunc([]string{"c", "b"}, func(id string) bool { return slices.Contains(f.done, "restart "+id) })
	}
	r.Gate = func(ctx context.Context, _ string) error {
		if blocking := without(r.Unhealthy(ctx), r.Excused()...); len(blocking) > 0 {
			return fmt.Errorf("%v are unhealthy", blocking)
		}
		return nil
	}
	err := r.Run(t.Context())
	restarts := slices.DeleteFunc(f.done, func(step string) bool { return !strings.HasPrefix(step, "restart") })
	if want := []string{"restart b", "restart c", "restart a"}; err != nil || !slices.Equal(restarts, want) {
		t.Errorf("got %v (%v), want %v", restarts, err, want)
	}
}

func TestProcessReplaces(t *testing.T) {
	at := time.Unix(1000, 0)
	later := at.Add(time.Minute)
	for name, c := range map[string]struct {
		old, now admin.Process
		want     bool
	}{
		"same uptime":       {admin.Process{Uptime: time.Second}, admin.Process{Uptime: 61 * time.Second}, false},
		"new uptime":        {admin.Process{Uptime: time.Second}, admin.Process{Uptime: 59 * time.Second}, true},
		"same start":        {admin.Process{StartedAt: 5}, admin.Process{StartedAt: 5}, false},
		"new start":         {admin.Process{StartedAt: 5}, admin.Process{StartedAt: 6}, true},
		"unread, old start": {admin.Process{}, admin.Process{StartedAt: 999_000}, false},
		"unread, new start": {admin.Process{}, admin.Process{StartedAt: 1_001_000}, true},
	} {
		c.old.ReadAt, c.now.ReadAt = at, later
		if got := c.now.Replaces(c.old); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestARestartedBrokerThatFailsLaterIsDrainedAgain(t *testing.T) {
	var f fake
	r := f.rollout()
	drain := r.Drain
	r.Drain = func(ctx context.Context, ids, restarted []string, more int) error {
		if err := drain(ctx, ids, restarted, more); err != nil || ids[0] != "b" {
			return err
		}
		return &CannotServe{Broker: "a", Err: errors.New("unreachable")}
	}
	s, ok := errors.AsType[*Stopped](r.Run(t.Context()))
	if !ok {
		t.Fatal("the rollout did not stop")
	}
	got := fmt.Sprintf("%s; left %v, drained %v, unproven %s", strings.Join(f.done, ", "), s.Left, s.Drained, s.Unproven)
	if want := "drain b, undrain b, drain a; left [a b], drained [a], unproven a"; !strings.HasSuffix(got, want) {
		t.Errorf("got %s\nwant it to end with %s", got, want)
	}
}
