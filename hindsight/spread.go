package hindsight

import (
	"cmp"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/placement"
)

// Spread says how far the strategy goes to spread namespaces and partitioned topics over brokers and zones.
type Spread uint8

// The values of ballastSpread.
const (
	SpreadPrefer Spread = iota // moves that are made anyway spread them
	SpreadOff                  // load alone decides
	SpreadMove                 // bundles also move only to spread them
)

var spreads = map[string]Spread{"off": SpreadOff, "move": SpreadMove}

const (
	// gatheringWorth is what a move for balance is worth if it concentrates a namespace: up to ten times as many topics
	// move to avoid that.
	gatheringWorth = 0.1
	// maxDispersed bounds the moves that one plan makes only to spread, and the concentrations that it tries.
	maxDispersed = 16
	// maxReturned bounds the bundles that go back in exchange for one that is dispersed.
	maxReturned = 8
)

var (
	dispersing = plan.Code{ID: "SPREADS_CONCENTRATIONS",
		Template: "moving {bundles} bundles with {topics} topics to spread namespaces and partitioned topics"}
	easesConcentration = plan.Code{ID: "EASES_CONCENTRATION",
		Template: "{concentration}; {destination} has less of it"}
)

// planner starts a plan. Shares are of the baselines, so that a surge changes no preference.
func (c *cycle) planner() *planner {
	p := newPlanner(c.projection, c.snap)
	if c.Rules.Spread != SpreadOff {
		p.spread = placement.NewSpread(c.snap, c.scale, func(i int) (int, loadmodel.Traffic) {
			return int(c.owner[i]), c.traffic(c.baseline.cost, int32(i))
		})
	}
	if c.Rules.Spread == SpreadMove {
		p.keptApart = c.Rules.Tolerance
	}
	return p
}

// spreadWorth returns the factor by which concentrating a namespace or topic lowers the worth of a move that
// relieves a broker.
func (p *planner) spreadWorth(bundle, relieved, to int32) float64 {
	gathering := p.spread.Gathering(int(bundle), int(to))
	if gathering > 0 && p.excess[relieved] < p.keptApart { // it would undo what disperse did
		return 0
	}
	return 1 - (1-gatheringWorth)*gathering
}

// ungathered returns the better of a move for balance, discounted, and the same bundle's best move that concentrates
// nothing. Scores are per topic, and must exceed least.
func (p *planner) ungathered(o option, spared, topics, least float64) option {
	worth := p.spreadWorth(o.bundle, o.from, o.to)
	if worth == 1 {
		return o
	}
	o.score = least + (o.score-least)*worth
	if to, added, ok := p.receiver(o.from, o.bundle, p.of(o.bundle, o.from), true); ok && (spared-added)/topics > o.score {
		o.to, o.score = to, (spared-added)/topics
	}
	return o
}

// apart redirects a move to the destination with the least of the bundle's namespace and partitioned topics, among
// those where it adds no more skew or risk.
func (p *planner) apart(m move) move {
	const same = 1e-3
	crowding := p.spread.Crowding(int(m.bundle), int(m.to))
	if crowding < same {
		return m
	}
	series, risk, claims := p.of(m.bundle, m.from), -1.0, p.affinity.claims(m.bundle, m.to)
	skew := func(to int32) float64 { return p.above(int(to), series, 1) }
	chosen, ceiling := m.to, skew(m.to)
	p.eachDestination(m.from, m.bundle, func(to int32) bool {
		x := p.spread.Crowding(int(m.bundle), int(to))
		if x > crowding-same || skew(to) > max(ceiling, goal) || !claims && p.affinity.claims(m.bundle, to) {
			return true
		}
		if risk < 0 {
			risk = max(0, p.riskWith(chosen, m.bundle, none)-p.risk[chosen])
		}
		if p.riskWith(to, m.bundle, none)-p.risk[to] <= risk+same && !p.inherits(to, m.bundle, m.from) {
			m.to, crowding = to, x
		}
		return crowding >= same
	})
	return m
}

// mayDisperse reports whether the cluster is calm enough for moves that only spread.
func (c *cycle) mayDisperse() bool {
	return c.Rules.Spread == SpreadMove && c.since >= c.Rules.Quiet && !loadmodel.Surging(c.snap.History) &&
		len(c.atRisk()) == 0 && (c.age >= stepMinutes || c.snap.Preview) &&
		c.snap.Now-max(c.st.Progress, c.st.Surged) >= holdTime.Milliseconds() && !slices.Contains(c.measured, later)
}

// disperse eases the worst concentrations. No broker ends beyond the tolerance or at more risk for it.
func (p *planner) disperse(tolerance float64) {
	all := p.spread.Concentrations()
	for k := range all[:min(len(all), 4*maxDispersed)] {
		for len(p.moves) < maxDispersed && p.ease(&all[k], tolerance) {
		}
	}
}

// ease moves one bundle of a concentration, one with much traffic for its topics, and reports whether it found one.
func (p *planner) ease(c *placement.Concentration, tolerance float64) bool {
	movable := slices.DeleteFunc(slices.Clone(c.Bundles), func(b int) bool {
		return !p.dispersible(int32(b)) || !slices.Contains(p.served[p.owner[b]], int32(b))
	})
	worth := func(b int) float64 { return p.traffic(p.baseline.cost, int32(b)).Bytes() / float64(p.topics[b]+1) }
	slices.SortStableFunc(movable, func(x, y int) int { return cmp.Compare(worth(y), worth(x)) })
	for _, b := range movable[:min(len(movable), receivers)] {
		from := p.owner[b]
		brokers := slices.Clone(p.destinations(from, int32(b)))
		slices.SortStableFunc(brokers, func(x, y int32) int {
			return cmp.Compare(exact(p.spread.Crowding(b, int(x))), exact(p.spread.Crowding(b, int(y))))
		})
		for _, to := range brokers {
			m := move{bundle: int32(b), from: from, to: to, why: forSpread, concentration: c}
			if !p.spread.Eases(c, b, int(to)) {
				continue
			}
			if back, ok := p.tryExchange(m, tolerance); ok {
				p.doTogether(m, back...)
				return true
			}
		}
	}
	return false
}

func (p *planner) dispersible(bundle int32) bool {
	return p.onWay[bundle] == 0 && p.costOf(bundle) == balance.CostOrdinary
}

// tryExchange returns the moves back that keep both brokers of a move within the tolerance, and whether that succeeds.
// It leaves the plan as it was.
func (p *planner) tryExchange(m move, tolerance float64) (back []move, ok bool) {
	bound := func(broker int32) float64 { return max(p.excess[broker], tolerance-goal/2) }
	here, there, risk := bound(m.from), bound(m.to), p.risk[m.from]+p.risk[m.to]
	p.shift(m)
	for p.excess[m.to] > there && len(back) < maxReturned {
		best, score := int32(none), 0.0
		for _, b := range p.served[m.to] {
			if b == m.bundle || !p.dispersible(b) || !p.allows(b, m.to, m.from) || p.affinity.related(b, m.bundle) {
				continue
			}
			series := p.of(b, m.to)
			x := (p.excess[m.to] - p.above(int(m.to), series, -1)) / float64(p.topics[b]+1)
			if x > score*tie && p.above(int(m.from), series, 1) <= here && p.spread.Gathering(int(b), int(m.from)) == 0 &&
				!p.spread.Includes(m.concentration, int(b)) {
				best, score = b, x
			}
		}
		if best == none {
			break
		}
		back = append(back, move{bundle: best, from: m.to, to: m.from, why: forSwap})
		p.shift(back[len(back)-1])
	}
	ok = p.excess[m.to] <= there && p.risk[m.from]+p.risk[m.to] <= risk+goal
	for _, undo := range slices.Backward(append([]move{m}, back...)) {
		p.shift(move{bundle: undo.bundle, from: undo.to, to: undo.from})
	}
	return back, ok
}
