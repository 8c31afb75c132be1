package hindsight

import (
	"cmp"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

// projection applies the load model to the history: each broker's mean load as a multiple of its fair share, per
// resource, had it always owned its current bundles. Planned moves update it.
type projection struct {
	*history
	scale *loadmodel.Scale
	pools *pools

	use       []int     // the resources that can be a bottleneck
	weights   []float64 // of the minutes in an average
	overhead  float64   // see commonOverhead
	maxTopics float64   // per broker
	outlooks  []outlook
	counts    [2]counted // topics, connections

	// By pool.
	sharing [][]int             // the brokers that divide its traffic
	total   []loadmodel.Traffic // their recent mean
	fair    []float64           // the load of each if it were divided perfectly
	ideal   []float64           // fair, if no broker were closed
	usual   []float64           // fair, at the baselines
	factors [][]float64         // per minute: scales that minute's traffic to total

	// By broker.
	size    [][]float64 // per resource in use: converts usage to shares
	load    []float64   // per resource in use
	excess  []float64   // mean load above the fair share
	level   []float64   // mean load
	noise   []float64   // standard error of level
	risk    []float64
	ceiling []float64 // see unthrottle; nil = no broker is saturated
	active  []bool    // it has enough traffic to be worth a move
	closed  []bool    // it must not receive bundles

	restricted []bool // by broker: it has no fair share, so only its risk counts; see loadmodel.Scale.Restricted
	delayed    []bool // by broker: its relief is due

	lastResorts []int // the brokers that are closed only because they flap

	burdened    []bool // by broker; see trackUnexplained
	unexplained map[string]int64

	raw []float64 // scratch, by minute
}

// newProjection needs at least one broker and one minute of history. See State.resting for resting.
func newProjection(snap *balance.Snapshot, b *history, k *pools, resting map[string]bool,
	unexplained map[string]int64) *projection {
	n := len(b.brokers)
	a := &projection{history: b, scale: loadmodel.NewScale(snap), pools: k, weights: b.filter.average,
		raw: make([]float64, len(b.minutes)), excess: make([]float64, n), level: make([]float64, n),
		noise: make([]float64, n), risk: make([]float64, n), active: make([]bool, n), size: make([][]float64, n)}
	a.overhead = a.commonOverhead()
	for i := range n {
		a.restricted = append(a.restricted, a.scale.Restricted(i))
		a.delayed = append(a.delayed, a.scale.Relief(i) == loadstate.ReliefDue)
	}
	a.trackUnexplained(unexplained, snap)
	a.counts = [...]counted{a.newCounted(forTopics, b.topics, b.topicSums, minTopicGap),
		a.newCounted(forConnections, b.clients, b.clientSums, minConnectionGap)}
	a.closeBrokers(snap, resting)
	recent := make([]loadmodel.Traffic, n)
	for t := range b.minutes {
		for i := range recent {
			traffic := b.minutes[t].broker(i)
			recent[i], a.active[i] = recent[i].Plus(traffic.Times(a.weights[t])), a.active[i] || !traffic.Idle()
		}
	}
	for _, members := range k.members {
		a.addPool(members, recent)
	}
	a.chooseResources(recent)
	a.project()
	return a
}

// closeBrokers marks the brokers that rest, are burdened or suspect, present an obstacle to placement, or have no room
// for an average bundle under the topic limit.
func (a *projection) closeBrokers(snap *balance.Snapshot, resting map[string]bool) {
	a.closed, a.maxTopics = make([]bool, len(a.brokers)), placement.TopicLimit(snap, a.topicSums)
	conditions := placement.Assess(snap, a.scale)
	average := 0.0
	for _, topics := range a.topicSums {
		average += topics / float64(max(1, len(a.names)))
	}
	for i, id := range a.brokers {
		o := conditions.Of(i)
		flaps, rests := resting[id]
		unfit := a.burdened[i] || a.restricted[i] || a.scale.LacksRoom(i) ||
			a.topicSums[i]+average > a.maxTopics || a.suspect(i) && !a.scale.SampledForRelief(i)
		a.closed[i] = rests || unfit || o != placement.None && o != placement.Silent // pools leave out stale brokers
		if !unfit && (flaps || !rests) && (flaps && o == placement.None || conditions.OnlyFlaps(i)) {
			a.lastResorts = append(a.lastResorts, i)
		}
	}
}

// addPool finds the fair load of the next pool. The spare capacity of a closed broker does not count.
func (a *projection) addPool(members []int, recent []loadmodel.Traffic) {
	divide := func(brokers []int) (total loadmodel.Traffic, fair float64) {
		for _, i := range brokers {
			total = total.Plus(recent[i])
		}
		return total, a.scale.Level(brokers, total)
	}
	total, fair := divide(members)
	a.ideal = append(a.ideal, fair)
	sharing := slices.DeleteFunc(slices.Clone(members), func(i int) bool {
		return a.closed[i] && a.scale.LoadAt(i, recent[i])*tie < fair
	})
	if len(sharing) < len(members) {
		total, fair = divide(sharing)
	}
	a.sharing, a.total, a.fair = append(a.sharing, sharing), append(a.total, total), append(a.fair, fair)
	factors := make([]float64, len(a.minutes))
	for t := range factors {
		factors[t], _ = a.factor(len(a.factors), &a.minutes[t])
	}
	growth, _ := a.factor(len(a.factors), &a.baseline)
	a.usual = append(a.usual, fair/cmp.Or(growth, 1))
	a.factors = append(a.factors, factors)
}

// factor scales a pool's traffic in a minute to its recent mean, so that a change common to all brokers is no skew.
func (a *projection) factor(pool int, m *minute) (factor float64, idle bool) {
	var sum loadmodel.Traffic
	for _, i := range a.sharing[pool] {
		sum = sum.Plus(m.broker(i))
	}
	size := func(t loadmodel.Traffic) (x float64) {
		for r, cost := range a.scale.Cost(t) {
			x = max(x, cost*a.perUnit(a.pools.members[pool][0], r))
		}
		return x
	}
	if size(sum) == 0 {
		return 0, true
	}
	return size(a.total[pool]) / size(sum), sum.Idle()
}

// perUnit is the load that one unit of a resource puts on a broker.
func (a *projection) perUnit(broker, resource int) float64 {
	return a.scale.Weight[resource] / a.scale.Capacity[broker][resource]
}

// shares returns each broker's load in a minute over its fair share, before planned moves; NaN in an idle pool.
func (a *projection) shares(m *minute) []float64 {
	out := make([]float64, len(a.brokers))
	for pool, members := range a.pools.members {
		factor, idle := a.factor(pool, m)
		for _, i := range members {
			if out[i] = math.NaN(); !idle && a.fair[pool] > 0 {
				out[i] = exact(a.scale.LoadAt(i, m.broker(i).Times(factor)) / a.fair[pool])
			}
			if a.restricted[i] {
				out[i] = min(out[i], 1)
			}
		}
	}
	return out
}

// chooseResources saves time by leaving out the resources that are far from being any broker's bottleneck.
func (a *projection) chooseResources(recent []loadmodel.Traffic) {
	const negligible = 0.3
	var used [loadmodel.Resources]bool
	for i, pool := range a.pools.group {
		for _, t := range [...]loadmodel.Traffic{recent[i], a.total[pool]} {
			load := a.scale.LoadAt(i, t)
			for r, cost := range a.scale.Cost(t) {
				used[r] = used[r] || cost*a.perUnit(i, r) > negligible*load
			}
		}
		used[loadmodel.CPU] = used[loadmodel.CPU] || a.scale.Background[i] > 0
	}
	for r := range used {
		if used[r] {
			a.use = append(a.use, r)
		}
	}
}

// project fills in the load of every broker.
func (a *projection) project() {
	width := a.width()
	a.load = make([]float64, len(a.brokers)*width)
	nothing, sizes := make([]float64, width), make([]float64, len(a.brokers)*len(a.use))
	for i, pool := range a.pools.group {
		a.size[i], sizes = sizes[:len(a.use)], sizes[len(a.use):]
		background := loadmodel.Vector{loadmodel.CPU: a.scale.Background[i]}
		a.noise[i] = a.scale.Noise(i) / cmp.Or(a.fair[pool], 1)
		for u, r := range a.use {
			if a.fair[pool] > 0 {
				a.size[i][u] = a.perUnit(i, r) / a.fair[pool]
			}
			for t, factor := range a.factors[pool] {
				a.raw[t] = (a.scale.Cost(a.minutes[t].broker(i))[r]*factor + background[r]) * a.size[i][u]
			}
			a.load[i*width+u] = a.filter.mean(a.raw)
			a.noise[i] = max(a.noise[i], a.filter.noise(a.raw))
		}
		a.enter(i, nothing, 1)
	}
}

// width is the length of a series: one value per resource in use.
func (a *projection) width() int { return len(a.use) }

// bundle writes the series of a bundle's mean resource usage.
func (a *projection) bundle(i int32, pool int, to []float64) {
	for u, r := range a.use {
		for t, factor := range a.factors[pool] {
			a.raw[t] = a.scale.Cost(a.traffic(a.minutes[t].cost, i))[r] * factor
		}
		to[u] = a.filter.mean(a.raw)
	}
}

// above is what a broker would have above its part with sign times a bundle's load.
func (a *projection) above(broker int, series []float64, sign float64) float64 {
	above, _ := a.with(broker, series, sign)
	return above
}

// with is what a broker would have above its part with sign times a bundle's load, and its average load.
func (a *projection) with(broker int, series []float64, sign float64) (above, level float64) {
	load := a.load[broker*a.width() : (broker+1)*a.width()]
	for u, size := range a.size[broker] {
		level = max(level, load[u]+sign*size*series[u])
	}
	if a.restricted[broker] {
		level = min(level, 1)
	}
	return max(0, level-1), level
}

// average is the average load that a series makes on a broker.
func (a *projection) average(broker int, series []float64) float64 {
	most := 0.0
	for u, size := range a.size[broker] {
		most = max(most, size*series[u])
	}
	return most
}

// enter adds sign times a bundle's load to a broker.
func (a *projection) enter(broker int, series []float64, sign float64) {
	above, level := a.with(broker, series, sign)
	a.excess[broker], a.level[broker] = exact(above), exact(level)
	load := a.load[broker*a.width() : (broker+1)*a.width()]
	for at, x := range series {
		load[at] += sign * a.size[broker][at] * x
	}
}

// exact rounds off what sums have of their order, so that equal loads are equal.
func exact(x float64) float64 { return math.Round(x*1e9) / 1e9 }
