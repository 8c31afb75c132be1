package engine

import (
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/outcome"
)

func TestARestartIsAdvisedOnlyAfterAVainEvacuation(t *testing.T) {
	const now, bundle = 1_000_000, "t/n/0x00000000_0xffffffff"
	for name, c := range map[string]struct {
		owner               string
		relief              loadstate.Relief
		begun, failed, shed int64 // seconds ago; 0 = never. The broker has been failing for 120s.
		want                int
	}{
		"its release hangs":         {"b", loadstate.ReliefFailing, 70, 0, 0, 1},
		"its release failed":        {"b", loadstate.ReliefFailing, 0, 10, 0, 1},
		"it was never asked":        {"b", loadstate.ReliefFailing, 0, 0, 0, 0},
		"it has just been asked":    {"b", loadstate.ReliefFailing, 20, 0, 0, 0},
		"the failure is older":      {"b", loadstate.ReliefFailing, 0, 200, 0, 0},
		"it releases others":        {"b", loadstate.ReliefFailing, 70, 10, 30, 0},
		"the destination is slow":   {"c", loadstate.ReliefFailing, 70, 0, 0, 0},
		"the broker is not failing": {"b", loadstate.ReliefDue, 70, 10, 0, 0},
	} {
		s := State{Planned: now}
		h := loadstate.DelayHistory{Relief: c.relief, Episode: loadstate.Episode{Began: now - 120_000}}
		if c.begun > 0 {
			s.Begun = []Task{{Decision: plan.Decision{Bundle: bundle, Source: "b"}, At: now - 1000*c.begun}}
		}
		if c.failed > 0 {
			s.Guard.Failed = map[string]int64{bundle: now - 1000*c.failed}
		}
		if c.shed > 0 {
			h.ShedAt = now - 1000*c.shed
		}
		snap := (&balance.Snapshot{Now: now, Brokers: []balance.Broker{{ID: "b"}, {ID: "c"}},
			Bundles: []balance.Bundle{{Name: bundle, Owner: c.owner}},
			History: &loadstate.History{Brokers: map[string]loadstate.BrokerHistory{"b": {Delay: h}}}}).Index()
		for who, state := range map[string]State{"the leader": s, "a command": s.Orders(now)} {
			if got := state.unreleased(snap); len(got) != c.want {
				t.Errorf("%s: %s advises %v", name, who, got)
			}
		}
	}
}

func TestACycleIsNotBalancedWhileABrokerDoesNotAnswer(t *testing.T) {
	for probe, want := range map[float64]string{300: "EVEN", 5000: cluster.BlindBroker.ID} {
		snap := &balance.Snapshot{Brokers: []balance.Broker{{ID: "b", Delay: balance.Delay{Probe: probe}}}}
		p := &planning{Cycle: &Cycle{Snapshot: snap, Plan: plan.Plan{Outcome: plan.Reason{Code: "EVEN"}}}}
		if stateUnanswered(p); p.Plan.Outcome.Code != want {
			t.Errorf("with a probe of %vms, the outcome is %s", probe, p.Plan.Outcome)
		}
	}
}

func TestClientsThatAFailingBrokerHoldsAreItsFault(t *testing.T) {
	const now, bundle = 1_000_000, "t/n/0x00000000_0xffffffff"
	absent := Absent{Topic: "persistent://t/n/x", Subscription: "s", Before: 1}
	h := loadstate.DelayHistory{Relief: loadstate.ReliefFailing, Episode: loadstate.Episode{Began: now - 120_000},
		ShedAt: now - 70_000}
	snap := (&balance.Snapshot{Now: now, Brokers: []balance.Broker{{ID: "b"}},
		History: &loadstate.History{Brokers: map[string]loadstate.BrokerHistory{"b": {Delay: h}}}}).Index()
	for source, want := range map[string]int{"b": 1, "c": 0} {
		snap.History.RelievedFrom = map[string]string{bundle: source}
		s := State{Absent: Absences{{Absent: absent, Bundle: bundle, Since: now - 65_000}}}
		if got := s.unreleased(snap); len(got) != want {
			t.Errorf("after a move off %s, the advice is %v", source, got)
		}
	}
	for code, want := range map[string]bool{outcome.Evacuates.ID: false, outcome.PreventsOverload.ID: true} {
		var s State
		s.blameNamespace(&Outcome{Result: Done, Absent: []Absent{absent},
			Decision: plan.Decision{Bundle: bundle, Why: plan.Reason{Code: code}}}, 1e12)
		if s.strands("t/n", 1e12+180_000) != want {
			t.Errorf("after %s, the faults are %+v", code, s.Namespaces)
		}
	}
}

func TestAnEarlyCatchUpIsCheckedAgainSoon(t *testing.T) {
	for now, want := range map[int64]bool{7000: true, 30_000: false} {
		b := balance.Broker{ID: "b", Delay: balance.Delay{State: balance.DelayCatchingUp, Since: 1000}}
		h := loadstate.BrokerHistory{Delay: loadstate.DelayHistory{Relief: loadstate.ReliefCatchUp}}
		snap := &balance.Snapshot{Now: now, Brokers: []balance.Broker{b},
			History: &loadstate.History{Brokers: map[string]loadstate.BrokerHistory{"b": h}}}
		if confirming(snap) != want {
			t.Errorf("at %dms, confirming is %v", now, !want)
		}
	}
}
