package engine_test

import (
	"testing"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

func TestDrainIsNotEmptyBeforeItsLastOutcome(t *testing.T) {
	r := newRig(t, script{})
	r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: a})
	r.land()
	r.land()
	last := r.begun[0].Decision
	r.shop.owner[last.Bundle] = last.Destination // it has changed owner, and is not served yet
	r.now = r.now.Add(2 * r.options.Interval)
	if r.observe(); r.cycle.At != r.now.UnixMilli() || r.cycle.Drains[0].Wait != 1 {
		t.Errorf("with a move in flight: %+v", r.cycle.Drains)
	}
	r.land()
	if r.observe(); !r.cycle.Drains[0].Empty() {
		t.Errorf("after its outcome: %+v", r.cycle.Drains)
	}
}

func TestDrainMovesSystemBundlesAfterClients(t *testing.T) {
	const system = "pulsar/system/0x00000000_0xffffffff"
	r := newRig(t, script{})
	r.shop.owner[system], r.shop.load[system] = a, 0
	r.change = func(l *cluster.Look) {
		for i := range l.Snapshot.Brokers {
			l.Snapshot.Brokers[i].LoadManager = "ModularLoadManagerImpl"
		}
	}
	r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: a})
	for range names {
		r.now = r.now.Add(2 * r.options.Interval)
		if r.observe(); len(r.begun) != 1 || r.begun[0].Decision.Bundle == system || r.cycle.Drains[0].Empty() {
			t.Fatalf("in flight: %+v, progress: %+v", r.begun, r.cycle.Drains)
		}
		r.land()
	}
	if r.run(r.options.Interval); r.shop.owner[system] == a {
		t.Error("the system bundle never left")
	}
}
