package engine_test

import (
	"testing"
	"time"

	"github.com/ballast-lb/ballast/internal/control/engine"
)

func TestDrainOwners(t *testing.T) {
	r := newRig(t, script{})
	pod := engine.DrainArgs{Broker: b, Owner: "pod-1"}
	r.ask(true, engine.CommandDrain, pod)
	r.failover()
	r.ask(false, engine.CommandUndrain, engine.DrainArgs{Broker: b, Owner: "pod-2"})
	r.ask(true, engine.CommandUndrain, pod)

	operator := engine.DrainArgs{Broker: b}
	for _, order := range [][]engine.DrainArgs{{operator, pod}, {pod, operator}} {
		r.ask(true, engine.CommandDrain, order[0])
		r.ask(true, engine.CommandDrain, order[1])
		r.failover()
		r.ask(false, engine.CommandUndrain, pod)
		r.ask(true, engine.CommandUndrain, operator)
	}
}

// expects requires a broker count on the log, and that the strategy runs.
func (r *rig) expects(brokers int) {
	r.t.Helper()
	r.run(5 * time.Second)
	if got := r.replay.State.ExpectedBrokers(r.now.UnixMilli()); got != brokers || r.cycle.Plan.Strategy != "script" {
		r.t.Fatalf("%d brokers are expected, want %d; outcome %q", got, brokers, r.cycle.Plan.Outcome)
	}
}

func TestDecommission(t *testing.T) {
	r := newRig(t, script{})
	remove := engine.DrainArgs{Broker: c, Decommission: true}
	r.ask(true, engine.CommandDrain, remove)
	r.ask(true, engine.CommandUndrain, engine.DrainArgs{Broker: c})
	r.expects(3)
	r.ask(true, engine.CommandDrain, remove)
	r.ask(true, engine.CommandDrain, remove)
	r.expects(2)
	r.now = r.now.Add(24 * time.Hour)
	r.failover()
	r.unregister(c)
	r.expects(2)
	if drains := r.replay.State.Drains; len(drains) > 0 {
		t.Errorf("drains after the broker left: %v", drains)
	}
	if lost := r.replay.State.Guard.Lost; len(lost) > 0 {
		t.Errorf("the scale-in counts as a crash: %v", lost)
	}
	r.change = nil // scale out again
	r.expects(3)
	r.now = r.now.Add(2 * time.Hour)
	r.expects(0)
}

func TestScaleInAfterAnOrdinaryDrain(t *testing.T) {
	for what, args := range map[string]any{engine.CommandExpect: engine.ExpectArgs{Brokers: 2},
		engine.CommandDrain: engine.DrainArgs{Broker: c, Decommission: true}} {
		for _, undrained := range []bool{false, true} {
			r := newRig(t, script{})
			r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: c})
			if r.unregister(c); undrained {
				r.ask(true, engine.CommandUndrain, engine.DrainArgs{Broker: c})
			}
			if r.run(time.Minute); r.cycle.Plan.Outcome.Code != engine.PlannedWork.ID {
				t.Fatalf("balancing does not wait for a restart: %v", r.cycle.Plan.Outcome)
			}
			r.ask(true, what, args)
			r.expects(2)
		}
	}
}

func TestDecommissionStillExpectsACrashedBroker(t *testing.T) {
	r := newRig(t, script{})
	r.ask(false, engine.CommandExpect, engine.ExpectArgs{})
	r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: c, Decommission: true, Brokers: 4})
	r.expects(3)
}
