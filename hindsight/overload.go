package hindsight

import (
	"cmp"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
)

// atRisk returns the brokers with traffic and a risk of overload, the highest risk first.
func (a *projection) atRisk() (brokers []int32) {
	for i, risk := range a.risk {
		if risk > 0 && a.active[i] {
			brokers = append(brokers, int32(i))
		}
	}
	slices.SortStableFunc(brokers, func(i, j int32) int { return cmp.Compare(a.risk[j], a.risk[i]) })
	return brokers
}

// planMaintenance relieves the brokers that are overloaded now, by their demand or by a backlog that keeps clients
// waiting. It leaves all other imbalance for later.
func (c *cycle) planMaintenance(trace *plan.Trace) []plan.Decision {
	for i := range c.brokers {
		overloaded := c.utilization(i, c.latest().broker(i)) > c.scale.Threshold
		c.skew.due = append(c.skew.due, overloaded || c.delayed[i])
	}
	had, p := slices.Clone(c.level), c.planner()
	p.preventOverload(slices.DeleteFunc(c.atRisk(), func(i int32) bool { return !c.skew.due[i] }))
	if len(p.moves) == 0 && c.top >= 0 && c.skew.due[c.top] {
		p.explainAntiAffinity(int32(c.top), trace)
	}
	return p.decisions(c.snap, had)
}

// preventOverload makes every move off the brokers that removes more risk than it costs. It waits for nothing.
func (p *planner) preventOverload(brokers []int32) {
	p.shedRisk(brokers)
	stuck := 0 // bounds the search in a large cluster that is full
	for _, from := range brokers {
		for stuck < receivers && p.utilization(int(from), p.outlooks[0].brokers[from]) > p.scale.Threshold {
			if !p.makeRoom(from, p.reliefPrice(from)) {
				stuck++
				break
			}
			p.shedRisk([]int32{from})
		}
	}
	p.useLastResorts(brokers)
}

// reliefPrice is the risk that a move off a broker must remove per topic. A broker with many topics pays less for each,
// so that no topic count makes its relief too expensive.
func (p *planner) reliefPrice(from int32) float64 {
	return min(maxPrice, riskPrice/max(p.topicsPerBroker[p.pools.group[from]], p.activeTopics[from]))
}

// shedRisk makes the single moves. A broker that claims a destination for an anti-affinity group lets the others have
// their turn before it claims more.
func (p *planner) shedRisk(brokers []int32) {
	for turn := 0; turn < len(brokers); turn++ {
		from, mayClaim := brokers[turn], true
		price := p.reliefPrice(from)
		if p.scale.Hovers(int(from), p.latest().broker(int(from))) { // on the curve, a move frees half of its cost
			price /= 2
		}
		if p.delayed[from] { // its clients need headroom to catch up
			price /= 4
		}
		for p.risk[from] > 0 {
			m, ok := p.bestRelief(from, price, mayClaim)
			if t := p.outlooks[0].brokers[from]; !ok && p.burdened[from] && p.utilization(int(from), t) > p.scale.Threshold {
				m, ok = p.bestRelief(from, price*p.scale.LoadAt(int(from), t), mayClaim) // only its light bundles can move
			}
			if !ok {
				break
			}
			if m = p.apart(m); p.affinity.claims(m.bundle, m.to) {
				brokers, mayClaim = append(brokers, from), false
			}
			m.utilization, m.why = p.threat(from)
			p.do(m)
		}
	}
}

// reliefAmong is bestRelief among the bundles of one level of cost.
func (p *planner) reliefAmong(from int32, price float64, mayClaim bool, level balance.CostLevel) (best move, ok bool) {
	for _, b := range p.served[from] {
		topics := float64(p.topics[b] + 1)
		if p.risk[from]/topics <= price || p.costOf(b) != level || b == p.pinned {
			continue
		}
		removed := p.risk[from] - p.riskWith(from, none, b)
		if removed/topics <= price*tie {
			continue
		}
		for _, to := range p.destinations(from, b) {
			if !mayClaim && p.affinity.claims(b, to) || p.inherits(to, b, from) || p.onlyShifts(b, from, to) {
				continue
			}
			if gain := (removed + p.risk[to] - p.riskWith(to, b, none)) / topics; gain > price*tie {
				best, price, ok = move{bundle: b, from: from, to: to}, gain, true
			}
			if removed/topics <= price*tie {
				break // no destination can do better
			}
		}
	}
	return best, ok
}

// threat returns a broker's utilization in the outlook that adds most to its risk, and which kind that is.
func (a *projection) threat(broker int32) (utilization float64, why motive) {
	highest := 0.0
	for k, o := range a.outlooks {
		u := a.utilization(int(broker), o.brokers[broker])
		if risk := o.weight * ramp(u, a.scale.Threshold); risk > highest {
			highest, utilization, why = risk, u, forPeak
			if k == 0 {
				why = forOverload
			}
		}
	}
	return utilization, why
}
