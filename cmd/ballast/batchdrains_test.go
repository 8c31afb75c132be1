package main

import (
	"io"
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/rollout"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// An operator drains two of six brokers during a rollout. The next batch must not count on them.
func TestABatchAllowsForDrainsThatBeganDuringTheRollout(t *testing.T) {
	t.Parallel()
	c, environ := embeddedCluster(t, idleDemo(), simulate.EmbeddedOptions{SelfDriven: true})
	a := &app{stdout: io.Discard, stderr: io.Discard, environ: environ}
	newRoot(a)
	s, err := a.connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	left := []string{simulate.DemoBroker(0), simulate.DemoBroker(1), simulate.DemoBroker(2)}
	newPlan := func() *rollout.Plan {
		p, err := rollout.NewPlan(t.Context(), s.Cluster, rollout.Options{Brokers: left, Command: "true {host}"})
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	running, now := newPlan(), time.Now().UnixMilli()
	r := engine.Record{Version: engine.RecordVersion, At: now, Instance: "i", Epoch: 1, Seq: 1, Kind: engine.KindLeader,
		Leader: &engine.Leadership{}, State: &engine.State{Drains: map[string]engine.DrainOrder{
			simulate.DemoBroker(4): {Since: now}, simulate.DemoBroker(5): {Since: now}}}}
	publishRecord(t, c, r)
	want, err := newPlan().Grow(t.Context(), s.Cluster, left)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := running.Grow(t.Context(), s.Cluster, left); err != nil || !slices.Equal(got, want) {
		t.Errorf("the batch is %v (%v); a rollout that began now would take %v", got, err, want)
	}
}
