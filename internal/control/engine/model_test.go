package engine_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

func TestRevisedLoadModelIsStoredPromptlyButNotEveryCycle(t *testing.T) {
	r, revision, revising := newRig(t, script{}), int64(0), false
	r.change = func(look *cluster.Look) {
		if revising {
			revision++
		}
		look.Snapshot.History = &loadstate.History{At: r.now.UnixMilli(), Revision: revision,
			Bundles: map[string]loadstate.BundleHistory{names[0]: {CPU: float64(revision)}}}
	}
	checkpoints := func(d time.Duration) (n int) {
		r.log = nil
		r.run(d)
		for _, x := range r.log {
			if x.State != nil {
				n++
			}
		}
		return n
	}
	r.run(10 * time.Second)
	if n := checkpoints(5 * time.Minute); n != 0 {
		t.Errorf("%d checkpoints without a revision", n)
	}
	revision = 40
	if n := checkpoints(5 * time.Second); n != 1 || r.replay.State.Model.Bundles[names[0]].CPU != 40 {
		t.Errorf("%d checkpoints after a revision, with %+v", n, r.replay.State.Model)
	}
	if revising = true; checkpoints(time.Minute) != 4 {
		t.Errorf("%d records for a revision in every cycle, want 4", len(r.log))
	}
	s, now := r.replay.State, r.now.UnixMilli()
	if later := now + 10*time.Minute.Milliseconds(); s.Orders(now).Model == nil || s.Orders(later).Model != nil ||
		s.InheritedModel(later) == nil || s.InheritedModel(now+2*time.Hour.Milliseconds()) != nil {
		t.Error("commands must use a running leader's model, and the next leader that of the last hour")
	}
}

func TestStoredLoadModelIsBounded(t *testing.T) {
	h := &loadstate.History{Bundles: map[string]loadstate.BundleHistory{}}
	for i := range 30_000 {
		h.Bundles[fmt.Sprintf("t/n%d/0x00000000_0xffffffff", i)] = loadstate.BundleHistory{CPU: float64(i)}
	}
	r := newRig(t, script{})
	r.change = func(look *cluster.Look) { look.Snapshot.History = h }
	r.observe()
	stored := r.replay.State.Model
	if size := len(encode(t, stored)); size > 512<<10 || stored.Bundles["t/n29999/0x00000000_0xffffffff"].CPU != 29_999 ||
		len(h.Bundles) != 30_000 {
		t.Errorf("%d of %d bundles in %d bytes; want the costliest", len(stored.Bundles), len(h.Bundles), size)
	}
	h = &loadstate.History{Revision: 1, Variance: math.NaN()} // has no JSON form, and must not cost the leader its log
	if r.run(time.Minute); r.replay.State.Model != nil {
		t.Errorf("stored %+v", r.replay.State.Model)
	}
}
