package hindsight

import "github.com/ballast-lb/ballast/balance"

// exclusivePrice multiplies the price of moving a bundle with an exclusive producer, which a move can fence for good.
const exclusivePrice = 10

// exclusiveBundles returns the indexes of the bundles that are known to have an exclusive producer.
func exclusiveBundles(snap *balance.Snapshot) map[int32]bool {
	bundles := map[int32]bool{}
	for name := range snap.Exclusive {
		bundles[int32(snap.BundleIndex(name))] = true
	}
	return bundles
}

// charged returns the number of topics that a rebalancing move of a bundle pays for.
func (p *planner) charged(bundle int32) int32 {
	if p.exclusive[bundle] {
		return min(p.topics[bundle]+1, maxCount/exclusivePrice) * exclusivePrice
	}
	return p.topics[bundle]
}

// bestRelief returns the move that removes the most risk per topic, if that is more than price. A bundle with an
// exclusive producer comes last but costs no more, so that it never prolongs an overload.
func (p *planner) bestRelief(from int32, price float64, mayClaim bool) (best move, ok bool) {
	if best, ok = p.reliefAmong(from, price, mayClaim, false); ok || len(p.exclusive) == 0 {
		return best, ok
	}
	return p.reliefAmong(from, price, mayClaim, true)
}
