package status

import (
	"testing"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/sizing"
)

// lasting returns the recommendation once the load of a cycle has lasted for three minutes.
func lasting(s *Sizer, cy *engine.Cycle, goal sizing.Goal) (r *Recommended) {
	for range 4 {
		r = s.Next(LoadOf(cy), goal)
		cy.Snapshot.Now += 60_000
	}
	return r
}

func TestWithoutACPULimitOnlyMoreBrokersAreRecommended(t *testing.T) {
	for load, wantsMore := range map[float64]bool{10: false, 65: true} {
		h := host{in: load, nic: 100}
		cy := &engine.Cycle{Mode: engine.Govern, Snapshot: snapshotOf(h, h, h)}
		known := lasting(new(Sizer), cy, sizing.Goal{Target: 0.7})
		unknown := lasting(new(Sizer), cy, sizing.Goal{Target: 0.7, CPUUnknown: true})
		if known == nil || (known.Brokers > 3) != wantsMore || (unknown != nil) != wantsMore {
			t.Errorf("at %v%%: %+v with a limit, and %+v without", load, known, unknown)
		}
	}
}
