package leader_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
	"github.com/ballast-lb/ballast/topics"
)

// unreadable is a log whose decisions cannot be read.
type unreadable struct{ topics.Log }

func (l unreadable) Subscribe(ctx context.Context, topic string,
	o topics.SubscribeOptions) (topics.Subscription, error) {
	if topic == topics.Decisions {
		return nil, errors.New("no bookies")
	}
	return l.Log.Subscribe(ctx, topic, o)
}

func TestWatchdog(t *testing.T) {
	logged := func(record string) func(*testing.T, *world, *leader.Watchdog) {
		return func(t *testing.T, w *world, _ *leader.Watchdog) {
			pub, err := w.Log().Publisher(t.Context(), topics.Decisions, topics.PublishOptions{})
			if err != nil {
				t.Fatal(err)
			}
			defer pub.Close()
			payload := `{"version":2,"instance":"one","epoch":1,"seq":1000,"at":1,` + record + `}`
			if _, err := pub.Publish(t.Context(), "key", []byte(payload)); err != nil {
				t.Fatal(err)
			}
		}
	}
	const drain = `"kind":"plan","plan":{},"state":{"drains":{"gone:8080":{"decommission":%t}}}`
	for name, c := range map[string]struct {
		own, want, held string // values of the shedding setting, and a part of the reason
		then            func(*testing.T, *world, *leader.Watchdog)
	}{
		"abandoned":      {"true", "tRUE", "", nil},
		"off before":     {"false", "false", "", nil},
		"paused":         {"true", "false", "paused", logged(`"kind":"pause","pause":{"on":true}`)},
		"pause expired":  {"true", "tRUE", "", logged(`"kind":"pause","pause":{"on":true,"until":2}`)},
		"drained":        {"true", "false", "drain of gone:8080", logged(fmt.Sprintf(drain, false))},
		"decommissioned": {"true", "tRUE", "", logged(fmt.Sprintf(drain, true))},
		"outage": {"true", "false", "outage", func(_ *testing.T, _ *world, d *leader.Watchdog) {
			d.Outage = func(context.Context) plan.Reason { return plan.Reason{Code: "X", Text: "no bookies"} }
		}},
		"no log": {"true", "false", "unreadable", func(_ *testing.T, _ *world, d *leader.Watchdog) {
			d.Log = unreadable{d.Log}
		}},
		"overridden": {"true", "true", "", func(t *testing.T, w *world, _ *leader.Watchdog) {
			if err := w.SetDynamicConfig(t.Context(), shedding, "true"); err != nil {
				t.Fatal(err)
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			e := simtest.Small(t, map[string]string{shedding: c.own})
			dog := &leader.Watchdog{Service: process(t, e, "dog", engine.Govern, script{}, true).service,
				After: 3 * time.Minute, Outage: func(context.Context) plan.Reason { return plan.Reason{} }}
			w := process(t, e, "one", engine.Govern, script{}, true)
			if _, err := w.run(t, 2); !errors.Is(err, context.Canceled) {
				t.Fatal(err)
			}
			if _, err := w.takeovers.Begin(t.Context()); err != nil { // as a killed leader leaves it
				t.Fatal(err)
			}
			if v := dog.Check(t.Context()); v.Abandoned || dynamic(t, e)[shedding] != "false" {
				t.Fatalf("at once: %+v", v)
			}
			if c.then != nil {
				c.then(t, w, dog)
			}
			if err := e.Sleep(t.Context(), dog.After); err != nil {
				t.Fatal(err)
			}
			v := dog.Check(t.Context())
			if got := dynamic(t, e)[shedding]; got != c.want || v.Restored != (c.want == "tRUE") ||
				(v.Held == nil) != (c.held == "") || !strings.Contains(fmt.Sprint(v.Held), c.held) {
				t.Fatalf("shedding is %s, want %s: %+v", got, c.want, v)
			}
			if !v.Restored {
				return
			}
			next := process(t, e, "next", engine.Govern, script{}, true)
			next.service.Planned = func(*engine.Cycle) {
				if v := dog.Check(t.Context()); v.Abandoned || dynamic(t, e)[shedding] != "false" {
					t.Errorf("under the next leader: %+v, %v", v, dynamic(t, e))
				}
			}
			_, err := next.run(t, 2)
			if !errors.Is(err, context.Canceled) || !maps.Equal(dynamic(t, e), map[string]string{shedding: "true"}) {
				t.Errorf("after the next leader: %v, %v", err, dynamic(t, e))
			}
		})
	}
}
