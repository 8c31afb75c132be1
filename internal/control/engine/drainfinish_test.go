package engine_test

import (
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance"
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

// Pulsar's leader knows of no drain and no health check, and it prefers an empty broker.
func TestPulsarChoosesNoOwnerBesideAnUnfitBroker(t *testing.T) {
	for _, other := range []string{"fit", "drained", "excluded", "unhealthy"} {
		r := newRig(t, script{})
		r.options.Protection.Detected = true
		r.failover()
		args := engine.DrainArgs{Broker: a}
		switch other {
		case "drained":
			r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: c})
			r.run(time.Minute)
		case "excluded":
			args.Also = []string{c}
		case "unhealthy":
			r.failing(checkWorks, c)
		}
		if r.ask(true, engine.CommandDrain, args); engine.PulsarMayChoose(r.begun[0].Decision) != (other == "fit") {
			t.Errorf("beside a broker that is %s: %+v", other, r.begun[0].Decision.Why)
		}
	}
}

func TestDrainIsNotEmptyWhilePulsarCanChooseItsBroker(t *testing.T) {
	const spare = "spare:8080"
	r := newRig(t, script{})
	r.options.Protection.Detected = true
	r.failover()
	r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: a})
	r.land()
	r.land()
	r.change = func(l *cluster.Look) {
		s := l.Snapshot
		l.Snapshot = (&balance.Snapshot{Now: s.Now, Settings: s.Settings, Bundles: s.Bundles,
			Brokers: append(s.Brokers, balance.Broker{ID: spare})}).Index()
	}
	r.ask(true, engine.CommandDrain, engine.DrainArgs{Broker: spare})
	r.now = r.now.Add(2 * r.options.Interval)
	if r.observe(); r.cycle.Drains[1].Empty() {
		t.Errorf("with a move of the other drain in flight: %+v", r.cycle.Drains)
	}
	r.land()
	if r.run(r.options.Interval); !r.cycle.Drains[1].Empty() {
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
