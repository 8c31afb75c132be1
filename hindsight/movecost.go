package hindsight

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/outcome"
)

// costlyPrice multiplies the price of moving a bundle whose clients suffer more than a reconnect.
const costlyPrice = 10

// costOf returns how reluctantly a bundle is moved.
func (p *planner) costOf(bundle int32) balance.CostLevel { return p.costs[int(bundle)] }

// charged returns the number of topics that a move of a bundle pays for, unless it ends an overload.
func (p *planner) charged(bundle int32) int32 {
	if p.costOf(bundle) > balance.CostOrdinary {
		return min(p.topics[bundle]+1, maxCount/costlyPrice) * costlyPrice
	}
	return p.topics[bundle]
}

// cheapestFirst runs a search among the ordinary bundles, and then among those up to each higher level until it
// succeeds or has reached the given one.
func (p *planner) cheapestFirst(highest balance.CostLevel, search func(upTo balance.CostLevel) bool) bool {
	for level := balance.CostOrdinary; level <= highest; level++ {
		if found := search(level); found || len(p.costs) == 0 {
			return found
		}
	}
	return false
}

// worthForBalance returns the highest level of cost that a broker's skew justifies.
func (p *planner) worthForBalance(broker int32) balance.CostLevel {
	if p.excess[broker] > p.tolerance/2 {
		return balance.CostHigh
	}
	return balance.CostOrdinary
}

// bestRelief returns the move that removes the most risk per topic, if that is more than price. Costly bundles come
// last. On an overloaded broker they pay no more than others, so that they never prolong the overload.
func (p *planner) bestRelief(from int32, price float64, mayClaim bool) (best move, ok bool) {
	overloaded, highest := p.utilization(int(from), p.outlooks[0].brokers[from]) > p.scale.Threshold, balance.CostHigh
	if overloaded {
		highest = balance.CostSevere
	}
	p.cheapestFirst(highest, func(level balance.CostLevel) bool {
		if level > balance.CostOrdinary && !overloaded {
			price *= costlyPrice
		}
		best, ok = p.reliefAmong(from, price, mayClaim, level)
		return ok
	})
	return best, ok
}

// explainCosts names the costly bundles that stay on a broker which sheds load, or on the broker stuck, which should.
func (p *planner) explainCosts(snap *balance.Snapshot, stuck int32, trace *plan.Trace) {
	if len(p.costs) == 0 || trace == nil {
		return
	}
	sheds, listed := map[int32]bool{stuck: stuck != none}, 0
	for _, m := range p.moves {
		sheds[m.from] = true
	}
	for _, b := range slices.Sorted(maps.Keys(p.costs)) {
		from := p.owner[b]
		if from < 0 || !sheds[from] || !slices.Contains(p.served[from], int32(b)) || listed == maxListed {
			continue
		}
		listed++
		trace.Skip(p.names[b], p.brokers[from], "", outcome.Avoided(snap.CostsOf(p.names[b])))
	}
}
