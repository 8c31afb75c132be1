package mover_test

import (
	"context"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/mover"
	"github.com/ballast-lb/ballast/internal/model/advise"
)

// claimed is a wayward Modular cluster that records which brokers were asked to take the bundle.
type claimed struct {
	*wayward
	takers map[string]bool
}

func (w claimed) Lookup(_ context.Context, _, taker string) (string, error) {
	w.takers[taker] = true
	return "", nil
}

func (claimed) Leader(context.Context) (string, error)                        { return b, nil }
func (claimed) UseHint(context.Context, string, string) (bool, string, error) { return true, "", nil }

func TestTransactionalBundleIsUnloadedOnceWithoutAHint(t *testing.T) {
	for owner, want := range map[string]engine.Result{c: engine.Done, b: engine.Elsewhere, a: engine.Failed} {
		w, clock := claimed{&wayward{owner: a, script: []string{owner, c}}, map[string]bool{}}, &testClock{}
		m := mover.New(mover.Options{Cluster: w, Owners: w, Hints: w, Clock: clock, Reported: true, Attempts: 3,
			Request: time.Minute, Verify: 10 * time.Second, Poll: time.Second})
		d := transfer(ns+"/0x00000000_0x40000000", a, c)
		d.PulsarReason, d.Why, d.MsgRate = plan.Admin, drain.Leaves.Because(), 100
		d.Warnings = []plan.Reason{advise.CommitsCanBeLost.Because()}
		out := m.Run(t.Context(), d.Waiving(plan.AtShutdown))
		if len(w.asked) > 0 || len(out.Costs) != 1 || out.Costs[0].Kind != balance.CostAtShutdown {
			t.Errorf("left to the shutdown: %+v after %d unloads", out, len(w.asked))
		}
		out = m.Run(t.Context(), d)
		if out.Result != want || out.Owner != owner || len(w.asked) != 1 || w.asked[0] != "" || !w.takers[c] {
			t.Errorf("landing on %s: %+v, hints %q, takers %v", owner, out, w.asked, w.takers)
		}
		if owner == c {
			continue
		}
		d.Source = owner
		if out = m.Run(t.Context(), d); out.Result != engine.Skipped || len(w.asked) != 1 {
			t.Errorf("at once from %s: %+v", owner, out)
		}
		if err := clock.Sleep(t.Context(), 30*time.Second); err != nil || m.Run(t.Context(), d).Result != engine.Done {
			t.Errorf("it did not move from %s after its rest: %v", owner, err)
		}
	}
}

// selfish is a cluster whose leader is the source, and chooses itself for a bundle that has no hint.
type selfish struct{ *hinting }

func (selfish) Leader(context.Context) (string, error) { return a, nil }

func (s selfish) UseHint(context.Context, string, string) (bool, string, error) {
	if s.owner == "" && s.hint == "" {
		s.owner = a
	}
	return s.owner == "", "http://" + s.owner, nil
}

func TestLeaderIsNotAskedForABundleThatHasNoHint(t *testing.T) {
	w := selfish{&hinting{wayward: &wayward{owner: a}}}
	m := mover.New(mover.Options{Cluster: w, Owners: w, Hints: w, Clock: &testClock{}, Reported: true,
		GuardsCommits: func() bool { return true }, Request: time.Minute, Verify: time.Minute, Poll: time.Second})
	if out := m.Run(t.Context(), transfer(lower, a, c)); out.Result != engine.Done || out.Owner != c || w.hint != "" {
		t.Errorf("%+v with the hint %q, want it on %s without one", out, w.hint, c)
	}
}
