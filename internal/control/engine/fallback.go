package engine

import (
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
)

// fallbackAfter is how long the cluster may go without balancing before its own shedding setting is restored.
const fallbackAfter = 10 * time.Minute

var (
	// FallingBack is added to Cycle.Blind while Pulsar is to balance the cluster.
	FallingBack = plan.Code{ID: "BLIND_FALLBACK",
		Template: "no usable load data since {since}: Ballast falls back to the cluster's own shedding setting"}
	// Resuming is the outcome of a cycle between a fallback and the next take-over.
	Resuming = plan.Code{ID: "FALLBACK_ENDING",
		Template: "load data is usable again: balancing resumes when built-in shedding is disabled"}
)

// trackBlindness updates how long the cluster could not be balanced, and decides on the fallback. The time carries over
// to the next leader, because a leader that cannot observe the cluster steps down.
func (e *Engine) trackBlindness(cy *Cycle, blind bool) {
	s, now := &e.state, e.now.UnixMilli()
	unattended := !s.Fallback && now-s.Planned > (fallbackAfter+e.o.Interval).Milliseconds()
	switch {
	case !blind && (len(cy.Frozen) == 0 || unattended):
		s.BlindSince = 0
	case blind && (s.BlindSince == 0 || unattended):
		s.BlindSince = now
	}
	s.Fallback = e.o.TakeOver && s.Pause == nil && s.BlindSince > 0 && now-s.BlindSince >= fallbackAfter.Milliseconds()
	if s.Fallback {
		cy.Blind = append(slices.Clip(cy.Blind), FallingBack.Because(plan.S("since", clockTime(s.BlindSince))))
	}
}
