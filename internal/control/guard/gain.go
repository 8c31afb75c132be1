package guard

import (
	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/plan"
)

// Moves that make nothing better.
var (
	NoGain = plan.Code{ID: "GUARD_NO_GAIN",
		Template: "{figure} of {source} and {destination}, with what is under way, is {from} and {to}; " +
			"the move would make it {fromAfter} and {toAfter}: the higher must fall by a tenth of what moves"}
	Hotter = plan.Code{ID: "GUARD_HOTTER_DESTINATION",
		Template: "{destination} is used to {to}, {source} to {from}: load goes to the hotter one"}
)

// hotter is how much more of its resources a destination may use than the source, whatever figure the moves go by: load
// that is not the bundles' makes a broker hot, too. A broker that uses so much more of its CPU may give bundles to the
// other one, whatever their traffic, but not so much that the other one would have to give them back.
const hotter = 0.1

// leastGain is the part of what moves by which the higher of two brokers must fall: a bundle that turns 81 and 20.9
// into 21 and 80.9 makes nothing better.
const leastGain = 0.1

// broker is what a broker carries: the traffic of the bundles that it owns once everything that was let through is
// done, and its usage, if that was measured after the last move from or to it.
type broker struct {
	usage                float64 // fraction
	cpu                  float64 // fraction of its CPU that it uses; 0 where CPU does not count
	throughput, rate     float64 // bytes/s and msg/s, in + out
	hasUsage, hasTraffic bool
	told                 bool // usage was measured, if perhaps before a move
	guessed              bool // usage is what it would be after what was let through
}

// burden is what moves with a bundle.
type burden struct {
	throughput, rate float64
	known            bool
}

// figure is what the broker at an index carries.
func (c *check) figure(i int) *broker {
	if c.figures == nil {
		c.figures = make([]broker, len(c.snap.Brokers))
		c.readAll()
	}
	return &c.figures[i]
}

// readAll reads the reports and adds the moves that were made after a broker was heard.
func (c *check) readAll() {
	weights := load.Weights{CPU: 1, Memory: 1, DirectMemory: 1, BandwidthIn: 1, BandwidthOut: 1}
	if c.snap.Settings != nil {
		weights = load.WeightsOf(c.snap.Settings)
	}
	for i := range c.snap.Brokers {
		c.figures[i] = reported(&c.snap.Brokers[i], &weights)
	}
	moved, last := make([]bool, len(c.figures)), int64(0)
	for i := range c.snap.Bundles {
		last = max(last, c.snap.Bundles[i].OwnerSince)
	}
	for i := range moved { // whoever moved it last: any broker may have had it before
		if last > 0 && !shows(c.snap, c.snap.Brokers[i].ID, last) {
			moved[i], c.figures[i].hasUsage = true, false
		}
	}
	for _, m := range c.st.Recent {
		b := burden{m.Throughput, m.MsgRate, true}
		for _, end := range [...]struct {
			id   string
			sign float64
		}{{m.Source, -1}, {m.Destination, 1}} {
			i := c.snap.BrokerIndex(end.id)
			if i < 0 || shows(c.snap, end.id, m.At) {
				continue
			}
			moved[i], c.figures[i].hasUsage = true, false
			if m.At > c.snap.Brokers[i].LoadHeard {
				c.figures[i].add(b, end.sign, 0)
			}
		}
	}
	c.book(moved)
}

// book takes the traffic of brokers from the bundles that they own now, as strategies do that book load on bundles:
// their own figures show a move late. A broker that has not moved any carries what it says, and at least that.
func (c *check) book(moved []bool) {
	owned, unknown := make([]broker, len(c.figures)), make([]bool, len(c.figures))
	booked := false
	for i := range c.snap.Bundles {
		b := &c.snap.Bundles[i]
		at := c.snap.BrokerIndex(b.Owner)
		if at < 0 {
			continue
		}
		throughput, rate := b.Stats.MsgThroughputIn+b.Stats.MsgThroughputOut, b.Stats.MsgRateIn+b.Stats.MsgRateOut
		if !b.Known || !measured(throughput) || !measured(rate) {
			unknown[at] = true
			continue
		}
		booked = true
		owned[at].add(burden{min(throughput, mostLoad), min(rate, mostLoad), true}, 1, 0)
	}
	for i := range c.figures {
		f, o := &c.figures[i], &owned[i]
		switch {
		case !booked:
		case f.hasTraffic && (unknown[i] || !moved[i]):
			f.throughput, f.rate = max(f.throughput, o.throughput), max(f.rate, o.rate)
		case !unknown[i]:
			f.throughput, f.rate, f.hasTraffic = o.throughput, o.rate, true
		}
	}
}

// reported is what a broker's own data says.
func reported(b *balance.Broker, w *load.Weights) broker {
	f := broker{usage: -1, throughput: -1}
	switch {
	case b.Local != nil:
		d := b.Local
		f.usage, f.throughput, f.rate = load.LocalWeightedMaxUsage(d, w), d.MsgThroughputIn+d.MsgThroughputOut,
			d.MsgRateIn+d.MsgRateOut
	case b.Load != nil:
		d := b.Load
		f.usage, f.throughput, f.rate = d.WeightedMaxEMA, d.MsgThroughputIn+d.MsgThroughputOut, d.MsgRateIn+d.MsgRateOut
	case b.Report != nil:
		f.throughput = 0
		for _, s := range b.Report.BundleStats {
			f.throughput, f.rate = f.throughput+s.Stats.MsgThroughputIn+s.Stats.MsgThroughputOut,
				f.rate+s.Stats.MsgRateIn+s.Stats.MsgRateOut
		}
		if u := b.Report.SystemResourceUsage; u != nil {
			f.usage = load.WeightedMax(*u, load.Weights{CPU: 1, DirectMemory: 1, BandwidthIn: 1, BandwidthOut: 1})
		}
	}
	r, _ := b.Resources()
	if cpu := float64(r.CPU.PercentUsage()) / 100; w.CPU > 0 && measured(cpu) {
		f.cpu = cpu
	}
	f.hasUsage, f.hasTraffic = measured(f.usage), measured(f.throughput) && measured(f.rate)
	f.told = f.hasUsage
	return f
}

// cpuOf is what a bundle takes of a broker's CPU: the part that it has of the throughput.
func (f *broker) cpuOf(b burden) float64 {
	return f.cpu * b.throughput / max(f.throughput, b.throughput, 1)
}

// perByte is the usage that a byte/s costs at a broker.
func (c *check) perByte(i int) float64 {
	f := &c.figures[i]
	if !f.hasUsage || !f.hasTraffic || f.throughput <= 0 {
		return 0
	}
	return f.usage / f.throughput
}

// add takes a bundle in (sign 1) or out (sign -1); usage changes by so much per byte.
func (f *broker) add(b burden, sign, perByte float64) {
	f.usage = max(0, f.usage+sign*b.throughput*perByte)
	f.throughput = max(0, f.throughput+sign*b.throughput)
	f.rate = max(0, f.rate+sign*b.rate)
}

// value is one figure of a broker, false if it is not known.
func (f *broker) value(by Figure) (float64, bool) {
	switch by {
	case Throughput, Traffic:
		return f.throughput, f.hasTraffic
	case MsgRate:
		return f.rate, f.hasTraffic
	}
	return f.usage, f.hasUsage
}

// loadOf is what moves with a bundle: what the decision says, else what was reported of the bundle.
func (c *check) loadOf(d *plan.Decision) burden {
	b := burden{d.Throughput, d.MsgRate, d.Throughput > 0 || d.MsgRate > 0}
	if i := c.snap.BundleIndex(d.Bundle); !b.known && i >= 0 && c.snap.Bundles[i].Known {
		s := &c.snap.Bundles[i].Stats
		b = burden{s.MsgThroughputIn + s.MsgThroughputOut, s.MsgRateIn + s.MsgRateOut, true}
	}
	if !measured(b.throughput) || !measured(b.rate) {
		return burden{}
	}
	b.throughput, b.rate = min(b.throughput, mostLoad), min(b.rate, mostLoad)
	return b
}

// topicsOf is how many topics move with a bundle.
func (c *check) topicsOf(d *plan.Decision) int64 {
	n := d.Topics
	if i := c.snap.BundleIndex(d.Bundle); n <= 0 && i >= 0 {
		n = c.snap.Bundles[i].Stats.Topics
	}
	return min(max(n, 0), 1<<40)
}

// cost is what a byte/s of the bundle costs in usage: what it costs its source, where it is no more than all that the
// source uses.
func (c *check) cost(source int, b burden) float64 {
	if f := c.figure(source); b.throughput > f.throughput && b.throughput > 0 && f.hasUsage {
		return f.usage / b.throughput
	}
	return c.perByte(source)
}

// shift moves a bundle that was let through from one figure to the other.
func (c *check) shift(d *plan.Decision) {
	if c.lim.GainBy == NoFigure && c.figures == nil {
		return
	}
	b, perByte, cpu := c.loadOf(d), 0.0, 0.0
	if i := c.snap.BrokerIndex(d.Source); i >= 0 {
		perByte = c.cost(i, b)
		f := c.figure(i)
		cpu = f.cpuOf(b)
		f.cpu -= cpu
		f.add(b, -1, perByte)
		f.guessed = true
	}
	if i := c.snap.BrokerIndex(d.Destination); i >= 0 {
		c.figure(i).cpu += cpu
		c.figure(i).add(b, 1, perByte)
		c.figure(i).guessed = true
	}
}

// gain: of the two brokers, the figure of the higher one must fall, by leastGain of what moves. A bundle of which
// nothing is known is let through, and so is one between brokers of which the figure is not known; what is known to
// carry nothing is not moved.
func (c *check) gain(d *plan.Decision) (plan.Reason, bool) {
	if c.lim.GainBy == NoFigure || c.swapping || Ordered(*d) || d.Action != plan.Transfer && d.Action != plan.Unload {
		return pass()
	}
	from, to := c.snap.BrokerIndex(d.Source), c.receiver(d)
	b := c.loadOf(d)
	if from < 0 || to < 0 || !b.known {
		return pass()
	}
	s, t := *c.figure(from), *c.figure(to)
	ids := []plan.Number{plan.S("source", d.Source), plan.S("destination", c.snap.Brokers[to].ID)}
	if s.hasUsage && t.hasUsage && !s.guessed && !t.guessed && t.usage >= s.usage+hotter {
		return Hotter.Because(append(ids, plan.N("from", s.usage), plan.N("to", t.usage))...), true
	}
	if cpu := s.cpuOf(b); s.hasUsage && t.hasUsage && s.cpu >= t.cpu+max(hotter, (1+leastGain)*cpu) {
		return pass()
	}
	after, into := s, t
	perByte := c.cost(from, b)
	after.add(b, -1, perByte)
	into.add(b, 1, perByte)
	for _, by := range c.by(&s, &t) {
		x, y := two(&s, &t, by)
		x2, y2 := two(&after, &into, by)
		if falls := max(x, y) - max(x2, y2); falls > 0 && falls >= leastGain*(x-x2) {
			return pass()
		}
		ids = append(ids[:2], plan.S("figure", by.inUnits()), plan.N("from", x), plan.N("to", y), plan.N("fromAfter", x2),
			plan.N("toAfter", y2))
	}
	if len(ids) == 2 {
		return pass()
	}
	return NoGain.Because(ids...), true
}

func two(s, t *broker, by Figure) (float64, float64) {
	x, _ := s.value(by)
	y, _ := t.value(by)
	return x, y
}

// by are the figures that two brokers are compared by, of which one must fall: those that are set, or throughput where
// they are not known. There are none if nothing is known.
func (c *check) by(s, t *broker) []Figure {
	traffic := s.hasTraffic && t.hasTraffic
	switch {
	// Usage of a bundle is told from its part of the source's throughput.
	case c.lim.GainBy == Usage && s.hasUsage && t.hasUsage && s.throughput > 0:
		return []Figure{Usage}
	case !traffic:
		return nil
	case c.lim.GainBy == MsgRate:
		return []Figure{MsgRate}
	case c.lim.GainBy == Traffic:
		return []Figure{MsgRate, Throughput}
	}
	return []Figure{Throughput}
}

// receiver is the index of the destination; without one, of the least loaded broker that may take the bundle, which is
// the best that can come of it. -1 = none.
func (c *check) receiver(d *plan.Decision) int {
	if d.Destination != "" {
		return c.snap.BrokerIndex(d.Destination)
	}
	best, least, by, candidates := -1, 0.0, c.lim.GainBy, c.mayTake(d)
	for _, i := range candidates {
		if _, ok := c.figure(i).value(by); !ok {
			by = Throughput
		}
	}
	for _, i := range candidates {
		if c.snap.Brokers[i].ID == d.Source {
			continue
		}
		if x, ok := c.figure(i).value(by); ok && (best < 0 || x < least) {
			best, least = i, x
		}
	}
	return best
}

// swapGains says whether the moves of a swap together make the higher of the two brokers fall.
func (c *check) swapGains(decisions []plan.Decision, moves []int) bool {
	if c.lim.GainBy == NoFigure {
		return true
	}
	a, b := c.snap.BrokerIndex(decisions[moves[0]].Source), c.snap.BrokerIndex(decisions[moves[0]].Destination)
	if a < 0 || b < 0 {
		return false
	}
	x, y := *c.figure(a), *c.figure(b)
	xBefore, yBefore, by := x, y, c.by(&x, &y)
	for _, i := range moves {
		d := &decisions[i]
		m := c.loadOf(d)
		if !m.known {
			return true
		}
		from, to, at := &x, &y, a
		if c.snap.BrokerIndex(d.Source) != a {
			from, to, at = &y, &x, b
		}
		perByte := c.cost(at, m)
		from.add(m, -1, perByte)
		to.add(m, 1, perByte)
	}
	for _, f := range by {
		u, v := two(&xBefore, &yBefore, f)
		u2, v2 := two(&x, &y, f)
		if max(u2, v2) < max(u, v) {
			return true
		}
	}
	return len(by) == 0
}
