package whatif

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
)

const (
	// placementTrials is how often the bundles of lost brokers are placed. One more placement falls outside the range of
	// the trials with a probability of 5%.
	placementTrials = 39
	// placementWork bounds the product of trials, brokers and bundles, so a very large cluster gets fewer trials.
	placementWork = 40_000_000
)

// Placements is the range of the highest utilization after a loss, as fractions, over several trials.
type Placements struct {
	Low    float64 `json:"low"`
	High   float64 `json:"high"`
	Trials int     `json:"trials"`
}

// placed is the cluster after the bundles of lost brokers have found new owners.
type placed struct {
	*balance.Snapshot
	moved   int
	nowhere []plan.LeftOut
	spread  *Placements // nil if the trials agree
}

// loseTypically returns the median of several placements. They go by the brokers' present load: their reports can lag
// it by minutes, and would send every bundle to a broker that has just been filled.
func (w world) loseTypically(snap *balance.Snapshot, lost []string) (out placed) {
	type trial struct {
		seed    uint64
		highest float64
	}
	snap = w.report(clone(snap))
	place := func(seed uint64) (*balance.Snapshot, int, []plan.LeftOut) {
		seeded := w
		seeded.m, seeded.rnd = w.placer, rand.New(rand.NewPCG(seed, 0))
		return seeded.lose(clone(snap), lost)
	}
	trials := make([]trial, min(placementTrials, 1+placementWork/(1+len(snap.Brokers)*len(snap.Bundles))))
	for i := range trials {
		seed := uint64(w.rnd.IntN(math.MaxInt32))
		next, _, _ := place(seed)
		top, _ := busiest(w.brokers(next))
		trials[i] = trial{seed, top.Usage}
	}
	slices.SortStableFunc(trials, func(a, b trial) int { return cmp.Compare(a.highest, b.highest) })
	if low, high := trials[0].highest, trials[len(trials)-1].highest; high-low >= 0.01 {
		out.spread = &Placements{low, high, len(trials)}
	}
	out.Snapshot, out.moved, out.nowhere = place(trials[len(trials)/2].seed)
	return out
}
