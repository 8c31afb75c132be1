package drain

import (
	"cmp"
	"slices"

	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/model/shares"
)

// To spread topics, a broker may take this much more load than the best packing gives it, as a fraction.
const (
	loadSlack     = 0.02
	wideLoadSlack = 0.05 // when another broker would otherwise exceed ballastDrainPoints
)

// maxImprovements and maxExchanged bound the search after the greedy pass. Beyond that many bundles the rest are small,
// and the greedy result is close to the best.
const (
	maxImprovements = 64
	maxExchanged    = 128
)

// departure is a bundle that has to leave.
type departure struct {
	bundle  int
	traffic loadmodel.Traffic
	backlog loadmodel.Traffic // the part of traffic that is an orphan's catch-up
	allowed []int             // destinations; never empty
	to      int               // -1 until placed
}

// placer chooses destinations. Its models include every placement made so far.
type placer struct {
	Input
	load   *loadmodel.Model
	rules  *placement.Rules
	counts *shares.Count // of rules
	mixed  bool          // some broker is outdated or slow, or untried for orphans
	size   []float64     // by broker
	packed []float64     // by broker: its pressure in the best packing
	limit  shares.Limit
}

// place assigns every departure, given busiest first. Load decides; topic counts use the freedom that is left.
func (p *placer) place(all []*departure) {
	var busy []*departure
	preferred := p.preference()
	for _, d := range all {
		d.allowed = p.leastConflicts(d)
		d.allowed = preferred(d)
		if d.traffic != (loadmodel.Traffic{}) {
			busy = append(busy, d)
			p.assign(d, p.best(d, func(b int) float64 { return p.pressureWith(b, d.traffic) }))
		} else if p.rules.Grouped(d.bundle) {
			p.assign(d, p.best(d, func(b int) float64 { return p.crowding(b, d) }))
		}
		if p.rules.Grouped(d.bundle) {
			d.allowed = []int{d.to} // later members of its group rely on this placement
		}
	}
	for range maxImprovements {
		if !p.improve(busy[:min(len(busy), maxExchanged)]) {
			break
		}
	}
	for b := range p.size {
		p.packed = append(p.packed, p.pressure(b))
	}
	p.spreadTopics(all)
}

// leastConflicts keeps the destinations where a bundle meets the fewest other namespaces of its anti-affinity group.
func (p *placer) leastConflicts(d *departure) []int {
	if !p.rules.Grouped(d.bundle) {
		return d.allowed
	}
	order := func(a, b int) int { return p.rules.Conflicts(d.bundle, a).Compare(p.rules.Conflicts(d.bundle, b)) }
	best := slices.MinFunc(d.allowed, order)
	return slices.DeleteFunc(d.allowed, func(b int) bool { return order(b, best) > 0 })
}

func (p *placer) pressure(broker int) float64 { return p.pressureWith(broker, loadmodel.Traffic{}) }

func (p *placer) pressureWith(broker int, more loadmodel.Traffic) float64 {
	return p.load.Pressure(broker, p.load.Traffic(broker).Plus(more))
}

func (p *placer) assign(d *departure, to int) {
	if p.dead {
		p.load.MoveBacklog(d.backlog, d.to, to)
	}
	d.to = to
	p.load.Move(d.bundle, to)
	p.rules.Move(d.bundle, to)
}

// best returns the destination with the lowest score among those with the least objection.
func (p *placer) best(d *departure, score func(broker int) float64) int {
	best, bestObjection, bestScore := -1, 0, 0.0
	for _, b := range d.allowed {
		objection, s := p.objection(b, d), score(b)
		if best < 0 || cmp.Or(cmp.Compare(objection, bestObjection), cmp.Compare(s, bestScore),
			cmp.Compare(p.crowding(b, d), p.crowding(best, d))) < 0 {
			best, bestObjection, bestScore = b, objection, s
		}
	}
	return best
}

// obstacle is a broker's obstacle to a bundle, apart from those that leastConflicts has weighed. For an orphan, an
// untried broker ranks like a slow one.
func (p *placer) obstacle(broker int, d *departure) placement.Obstacle {
	o := p.rules.Check(d.bundle, broker)
	switch {
	case p.dead && slices.Contains(p.Untried, p.Snapshot.Brokers[broker].ID):
		return max(o, placement.Slow)
	case o == placement.Closer:
		return placement.None
	}
	return o
}

// objection ranks destinations that are a last resort; 0 is none. An older or slow broker is better than an overload.
func (p *placer) objection(broker int, d *departure) int {
	o := p.obstacle(broker, d)
	if p.mixed && o <= placement.Slow && broker != d.to && !d.traffic.Idle() && p.exceedsLimit(broker, d.traffic) {
		return 2*int(placement.Slow) + 1
	}
	return 2 * int(o)
}

func (p *placer) exceedsLimit(broker int, more loadmodel.Traffic) bool {
	return p.load.UtilizationAt(broker, p.load.AllTraffic(broker).Plus(more)) > p.load.Threshold
}

// crowding is a broker's topic count with the bundle, for its size. Bundles count too, so that empty ones spread.
func (p *placer) crowding(broker int, d *departure) float64 {
	return (p.counts.TopicsWith(broker, d.bundle) + p.counts.BundlesWith(broker, d.bundle)) / p.size[broker]
}

// accepts reports whether a broker's obstacle to a bundle is tolerated, or no worse than that of its destination.
func (p *placer) accepts(broker int, d *departure, tolerated placement.Obstacle) bool {
	_, allowed := slices.BinarySearch(d.allowed, broker)
	return allowed && p.obstacle(broker, d) <= max(p.obstacle(d.to, d), tolerated)
}

// improve lowers the most loaded destination by the best reassignment or exchange, and reports whether there was one.
func (p *placer) improve(busy []*departure) bool {
	if len(busy) == 0 {
		return false
	}
	top := slices.MaxFunc(busy, func(a, b *departure) int { return cmp.Compare(p.pressure(a.to), p.pressure(b.to)) }).to
	var out, back *departure
	to, peak, tolerated := -1, p.pressure(top)*0.999, placement.None
	if p.mixed && p.exceedsLimit(top, loadmodel.Traffic{}) {
		tolerated = placement.Slow
	}
	try := func(d, other *departure, broker int, returned loadmodel.Traffic) {
		x := max(p.load.Pressure(top, p.load.Traffic(top).Plus(returned).Minus(d.traffic)),
			p.load.Pressure(broker, p.load.Traffic(broker).Plus(d.traffic).Minus(returned)))
		if x < peak && broker != top && p.accepts(broker, d, tolerated) &&
			(other == nil || p.accepts(top, other, tolerated)) {
			out, back, to, peak = d, other, broker, x
		}
	}
	for _, d := range busy {
		if d.to != top {
			continue
		}
		for _, broker := range d.allowed {
			try(d, nil, broker, loadmodel.Traffic{})
		}
		for _, other := range busy {
			try(d, other, other.to, other.traffic)
		}
	}
	if back != nil {
		p.assign(back, top)
	}
	if out != nil {
		p.assign(out, to)
	}
	return out != nil
}

// spreadTopics sends each bundle, largest first, to the broker with the fewest topics whose load allows it.
func (p *placer) spreadTopics(all []*departure) {
	all = slices.Clone(all)
	slices.SortStableFunc(all, func(a, b *departure) int {
		return cmp.Or(compareBool(a.to >= 0, b.to >= 0), // idle bundles first: they cost no load
			cmp.Compare(p.counts.Topics(b.bundle), p.counts.Topics(a.bundle)))
	})
	for _, d := range all {
		slack := loadSlack
		if _, crowded := p.counts.Has(d.to, p.limit); crowded {
			slack = wideLoadSlack
		}
		allowed := d.allowed
		d.allowed = slices.DeleteFunc(slices.Clone(allowed), func(b int) bool {
			return d.to >= 0 && b != d.to && !p.load.Traffic(b).Plus(d.traffic).Idle() &&
				p.pressureWith(b, d.traffic) > p.packed[b]*(1+slack)
		})
		p.assign(d, p.best(d, func(b int) float64 { return p.crowding(b, d) }))
		d.allowed = allowed
	}
}
