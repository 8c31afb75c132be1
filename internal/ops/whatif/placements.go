package whatif

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/pulsar/reassign"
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

	reassigned bool // by Ballast
}

// failures projects losses in one snapshot.
type failures struct {
	world
	snap, reported *balance.Snapshot
}

func (w world) failuresIn(snap *balance.Snapshot) failures {
	return failures{w, snap, w.report(clone(snap))}
}

// fail is the only account of a loss. If Ballast reassigns, and can for these brokers, it places what it can, as a
// leader does. The rest is Pulsar's, and the result is the median of several placements. They go by the brokers'
// present load: their reports can lag it by minutes, and would send every bundle to a broker that has just been filled.
// losses is how many such calls share placementWork.
func (f failures) fail(lost []string, reassigns bool, losses int) (out placed) {
	w, snap := f.world, f.snap
	var made drain.Plan
	out.reassigned = reassigns && !slices.Contains(lost, snap.Leader) && len(lost) <= reassign.MostDead(len(snap.Brokers))
	if out.reassigned {
		made = drain.Orphans(drain.Input{Snapshot: snap, Policies: engine.PolicyView(snap), Others: w.drained}, lost)
	}
	if snap = f.reported; len(made.Decisions) > 0 {
		snap = w.report(w.transfer(f.snap, made.Decisions))
	}
	place := func(seed uint64) (random bool) {
		source := rand.NewPCG(seed, 0)
		w.m, w.rnd = w.placer, rand.New(source)
		out.Snapshot, out.moved, out.nowhere = w.lose(snap, lost)
		out.moved += len(made.Decisions)
		return *source != *rand.NewPCG(seed, 0)
	}
	trials := min(placementTrials, 1+placementWork/(1+losses*len(snap.Brokers)*len(snap.Bundles)))
	seeds, highest := slices.Clone(w.seeds[:trials]), map[uint64]float64{}
	for _, seed := range seeds {
		if !place(seed) || trials == 1 {
			return out
		}
		top, _ := busiest(w.brokers(out.Snapshot))
		highest[seed] = top.Usage
	}
	slices.SortStableFunc(seeds, func(a, b uint64) int { return cmp.Compare(highest[a], highest[b]) })
	if low, high := highest[seeds[0]], highest[seeds[trials-1]]; high-low >= 0.01 {
		out.spread = &Placements{low, high, trials}
	}
	place(seeds[trials/2])
	return out
}
