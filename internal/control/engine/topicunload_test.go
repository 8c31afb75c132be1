package engine_test

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
)

func TestReleaseWithoutTopicUnloadsRefusesAStoredOne(t *testing.T) {
	r := newRig(t, script{})
	look, _ := r.shop.Look(t.Context(), r.now)
	d := plan.Decision{Action: plan.Unload, Bundle: names[0], Topic: "t", Source: r.shop.owner[names[0]]}
	if v := new(engine.State).CheckManual(look.Snapshot, []plan.Decision{d}); len(v.Run) != 1 {
		t.Fatalf("the unload itself is refused: %+v", v)
	}
	ds, tasks := []plan.Decision{d}, []engine.Task{{Decision: d}}
	for name, record := range map[string]engine.Record{
		"plan":     {Kind: engine.KindPlan, Mode: engine.Govern, Plan: &plan.Plan{}, Verdict: &guard.Verdict{Run: ds}},
		"approval": {Kind: engine.KindReview, Review: &engine.Review{State: engine.Approved, Decisions: ds}},
		"intent":   {Kind: engine.KindIntent, Decision: &d},
		"queued":   {Kind: engine.KindPlan, Plan: &plan.Plan{}, State: &engine.State{Queue: tasks}},
		"begun":    {Kind: engine.KindPlan, Plan: &plan.Plan{}, State: &engine.State{Begun: tasks}},
	} {
		record.Version, record.Epoch, record.Seq = engine.RecordVersion, 1, 1
		payload, err := engine.EncodeRecord(record)
		if err != nil {
			t.Fatal(err)
		}
		decoded, err := engine.DecodeRecord(payload)
		got, _ := json.Marshal(decoded)
		if want, _ := json.Marshal(record); err != nil || !bytes.Equal(got, want) || bytes.Contains(want, []byte("@")) {
			t.Errorf("%s: decoded as %s, %v; want %s", name, got, err, want)
		}
		earlier := engine.NewReplay(guard.Limits{})
		earlier.Apply(record.Key(), bytes.ReplaceAll(payload, []byte(`"topic":`), []byte(`"unknown":`)))
		inherited := append(earlier.State.Queue, earlier.State.Begun...)
		if len(inherited) != 1 {
			t.Fatalf("%s: it inherits %+v", name, inherited)
		}
		if v := earlier.State.CheckManual(look.Snapshot, []plan.Decision{inherited[0].Decision}); len(v.Run) > 0 {
			t.Errorf("%s: it would run %+v", name, v.Run)
		}
	}
}
