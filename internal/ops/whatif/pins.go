package whatif

import (
	"context"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/advise"
)

// pinRounds is how often a scenario is projected again after costs were found in the bundles that it moves.
const pinRounds = 4

// WithPins returns a projection that leaves pinned bundles in place. A leader checks the bundles that it is about to
// move, so search runs the same checks on the projected plan, and reports whether it has added any cost.
// incomplete has its last warnings.
func WithPins(ctx context.Context, snap *balance.Snapshot, protection advise.Protection,
	search func(context.Context, *balance.Snapshot, []plan.Decision) (*balance.Snapshot, bool, []plan.LeftOut),
	project func(*balance.Snapshot) Projection) (p Projection, incomplete []plan.LeftOut) {
	p = project(snap)
	for range pinRounds {
		moves := slices.Clone(p.Plan.Decisions)
		for i := range moves {
			if at := snap.BundleIndex(moves[i].Bundle); at >= 0 {
				moves[i].Source = snap.Bundles[at].Owner // the projection may have given it another
			}
		}
		found, added, warnings := search(ctx, snap, moves)
		incomplete = warnings
		if !added {
			break
		}
		snap = engine.Pinned(found, protection)
		p = project(snap)
	}
	return p, incomplete
}
