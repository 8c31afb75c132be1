package hindsight

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tidwall/btree/v2"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

// planner holds what the stages share: which bundles can go where, and the moves so far.
type planner struct {
	*projection
	affinity *antiAffinity
	moves    []move
	carried  []loadmodel.Traffic // by broker: the latest traffic, with the moves

	costs  map[int]balance.CostLevel // by bundle, where a move costs more than a reconnect
	pinned int32                     // the bundle for which room is being made, or none

	byLoad          []*btree.Table[rankedBroker] // by pool, the least loaded first
	topicsPerBroker []float64                    // by pool: mean of activeTopics
	activeTopics    []float64                    // by broker: topics of bundles with traffic, plus one per bundle
	served          [][]int32                    // by broker: the bundles that can move
	turn            []int32                      // by broker: how often its load has changed
	onWay           []int32                      // by bundle: its move in this plan, counted from 1
	series          []int32                      // by bundle: its place in arena, counted from 1; 0 = not computed
	arena           [][]float64                  // blocks of blockSize series
	computed        int32                        // series in arena

	// The rebalance stage.
	due, gives []bool        // by broker: it triggered the stage; it may shed
	ranked     [][]candidate // by broker: served, in the same order, once that is sorted
	price      float64       // see skewPrice
	tolerance  float64       // skew that triggers the stage
	slack      float64       // skew too small to remove, given the volatility
	leveling   bool          // the fair share is out of reach, so passing skew to a less loaded broker counts as a gain
	queue      queue

	spread    *placement.Spread // nil = ballastSpread is off
	keptApart float64           // skew below which no move concentrates a namespace or topic

	noQuiet []bool // by broker: the count stage found no quiet bundle on it

	scratch    []float64
	keys       []int64
	list       []candidate
	candidates []int32
}

// move is one bundle that goes from one broker to another.
type move struct {
	bundle, from, to int32
	why              motive
	less, more       float64 // the share that the source loses and the destination gains
	utilization      float64 // that threatens the source, for forOverload and forPeak
	group            string  // see plan.Decision

	concentration *placement.Concentration // that it eases, for forSpread
}

type rankedBroker struct {
	level  float64
	broker int32
}

func newPlanner(a *projection, snap *balance.Snapshot) *planner {
	n, bundles := len(a.brokers), len(a.names)
	p := &planner{projection: a, affinity: newAntiAffinity(snap, a.pools.antiAffinity, a.owner),
		served: make([][]int32, n), turn: make([]int32, n), ranked: make([][]candidate, n),
		activeTopics: make([]float64, n), costs: snap.CostLevels(), pinned: none,
		series: make([]int32, bundles), onWay: make([]int32, bundles)}
	for i := range n {
		p.carried = append(p.carried, a.latest().broker(i))
	}
	p.findMovable(snap)
	for _, members := range a.pools.members {
		tree := btree.NewTableOptions(btree.TableOptions[rankedBroker]{Less: func(x, y rankedBroker) bool {
			return x.level < y.level || x.level == y.level && x.broker < y.broker
		}})
		topics := 0.0
		for _, i := range members {
			tree.Set(rankedBroker{a.level[i], int32(i)})
			topics += p.activeTopics[i]
		}
		p.byLoad, p.topicsPerBroker = append(p.byLoad, tree), append(p.topicsPerBroker, max(topics, 1)/float64(len(members)))
	}
	return p
}

// findMovable fills served and activeTopics. A bundle without load data waits for it, unless its broker reports few of
// its bundles or cannot be trusted.
func (p *planner) findMovable(snap *balance.Snapshot) {
	latest := p.latest().cost
	measured := func(i int) bool { return p.measured[i] > 0 }
	owned, known := make([]int, len(p.brokers)), make([]int, len(p.brokers))
	for i, at := range p.owner {
		if at < 0 {
			continue
		}
		if owned[at]++; measured(i) {
			known[at]++
		}
		if t := p.traffic(latest, int32(i)); t.Bytes() > 0 || t.CPU > 0 {
			p.activeTopics[at] += float64(p.topics[i]) + 1
		}
	}
	for at, n := range owned {
		p.served[at] = make([]int32, 0, n)
	}
	for i, at := range p.owner {
		if at >= 0 && p.pools.of[i] >= 0 && !snap.Stays[p.names[i]] &&
			(measured(i) || 2*known[at] < owned[at] && p.measured[i] != later || p.suspect(int(at))) {
			p.served[at] = append(p.served[at], int32(i))
		}
	}
	if !slices.IsSorted(p.names) { // ties go to the first bundle, whatever the order of the snapshot
		for _, list := range p.served {
			slices.SortFunc(list, func(x, y int32) int { return strings.Compare(p.names[x], p.names[y]) })
		}
	}
}

// allows reports whether a move respects isolation, anti-affinity, the topic limit and the size of a step, and avoids
// closed brokers.
func (p *planner) allows(bundle, from, to int32) bool {
	return from != to && !p.closed[to] && p.pools.classes[p.pools.of[bundle]].allowed[to] &&
		p.counts[0].brokers[to]+float64(p.topics[bundle]) <= p.maxTopics && p.affinity.allows(bundle, from, to) &&
		p.withinStep(bundle, from, to)
}

// eachDestination visits the least loaded brokers that can take a bundle, while visit returns true. With the bundle
// none it visits any that are not closed.
func (p *planner) eachDestination(from, bundle int32, visit func(to int32) bool) {
	left := receivers
	for r := range p.byLoad[p.pools.group[from]].All() {
		if r.broker == from || p.closed[r.broker] || bundle != none && !p.allows(bundle, from, r.broker) {
			continue
		}
		if left--; !visit(r.broker) || left <= 0 {
			return
		}
	}
}

// destinations lists what eachDestination visits. The next call overwrites the result.
func (p *planner) destinations(from, bundle int32) []int32 {
	p.candidates = p.candidates[:0]
	p.eachDestination(from, bundle, func(to int32) bool {
		p.candidates = append(p.candidates, to)
		return true
	})
	return p.candidates
}

const blockSize = 256

// of is the series of a bundle.
func (p *planner) of(bundle, broker int32) []float64 {
	if p.series[bundle] == 0 {
		if p.computed%blockSize == 0 {
			p.arena = append(p.arena, make([]float64, blockSize*p.width()))
		}
		p.computed++
		p.series[bundle] = p.computed
		p.bundle(bundle, int(p.pools.group[broker]), p.seriesAt(p.computed))
	}
	return p.seriesAt(p.series[bundle])
}

func (p *planner) seriesAt(place int32) []float64 {
	return p.arena[(place-1)/blockSize][int(place-1)%blockSize*p.width():][:p.width()]
}

// shift applies a move to the projection. It returns the share that the source loses and the destination gains.
func (p *planner) shift(m move) (less, more float64) {
	series := p.of(m.bundle, m.from)
	less, more = -p.account(m.from, m.bundle, series, -1), p.account(m.to, m.bundle, series, 1)
	p.spread.Move(int(m.bundle), int(m.to))
	at := slices.Index(p.served[m.from], m.bundle)
	p.served[m.from] = slices.Delete(p.served[m.from], at, at+1)
	if ranked := p.ranked[m.from]; len(ranked) > 0 {
		p.ranked[m.from] = slices.Delete(ranked, at, at+1)
	}
	p.served[m.to], p.ranked[m.to] = append(p.served[m.to], m.bundle), p.ranked[m.to][:0]
	return less, more
}

// do adds a move to the plan. A bundle that is passed on within the plan moves once, to its final broker.
func (p *planner) do(m move) {
	m.less, m.more = p.shift(m)
	if k := p.onWay[m.bundle]; k > 0 {
		first := &p.moves[k-1]
		if first.to, first.more = m.to, m.more; first.why == forSwap {
			first.why = forSkew
		}
		return
	}
	p.moves = append(p.moves, m)
	p.onWay[m.bundle] = int32(len(p.moves))
}

// account adds a bundle to a broker (sign 1) or removes it (sign -1), and returns the change of its share.
func (p *planner) account(broker, bundle int32, series []float64, sign float64) float64 {
	tree, before := p.byLoad[p.pools.group[broker]], p.level[broker]
	tree.Delete(rankedBroker{before, broker})
	p.enter(int(broker), series, sign)
	tree.Set(rankedBroker{p.level[broker], broker})
	for k := range p.outlooks {
		o := &p.outlooks[k]
		o.brokers[broker] = o.brokers[broker].Plus(p.expected(o, bundle).Times(sign))
	}
	for k := range p.counts {
		p.counts[k].brokers[broker] += sign * float64(p.counts[k].bundles[bundle])
	}
	p.carried[broker] = p.carried[broker].Plus(p.traffic(p.latest().cost, bundle).Times(sign))
	p.affinity.add(bundle, broker, int(sign))
	p.risk[broker] = p.riskWith(broker, none, none)
	p.turn[broker]++
	return p.level[broker] - before
}

// maxListed bounds the advice of a plan, and the brokers that its trace names without a move.
const maxListed = 30

// others names the least loaded brokers that no move involves: they could have taken most.
func (p *planner) others(trace *plan.Trace) {
	busy := make([]bool, len(p.brokers))
	for _, m := range p.moves {
		busy[m.from], busy[m.to] = true, true
	}
	var rest []int
	for i := range p.brokers {
		if !busy[i] {
			rest = append(rest, i)
		}
	}
	slices.SortStableFunc(rest, func(i, j int) int { return cmp.Compare(p.level[i], p.level[j]) })
	for _, i := range rest[:min(len(rest), maxListed)] {
		trace.Skip("", p.brokers[i], "", trace.Because(TakesNone, plan.S("broker", p.brokers[i]),
			plan.N("load", p.percentOfFair(i, p.level[i]))))
	}
}
