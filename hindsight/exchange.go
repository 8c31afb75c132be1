package hindsight

import "github.com/ballast-lb/ballast/balance"

// exchange relieves brokers that are due and that no single move helps: a bundle goes, a smaller one comes back. It
// says whether there was one.
func (p *planner) exchange() (some bool) {
	for i := range p.brokers {
		for p.due[i] && p.gives[i] && p.excess[i]-p.noise[i] > max(swapExcess, p.aim(i)) {
			if !p.cheapestFirst(p.worthForBalance(int32(i)), func(upTo balance.CostLevel) bool {
				out, back, ok := p.swap(int32(i), upTo)
				if ok {
					p.doTogether(out, back)
				}
				return ok
			}) {
				break
			}
			some = true
		}
	}
	return some
}

// swap is the best exchange of a broker among the bundles up to a level of cost.
func (p *planner) swap(from int32, upTo balance.CostLevel) (out, back move, ok bool) {
	excess, score := p.excess[from], 0.0
	for _, j := range p.destinations(from, none) {
		for _, b := range p.served[from] {
			if p.active[j] && !p.gives[j] || p.costOf(b) > upTo || !p.allows(b, from, j) {
				continue
			}
			big := p.of(b, from)
			size := p.average(int(from), big)
			if size < worth*excess {
				continue
			}
			for _, s := range p.served[j] {
				if p.costOf(s) > upTo || !p.allows(s, j, from) || p.affinity.related(b, s) {
					continue
				}
				small := p.of(s, j)
				returned := p.average(int(from), small)
				if less := size - returned; returned < dust*p.level[from] || less < worth*excess || less > excess+goal {
					continue
				}
				p.difference(big, small)
				spared := excess - p.above(int(from), p.scratch, -1)
				after := p.above(int(j), p.scratch, 1)
				if spared < worth*excess || after > max(p.aim(int(j)), passedOn*excess) {
					continue
				}
				gain := (spared - max(0, after-p.excess[j]) - p.addedRisk(from, j, b, s)) /
					float64(p.charged(b)+p.charged(s)+2)
				if gain > score*tie {
					gain *= p.spreadWorth(b, from, j) * p.spreadWorth(s, from, from)
				}
				if gain > score*tie {
					score, ok = gain, true
					out = move{bundle: b, from: from, to: j}
					back = move{bundle: s, from: j, to: from, why: forSwap}
				}
			}
		}
	}
	return out, back, ok
}

// difference is what one series has more than another, in scratch.
func (p *planner) difference(big, small []float64) {
	if p.scratch == nil {
		p.scratch = make([]float64, p.width())
	}
	for t := range big {
		p.scratch[t] = big[t] - small[t]
	}
}

// fill gives brokers that idle their part, from the fullest of their group: where there are many brokers, one that
// idles lifts none of the others by much.
func (p *planner) fill() {
	for i := range p.brokers {
		if p.level[i] >= idle || p.closed[i] {
			continue
		}
		draw := func(upTo balance.CostLevel) bool { return p.draw(int32(i), upTo) }
		for p.level[i] < filled && p.cheapestFirst(balance.CostHigh, draw) {
		}
	}
}

// draw moves one bundle to a broker, from the fullest that has a fitting one. It has the most load for its topics.
func (p *planner) draw(to int32, upTo balance.CostLevel) bool {
	tree := p.byLoad[p.pools.group[to]]
	for k := range min(receivers, tree.Len()) {
		r := tree.GetAt(tree.Len() - 1 - k)
		from := r.broker
		if from == to || p.level[from] <= 1-goal {
			return false
		}
		score, best := 0.0, int32(-1)
		for _, b := range p.served[from] {
			if !p.gives[from] || p.costOf(b) > upTo || !p.allows(b, from, to) {
				continue
			}
			c := p.of(b, from)
			size := p.average(int(to), c)
			if size < dust*p.level[from] || size > filled+goal-p.level[to] || p.level[from]-p.average(int(from), c) < filled {
				continue
			}
			x := (size - p.addedRisk(from, to, b, none)) / float64(p.charged(b)+1)
			if x > score*tie {
				x *= max(p.spreadWorth(b, from, to), gatheringWorth) // an idle broker is filled in any case
			}
			if x > score*tie {
				score, best = x, b
			}
		}
		if best >= 0 {
			p.do(move{bundle: best, from: from, to: to})
			return true
		}
	}
	return false
}
