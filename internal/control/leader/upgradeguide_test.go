package leader_test

import (
	"context"
	"errors"
	"maps"
	"testing"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/sim/simtest"
)

// Pulsar's guide to rolling upgrades disables shedding, and later keeps, enables or deletes that setting. Each way
// leaves one balancer: the leader, or Pulsar's shedder after every instance has exited with an error.
func TestPulsarsUpgradeGuideLeavesOneBalancer(t *testing.T) {
	const cycles = 8
	for last, want := range map[string]map[string]string{"keep": nil, "enable": {shedding: "true"}, "delete": {}} {
		e := simtest.Small(t, nil)
		w := process(t, e, "leader", engine.Govern, script{}, true)
		w.service.Planned = func(cy *engine.Cycle) {
			var err error
			switch {
			case cy.N == 1:
				err = e.SetDynamicConfig(t.Context(), shedding, "false")
			case cy.N == 3 && last == "enable":
				err = e.SetDynamicConfig(t.Context(), shedding, "true")
			case cy.N == 3 && last == "delete":
				err = e.DeleteDynamicConfig(t.Context(), shedding)
			}
			if err != nil {
				t.Error(err)
			}
		}
		seen, err := w.run(t, cycles)
		if last == "keep" {
			if !errors.Is(err, context.Canceled) || len(seen) != cycles || len(dynamic(t, e)) > 0 {
				t.Errorf("keep: error %v after %d cycles, configuration %v", err, len(seen), dynamic(t, e))
			}
			continue
		}
		_, next := process(t, e, "standby", engine.Govern, script{}, true).run(t, 1)
		if !errors.Is(err, engine.ErrBuiltInShedding) || !errors.Is(next, engine.ErrBuiltInShedding) || len(seen) < 3 ||
			!maps.Equal(dynamic(t, e), want) {
			t.Errorf("%s: errors %v and %v after %d cycles, configuration %v", last, err, next, len(seen), dynamic(t, e))
		}
	}
}
