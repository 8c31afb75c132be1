package hindsight

import (
	"cmp"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

// Topics and connections cost memory and recovery time even without traffic. They are a secondary goal with a wide
// tolerance, and never worth a skew or a risk of overload.
const (
	countTolerance   = 2    // a broker has more than this multiple of its fair count, or less than the inverse
	countGoal        = 1.25 // the same ratio after spreading
	minTopicGap      = 200  // smaller distances from the fair count are ignored
	minConnectionGap = 2000
	quietLoad        = 0.25 // of the mean load per topic or connection: only quieter bundles move for counts
)

// counted is something that bundles have a number of.
type counted struct {
	why     motive
	bundles []int32
	brokers []float64 // totals, including planned moves
	fair    []float64 // by broker, in proportion to its CPU
	minGap  float64
}

func (a *projection) newCounted(why motive, bundles []int32, brokers []float64, minGap float64) counted {
	c := counted{why, bundles, slices.Clone(brokers), make([]float64, len(brokers)), minGap}
	for _, members := range a.pools.members {
		total, capacity := 0.0, 0.0
		for _, i := range members {
			total, capacity = total+brokers[i], capacity+a.scale.Capacity[i][loadmodel.CPU]
		}
		for _, i := range members {
			c.fair[i] = total * a.scale.Capacity[i][loadmodel.CPU] / capacity
		}
	}
	return c
}

// outside reports whether a broker is off its fair count by more than a ratio and a gap.
func (c *counted) outside(broker int, ratio, gap float64) bool {
	has, fair := c.brokers[broker], c.fair[broker]
	return has > max(fair*ratio, fair+gap) || has < min(fair/ratio, fair-gap)
}

// countsSkewed reports whether some broker is outside the tolerance.
func (a *projection) countsSkewed() bool {
	for k := range a.counts {
		for i := range a.brokers {
			if c := &a.counts[k]; c.outside(i, countTolerance, c.minGap) {
				return true
			}
		}
	}
	return false
}

// spreadCounts corrects the brokers outside the tolerance or, to resume an interrupted plan, outside the goal.
func (p *planner) spreadCounts(resume bool) {
	for k := range p.counts {
		c := &p.counts[k]
		p.noQuiet = make([]bool, len(p.brokers))
		for _, members := range p.pools.members {
			over, under := c.extremes(members)
			for _, i := range members {
				switch {
				case !c.outside(i, countTolerance, c.minGap) && !(resume && c.outside(i, countGoal, c.minGap/2)):
				case c.brokers[i] > c.fair[i]:
					under = p.spreadCount(c, i, under)
				default:
					over = p.spreadCount(c, i, over)
				}
			}
		}
	}
}

// extremes returns the brokers above and below their fair count, the furthest first.
func (c *counted) extremes(pool []int) (over, under []int) {
	over = slices.Clone(pool)
	slices.SortStableFunc(over, func(i, j int) int { return cmp.Compare(c.brokers[j]/c.fair[j], c.brokers[i]/c.fair[i]) })
	for last := len(over) - 1; last >= 0 && c.brokers[over[last]] <= c.fair[over[last]]; last-- {
		over, under = over[:last], append(under, over[last])
	}
	return over, under
}

// spreadCount trades one bundle with each partner in turn, until several in a row have none. It returns the queue of
// partners for the next broker.
func (p *planner) spreadCount(c *counted, broker int, partners []int) []int {
	sheds := c.brokers[broker] > c.fair[broker]
	for misses := 0; misses < min(len(partners), receivers) && c.outside(broker, countGoal, 0); {
		partner := partners[0]
		from, to := int32(partner), int32(broker)
		if partners = partners[1:]; sheds {
			from, to = to, from
		}
		if c.brokers[from] <= c.fair[from] || c.brokers[to] >= c.fair[to] || !sheds && p.noQuiet[from] {
			continue
		}
		misses, partners = misses+1, append(partners, partner)
		if b := p.quietBundle(c, from, to); b != none {
			p.do(move{bundle: b, from: from, to: to, why: c.why})
			misses = 0
		}
	}
	return partners
}

// quietBundle returns the largest bundle that brings both counts closer to fair and has too little traffic to matter.
func (p *planner) quietBundle(c *counted, from, to int32) int32 {
	best, largest := int32(none), 0.0
	if p.noQuiet[from] {
		return none
	}
	p.noQuiet[from] = true
	quiet := quietLoad * p.fair[p.pools.group[from]] / c.fair[from]
	background := p.scale.LoadAt(int(from), loadmodel.Traffic{})
	for _, b := range p.served[from] {
		n, t := float64(c.bundles[b]), p.traffic(p.forecast.cost, b)
		if n <= largest || p.costOf(b) > balance.CostOrdinary ||
			p.active[from] && p.scale.LoadAt(int(from), t)-background > n*quiet {
			continue
		}
		if p.noQuiet[from] = false; !p.keepsCounts(c, b, from, to) || !p.allows(b, from, to) {
			continue
		}
		fits := p.above(int(to), p.of(b, from), 1) <= max(2*goal, p.excess[to]+goal/100)
		if n *= max(p.spreadWorth(b, from, to), gatheringWorth); n <= largest {
			continue
		}
		if p.outlooks[0].brokers[to].Plus(t).Idle() || fits && p.addedRisk(from, to, b, none) < goal {
			best, largest = b, n
		}
	}
	return best
}

// keepsCounts reports whether a move leaves both brokers within the goal for c and within the tolerance for the other
// count, so that the two cannot undo each other.
func (p *planner) keepsCounts(c *counted, bundle, from, to int32) bool {
	for k := range p.counts {
		o := &p.counts[k]
		n, ratio, gap := float64(o.bundles[bundle]), float64(countTolerance), o.minGap
		if o == c {
			ratio, gap = countGoal, 0
		}
		if n > 0 && (o.brokers[to]+n > max(o.fair[to]*ratio, o.fair[to]+gap) ||
			o.brokers[from]-n < min(o.fair[from]/ratio, o.fair[from]-gap)) {
			return false
		}
	}
	return true
}
