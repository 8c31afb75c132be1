package main

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/whatif"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// Beside a leader, brokers and whatif estimate nothing, count the same bundles, and plan what the leader would.
func TestCommandsAnswerFromTheLeadersView(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, environment := memoryCluster(t, simulate.DemoCluster(1), simulate.EmbeddedOptions{SelfDriven: true})
		var brokers brokersDocument
		var projection whatif.Projection
		read := func(into any, command string) {
			t.Helper()
			stdout, stderr, code := ballast(t, environment, command, "-o", "json")
			if err := json.Unmarshal([]byte(stdout), into); err != nil || code != exitOK {
				t.Fatalf("%s: exit code %d: %v: %s%s", command, code, err, stdout, stderr)
			}
		}
		read(&brokers, "brokers")
		now := time.Now().UnixMilli()
		state := &engine.State{Planned: now, Strategy: "any",
			Drains: map[string]engine.DrainOrder{"restarting:8080": {Since: now}}}
		for _, b := range brokers.Brokers {
			if !b.Estimated {
				t.Fatalf("%s has published its load, so the leader's report would not be needed", b.ID)
			}
			state.Reports = append(state.Reports, engine.Report{Broker: b.ID, Heard: now, Usage: [5]float32{400},
				Limit: [5]float64{800}, Traffic: [4]float32{float32(b.Now.MsgThroughputIn), float32(b.Now.MsgThroughputOut),
					float32(b.Now.MsgRateIn), float32(b.Now.MsgRateOut)}})
		}
		r := engine.Record{Version: engine.RecordVersion, At: now, Instance: "i", Epoch: 1, Seq: 1, Kind: engine.KindLeader,
			Leader: &engine.Leadership{}, State: state}
		publishRecord(t, c, r)
		brokers = brokersDocument{}
		read(&brokers, "brokers")
		read(&projection, "whatif")
		for i, b := range brokers.Brokers {
			projected := projection.Before[i]
			if b.Estimated || *b.Traffic == 0 || int(*b.Owned) != projected.Bundles || *b.Utilization > 0.6 {
				t.Errorf("brokers has %s, and whatif %+v", mustJSON(b), projected)
			}
		}
		if p := projection.Plan; p.Outcome.Code != engine.PlannedWork.ID || len(p.Decisions) > 0 {
			t.Errorf("the leader waits for a restarting broker, but whatif ends with %v", p.Outcome)
		}

		// A dry run would move bundles, but the leader has watched for longer and leaves them.
		state.Drains = nil
		r.Seq, r.Kind, r.Leader = 2, engine.KindPlan, nil
		r.Plan = &plan.Plan{Strategy: "any", Decisions: []plan.Decision{}, Outcome: plan.Reason{Code: "X", Text: "balanced"}}
		publishRecord(t, c, r)
		if read(&projection, "whatif"); projection.Plan.Outcome.Code != "X" || len(projection.Plan.Decisions) > 0 {
			t.Errorf("the leader moves nothing, but whatif ends with %v", projection.Plan.Outcome)
		}
	})
}
