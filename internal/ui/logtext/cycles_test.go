package logtext

import (
	"testing"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
)

func TestAHeartbeatHasNoMoreBlockedMovesThanItCounts(t *testing.T) {
	items := Fold([]engine.Record{
		{Kind: engine.KindPlan, Cycle: 1, Verdict: &guard.Verdict{Refused: make([]guard.Refusal, 8)}},
		{Kind: engine.KindPlan, Cycle: 2, Unchanged: true, DecisionsMore: 4, RefusedMore: 4},
	})
	if cy := items[1].AsCycle(); len(cy.Verdict.Refused) != 4 || len(cy.Plan.Decisions) != 4 {
		t.Errorf("%d of %d moves are blocked, want 4 of 4", len(cy.Verdict.Refused), len(cy.Plan.Decisions))
	}
}
