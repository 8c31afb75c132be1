package mover_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
)

func (w *busy) UnloadTopic(_ context.Context, broker, topic string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.unloaded[lower], w.asked = time.Now(), append(w.asked, "unload "+topic+" on "+broker)
	return nil
}

func TestUnloadOfATopicLeavesItsBundle(t *testing.T) {
	d := plan.Decision{Action: plan.Unload, Bundle: lower, Topic: orders, Source: a}
	bubble(t, "clients return", func(t *testing.T, w *busy) {
		w.consumers = away(2 * time.Second)
		out := w.mover().Run(t.Context(), d)
		if out.Result != engine.Done || out.Moved() || out.Millis < 2000 || len(out.Absent) > 0 || w.owners[lower] != a ||
			!slices.Contains(w.asked, "unload "+orders+" on "+a) {
			t.Errorf("%+v after %v", out, w.asked)
		}
	})
	bubble(t, "clients stay away", func(t *testing.T, w *busy) {
		w.consumers = away(time.Hour)
		if out := w.mover().Run(t.Context(), d); out.Result != engine.Done || engine.CountAbsent(out.Absent) != 2 {
			t.Errorf("%+v", out)
		}
	})
	bubble(t, "does not load again", func(t *testing.T, w *busy) {
		w.broken = []string{a}
		if out := w.mover().Run(t.Context(), d); out.Result != engine.Failed {
			t.Errorf("%+v", out)
		}
	})
	bubble(t, "has moved, or was an earlier leader's", func(t *testing.T, w *busy) {
		w.owners[lower] = b
		skipped, followed := w.mover().Run(t.Context(), d), w.mover().Follow(t.Context(), d, time.Now(), time.Now())
		if skipped.Result != engine.Skipped || followed.Result != engine.Failed || len(w.asked) > 0 {
			t.Errorf("%+v and %+v after %v", skipped, followed, w.asked)
		}
	})
}
