package connect_test

import (
	"testing"
	"testing/synctest"

	"github.com/ballast-lb/ballast/internal/ops/inspect"
)

func TestASketchReadsNamespacesOnlyIfItPlansMoves(t *testing.T) {
	for name, tc := range map[string]struct {
		namespaces int
		traffic    float64
		reads      int
	}{
		"balanced":   {namespaces: 300, traffic: 1},
		"overloaded": {namespaces: 300, traffic: 7, reads: 300},
		"small":      {namespaces: 30, traffic: 7, reads: 30},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMock(3, tc.namespaces, tc.namespaces)
				m.namespaces[0].group = "apart"
				m.multiplyTraffic(0, tc.traffic)
				p, err := m.connect(t.Context())
				must(t, err)
				defer p.disconnect()
				cy, err := inspect.Present(t.Context(), p.conn, inspect.PlanOptions{Sketch: true})
				must(t, err)
				got := p.take()
				if got["load-report"] != 3 {
					t.Errorf("got %v, want one load report of each broker", got)
				}
				if got["antiAffinity"] != tc.reads || got["bundles"] != tc.reads {
					t.Errorf("got %v, want %d reads of groups and of bundles", got, tc.reads)
				}
				moves, grouped := len(cy.Plan.Decisions) > 0, cy.Snapshot.Policies.Group(m.namespaces[0].name) == "apart"
				if moves != (tc.traffic > 1) || moves && !grouped || len(cy.Snapshot.Bundles) != tc.namespaces {
					t.Errorf("moves: %v, with the group: %v, %d bundles", moves, grouped, len(cy.Snapshot.Bundles))
				}
			})
		})
	}
}

func TestTrafficOfManyNamespacesNeedsNoGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMock(3, 300, 300)
		m.multiplyTraffic(0, 7)
		p, err := m.connect(t.Context())
		must(t, err)
		defer p.disconnect()
		cy, err := inspect.Present(t.Context(), p.conn, inspect.PlanOptions{TrafficOnly: true})
		must(t, err)
		if got := p.take(); got["antiAffinity"]+got["bundles"] > 0 || len(cy.Snapshot.Bundles) != 300 {
			t.Errorf("got %d bundles with %v, want 300 without a read of a namespace", len(cy.Snapshot.Bundles), got)
		}
	})
}
