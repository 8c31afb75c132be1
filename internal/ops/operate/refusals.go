package operate

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/control/engine"
)

// A drain is given up once a bundle has been refused that often and for that long, while no other move was attempted.
// That outlasts a wait for transaction coordinators.
const refusalLimit, refusalPatience = 3, 2 * time.Minute

// refusals are the bundles that the admission has refused since a drain last attempted a move. The leader counts no
// refusal as a failure, and plans the bundle again unless it remembers a harm.
type refusals map[string]refusal

type refusal struct {
	last  engine.Outcome
	count int
	since int64 // Unix ms, by the leader's clock
}

// note takes in an outcome of the drain at a time in Unix ms, and reports whether the drain should be given up.
func (r refusals) note(x engine.Outcome, at int64) bool {
	left := slices.ContainsFunc(x.Costs, func(c balance.MoveCost) bool { return c.Kind == balance.CostAtShutdown })
	if x.Result != engine.Skipped || left {
		clear(r)
		return false
	}
	f, again := r[x.Decision.Bundle]
	if !again {
		f.since = at
	}
	f.last, f.count = x, f.count+1
	r[x.Decision.Bundle] = f
	return f.count >= refusalLimit && at-f.since >= refusalPatience.Milliseconds()
}

// refused returns the error that names the refused bundles, with their harms or else the reason of the last outcome.
func (d *drainLog) refused(last engine.Outcome) error {
	bundles := slices.Sorted(maps.Keys(d.refusals))
	for _, bundle := range bundles {
		x := d.refusals[bundle].last
		d.out.Harms = append(d.out.Harms, harmsOf(x.Decision, x.Costs)...)
	}
	state := fmt.Sprintf("%s is not empty: %s cannot leave", d.broker, someOf(bundles))
	if err := Stop(state, d.out.Harms); err != nil {
		return err
	}
	return fmt.Errorf("%s: %s", state, last.Why)
}
