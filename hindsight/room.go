package hindsight

import (
	"cmp"
	"slices"

	"github.com/ballast-lb/ballast/balance"
)

// makeRoom relieves an overloaded broker whose bundles fit nowhere: one goes anyway, and its destination passes smaller
// ones on, to any broker. It plans the set of moves that removes the most risk per topic, if that is more than price.
func (p *planner) makeRoom(from int32, price float64) bool {
	worth := func(b int32) float64 { return (p.risk[from] - p.riskWith(from, none, b)) / float64(p.charged(b)+1) }
	ranked := slices.Clone(p.served[from])
	slices.SortStableFunc(ranked, func(x, y int32) int { return cmp.Compare(worth(y), worth(x)) })
	var best []move
	least := price
	for _, b := range ranked[:min(len(ranked), receivers)] {
		for _, to := range slices.Clone(p.destinations(from, b)) {
			if min(worth(b), (p.risk[from]-p.risk[to])/float64(p.charged(b)+1)) <= least || p.onlyShifts(b, from, to) {
				continue
			}
			if moves, gain := p.tryRoom(move{bundle: b, from: from, to: to}, price); gain > least*tie {
				best, least = moves, gain
			}
		}
	}
	if best == nil {
		return false
	}
	best[0].utilization, best[0].why = p.threat(from)
	p.doTogether(best[0], best[1:]...)
	return true
}

// tryRoom returns a move followed by those that then relieve its destination, and the risk that they remove per topic.
// It leaves the plan as it was.
func (p *planner) tryRoom(large move, price float64) (moves []move, gain float64) {
	removed, topics := 0.0, 0.0
	p.pinned = large.bundle
	for m, ok := large, true; ok; m, ok = p.reliefAmong(large.to, price, true, balance.CostOrdinary) {
		before := p.risk[m.from] + p.risk[m.to]
		p.shift(m)
		removed, topics = removed+before-p.risk[m.from]-p.risk[m.to], topics+float64(p.charged(m.bundle)+1)
		m.why = forSwap
		moves = append(moves, m)
	}
	if p.pinned = none; slices.ContainsFunc(moves, func(m move) bool { return p.inherits(m.to, none, large.from) }) {
		removed = 0
	}
	for _, m := range slices.Backward(moves) {
		p.shift(move{bundle: m.bundle, from: m.to, to: m.from})
	}
	return moves, removed / topics
}

// doTogether adds a move to the plan, after those that make room for it. They form a group, which runs whole or not at
// all. A group that has one of their bundles already becomes part of it.
func (p *planner) doTogether(large move, room ...move) {
	group := p.names[large.bundle]
	for _, m := range append(room, large) {
		p.do(m)
		planned := &p.moves[p.onWay[m.bundle]-1]
		for k, earlier := 0, planned.group; earlier != "" && k < len(p.moves); k++ {
			if p.moves[k].group == earlier {
				p.moves[k].group = group
			}
		}
		planned.group = group
	}
}
