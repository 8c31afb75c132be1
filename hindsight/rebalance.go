package hindsight

import (
	"container/heap"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
)

// option is the best move of a broker, and what it was found from.
type option struct {
	move
	score float64
	claim float64 // the source's excess, if the move closes its destination to the rest of an anti-affinity group
	turns [2]int32
}

// queue has the best option on top. Claims come last, and the most loaded source makes the first.
type queue []option

func (q queue) Len() int { return len(q) }
func (q queue) Less(i, j int) bool {
	if a, b := q[i].claim, q[j].claim; a != b {
		return a == 0 || b != 0 && a > b
	}
	if q[i].score != q[j].score {
		return q[i].score > q[j].score
	}
	return q[i].from < q[j].from
}
func (q queue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *queue) Push(x any)   { *q = append(*q, x.(option)) }
func (q *queue) Pop() any {
	old := *q
	x := old[len(old)-1]
	*q = old[:len(old)-1]
	return x
}

// giving says of each broker whether bundles may leave it.
func (p *planner) giving(quiet bool) []bool {
	group, out := make([]bool, p.pools.groups), make([]bool, len(p.brokers))
	for i, g := range p.pools.group {
		group[g] = group[g] || p.due[i]
	}
	for i, g := range p.pools.group {
		out[i] = p.active[i] && (p.due[i] || group[g] && !quiet)
	}
	return out
}

// aim is how much above its part a broker may end.
func (p *planner) aim(broker int) float64 {
	return goal + max(p.noise[broker], p.slack)
}

// relieve moves bundles from the brokers that have more than their part, the best move of all first.
func (p *planner) relieve() {
	for some := true; some; {
		some = false
		p.queue = p.queue[:0]
		for i := range p.brokers {
			if p.gives[i] && p.excess[i] > p.aim(i) {
				if o, ok := p.best(int32(i)); ok {
					p.queue = append(p.queue, o)
				}
			}
		}
		heap.Init(&p.queue)
		for len(p.queue) > 0 {
			o := p.queue[0]
			if o.turns == [2]int32{p.turn[o.from], p.turn[o.to]} {
				p.do(p.settled(o.move))
				some = true
			}
			if p.excess[o.from] > p.aim(int(o.from)) {
				if next, ok := p.best(o.from); ok {
					p.queue[0] = next
					heap.Fix(&p.queue, 0)
					continue
				}
			}
			heap.Pop(&p.queue)
		}
	}
}

// tie is how much better a move must be than one that was found before. Many spare the same, and rounding must not
// choose among them.
const tie = 1 + 1e-4

var logTie = math.Log(tie)

// candidate is what the search reads of a bundle. A broker's candidates are adjacent in memory, because cache misses
// dominate a large plan.
type candidate struct {
	size           float64 // its load on its broker
	bundle, topics int32
	series         int32 // see planner.series
	cost           balance.CostLevel
}

// order sorts a broker's bundles by load per topic, the highest first. Ties keep their order.
func (p *planner) order(broker int32) {
	if len(p.ranked[broker]) > 0 {
		return
	}
	served := p.served[broker]
	p.keys, p.list = p.keys[:0], p.list[:0]
	for _, b := range served { // a loop of its own, so that the cache misses overlap
		p.list = append(p.list, candidate{bundle: b, topics: p.charged(b), series: p.series[b], cost: p.costOf(b)})
	}
	for at := range p.list {
		c, rank := &p.list[at], int64(math.MaxInt32)
		c.size = p.average(int(broker), p.of(c.bundle, broker))
		if c.series = p.series[c.bundle]; c.size > 0 {
			rank = -int64(math.Round(math.Log(c.size/float64(c.topics+1)) / logTie))
		}
		p.keys = append(p.keys, rank<<32|int64(at))
	}
	slices.Sort(p.keys)
	ranked := slices.Grow(p.ranked[broker], len(served))
	for at, key := range p.keys {
		ranked = append(ranked, p.list[uint32(key)])
		served[at] = ranked[at].bundle
	}
	p.ranked[broker] = ranked
}

// best is the best move away from a broker. It takes a costly bundle only if no ordinary one helps.
func (p *planner) best(from int32) (found option, ok bool) {
	p.cheapestFirst(p.worthForBalance(from), func(upTo balance.CostLevel) bool {
		found, ok = p.bestAmong(from, upTo)
		return ok
	})
	return found, ok
}

// bestAmong is best among the bundles up to a level of cost. Of those that spare as much for their topics it is the
// smallest one: what a broker gives beyond what it has too much of fills others for nothing.
func (p *planner) bestAmong(from int32, upTo balance.CostLevel) (option, bool) {
	p.order(from)
	excess, smallest := p.excess[from], 0.0
	found, least := option{}, 0.0
	if pool := p.pools.group[from]; !p.pools.chained[pool] {
		least = p.price / p.topicsPerBroker[pool] / excess
	}
	better := func(score, size float64) bool {
		return score > least && (score > found.score*tie || score*tie >= found.score && size*tie < smallest)
	}
	for _, x := range p.ranked[from] {
		b, size, topics := x.bundle, x.size, float64(x.topics+1)
		if size/topics*tie < max(found.score, least) {
			break // a move spares no more than the bundle's load, and the others have less
		}
		if x.cost > upTo || size < dust*p.level[from] || excess/topics*tie < max(found.score, least) {
			continue
		}
		c := p.seriesAt(x.series)
		spared := excess - p.above(int(from), c, -1)
		if spared <= 0 || !better(spared/topics, size) {
			continue
		}
		if to, added, ok := p.receiver(from, b, c, false); ok && spared > added && better((spared-added)/topics, size) {
			o := option{move: move{bundle: b, from: from, to: to}, score: (spared - added) / topics}
			if o = p.ungathered(o, spared, topics, least); better(o.score, size) {
				found, smallest = o, size
			}
		}
	}
	if found.score > 0 && p.affinity.claims(found.bundle, found.to) {
		found.claim = excess
	}
	found.turns = [2]int32{p.turn[found.from], p.turn[found.to]}
	return found, found.score > 0
}

// mostPassedOn is the most excess with which a bundle can leave a destination that ends above its aim. It is less than
// the source's, so that a plan cannot pass a bundle around for ever.
func (p *planner) mostPassedOn(from int32, series []float64) float64 {
	if p.leveling {
		return p.excess[from] - max(goal, p.average(int(from), series)/2)
	}
	return passedOn * p.excess[from]
}

// passesOn reports whether a destination that ends with some excess would have to give a bundle away again. ceiling is
// that of mostPassedOn.
func (p *planner) passesOn(to int32, after, ceiling float64) bool {
	return after > max(p.aim(int(to)), ceiling)
}

// settled is apart, unless that destination would have to pass the bundle on. Aims differ between brokers, so that can
// happen at a skew which the first destination tolerates.
func (p *planner) settled(m move) move {
	other, series := p.apart(m), p.of(m.bundle, m.from)
	if p.passesOn(other.to, p.above(int(other.to), series, 1), p.mostPassedOn(m.from, series)) {
		return m
	}
	return other
}

// receiver returns the destination on which a bundle adds the least skew and risk, and how much that is. With apart
// it leaves out those where the bundle would concentrate a namespace or topic.
func (p *planner) receiver(from, bundle int32, series []float64, apart bool) (to int32, added float64, ok bool) {
	least, ceiling := 0.0, p.mostPassedOn(from, series)
	p.eachDestination(from, bundle, func(j int32) bool {
		if apart && p.spread.Gathering(int(bundle), int(j)) > 0 {
			return true
		}
		after := p.above(int(j), series, 1)
		if p.passesOn(j, after, ceiling) {
			return true // two brokers could pass the bundle back and forth
		}
		more := after - p.excess[j]
		if p.leveling {
			more /= 2
		}
		more += p.addedRisk(from, j, bundle, none)
		rank := more
		if p.affinity.claims(bundle, j) {
			rank += goal
		}
		if !ok || rank < least {
			to, added, least, ok = j, more, rank, true
		}
		return least > 0
	})
	return to, added, ok
}
