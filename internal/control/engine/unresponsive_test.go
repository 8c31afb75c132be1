package engine

import (
	"testing"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

func TestARestartIsAdvisedOnlyAfterAVainEvacuation(t *testing.T) {
	const now, bundle = 1_000_000, "t/n/0x00000000_0xffffffff"
	for name, c := range map[string]struct {
		owner               string
		relief              load.Relief
		begun, failed, shed int64 // seconds ago; 0 = never. The broker has been failing for 120s.
		want                int
	}{
		"its release hangs":         {"b", load.ReliefFailing, 70, 0, 0, 1},
		"its release failed":        {"b", load.ReliefFailing, 0, 10, 0, 1},
		"it was never asked":        {"b", load.ReliefFailing, 0, 0, 0, 0},
		"it has just been asked":    {"b", load.ReliefFailing, 20, 0, 0, 0},
		"the failure is older":      {"b", load.ReliefFailing, 0, 200, 0, 0},
		"it releases others":        {"b", load.ReliefFailing, 70, 10, 30, 0},
		"the destination is slow":   {"c", load.ReliefFailing, 70, 0, 0, 0},
		"the broker is not failing": {"b", load.ReliefDue, 70, 10, 0, 0},
	} {
		s := State{Planned: now}
		h := load.DelayHistory{Relief: c.relief, Episode: load.Episode{Began: now - 120_000}}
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
			History: &load.History{Brokers: map[string]load.BrokerHistory{"b": {Delay: h}}}}).Index()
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
