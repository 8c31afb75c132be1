package hindsight

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

// counter is what placements on one snapshot share: the projection as it is with what was placed so far.
type counter struct {
	snap       *balance.Snapshot
	projection *projection
	usual      []float64 // the series of a bundle of which nothing is known
	placed     []int     // by broker: how many
	series     []float64
}

// Place implements balance.Placer: the candidate that is the least loaded with the bundle. The state is a *State and
// changed in place.
func (s *Strategy) Place(snap *balance.Snapshot, bundle string, candidates []int, state balance.State, _ balance.Rand,
	trace *plan.Trace) (int, plan.Reason) {
	st, ok := state.(*State)
	if !ok || st == nil {
		st = stateOf(nil)
	}
	if st.counter == nil || st.counter.snap != snap {
		// the history stays that of the last plan, so that the next one sees all that brokers have handed over since
		judged := st.reconciled(snap)
		st.counter = open(judged, st.history.fold(judged, s.Rules.Memory))
		st.counter.snap = snap
		st.counter.recall(st)
	}
	c := st.counter
	rests := func(i int) bool {
		return st.rests(snap.Brokers[i].ID, snap.Now, s.Rules.Quiet) || c.projection != nil && c.projection.closed[i]
	}
	if stay := slices.DeleteFunc(slices.Clone(candidates), rests); len(stay) > 0 {
		candidates = stay
	}
	series := c.of(bundle, candidates)
	best, least, fewest := -1, 0.0, 0
	for _, i := range candidates {
		with := 0.0
		if c.projection != nil {
			with = c.projection.level[i] + c.projection.average(i, series)
		}
		count := c.placed[i] + len(snap.Brokers[i].Bundles)
		if best < 0 || with < least || with == least && count < fewest {
			best, least, fewest = i, with, count
		}
	}
	if best < 0 {
		return -1, plan.Reason{}
	}
	c.enter(best, series)
	if st.placed == nil {
		st.placed = map[string]placed{}
	}
	st.placed[bundle] = placed{snap.Brokers[best].ID, snap.Now}
	return best, trace.Because(leastLoaded, plan.S("broker", snap.Brokers[best].ID),
		plan.N("candidates", len(candidates)), plan.N("load", percent(least)))
}

// placed is where a bundle was placed a moment ago, and when (Unix ms).
type placed struct {
	broker string
	at     int64
}

// recall enters what was placed and does not show yet: a burst of placements is faster than the news of it.
func (c *counter) recall(st *State) {
	for _, bundle := range slices.Sorted(maps.Keys(st.placed)) {
		p := st.placed[bundle]
		i, to := c.snap.BundleIndex(bundle), c.snap.BrokerIndex(p.broker)
		if c.snap.Now-p.at > loadmodel.ReportDelay || to < 0 || i >= 0 && c.snap.Bundles[i].Owner == p.broker {
			delete(st.placed, bundle)
			continue
		}
		c.enter(to, c.of(bundle, []int{to}))
	}
}

// of is the series of a bundle's load; one of which nothing is known counts as usual.
func (c *counter) of(bundle string, candidates []int) []float64 {
	i := c.snap.BundleIndex(bundle)
	if i < 0 || c.projection == nil || len(candidates) == 0 || !c.projection.knows(i) {
		return c.usual
	}
	c.projection.bundle(int32(i), int(c.projection.pools.group[candidates[0]]), c.series)
	return c.series
}

func (c *counter) enter(broker int, series []float64) {
	c.placed[broker]++
	if c.projection != nil {
		c.projection.enter(broker, series, 1)
	}
}

// knows says whether it is known what a bundle costs.
func (b *history) knows(i int) bool {
	return b.measured[i] > 0 || b.topics[i] > 0
}

// open makes the projection that a snapshot's placements are entered in. A bundle of which nothing is known
// counts as one of average load.
func open(snap *balance.Snapshot, b *history) *counter {
	c := &counter{snap: snap, placed: make([]int, len(snap.Brokers))}
	if len(b.minutes) == 0 || len(snap.Brokers) == 0 {
		return c
	}
	a := newProjection(snap, b, newPools(snap, factsOf(snap, b)), nil, nil)
	c.projection, c.series, c.usual = a, make([]float64, a.width()), make([]float64, a.width())
	for _, total := range a.total {
		for i := range c.usual {
			c.usual[i] += a.scale.Cost(total)[a.use[i]] / float64(max(1, len(b.names)))
		}
	}
	return c
}
