package guard

import (
	"github.com/ballast-lb/ballast/balance/plan"
)

// Moves that improve nothing.
var (
	NoGain = plan.Code{ID: "GUARD_NO_GAIN",
		Template: "the move does not improve balance enough: {figure} would go from {from} to {fromAfter} on {source} " +
			"and from {to} to {toAfter} on {destination}"}
	Hotter = plan.Code{ID: "GUARD_HOTTER_DESTINATION",
		Template: "destination {destination} ({to:%}) is busier than source {source} ({from:%})"}
)

const (
	// hotter is the margin of utilization at which a destination counts as busier than the source, whatever Limits.GainBy
	// is.
	hotter = 0.1
	// leastGain is the fraction of the moved load by which the busier broker must fall. A move that turns 81 and 20.9
	// into 21 and 80.9 improves nothing.
	leastGain = 0.1
)

// judged returns the indexes of a move's source and destination, and whether the gain rules apply to it. They do not
// if the bundle must leave, is a canary or is evaluated with a group or swap, or if its load or that of either broker
// is unknown.
func (c *check) judged(d *plan.Decision) (from, to int, ok bool) {
	if c.lim.GainBy == NoFigure || c.swapping || c.group != nil || mustLeave(*d) || d.Is(plan.Canary) ||
		d.Action != plan.Transfer && d.Action != plan.Unload {
		return -1, -1, false
	}
	from, to = c.snap.BrokerIndex(d.Source), c.receiver(d)
	_, known := c.trafficOf(d)
	return from, to, known && from >= 0 && to >= 0 && c.model().Known(from) && c.model().Known(to)
}

// hotterDestination blocks moves to a broker that was clearly busier than the source when the cycle began.
func (c *check) hotterDestination(d *plan.Decision) (plan.Reason, bool) {
	from, to, ok := c.judged(d)
	if !ok || c.model().Utilization(to) < c.model().Utilization(from)+hotter {
		return pass()
	}
	return Hotter.Because(plan.S("source", d.Source), plan.S("destination", c.snap.Brokers[to].ID),
		plan.N("from", c.model().Utilization(from)), plan.N("to", c.model().Utilization(to))), true
}

// gain requires a move to lower the higher of its two brokers' loads, relative to capacity, by at least leastGain of
// what the source sheds.
func (c *check) gain(d *plan.Decision) (plan.Reason, bool) {
	from, to, ok := c.judged(d)
	if !ok {
		return pass()
	}
	moving, _ := c.trafficOf(d)
	s, t := c.carried(from), c.carried(to)
	var by Figure
	var x, y, xAfter, yAfter float64
	for _, by = range c.figures(from) {
		x, xAfter = c.value(by, from, s), c.value(by, from, s.Minus(moving))
		y, yAfter = c.value(by, to, t), c.value(by, to, t.Plus(moving))
		if fall := max(x, y) - max(xAfter, yAfter); fall > 0 && fall >= leastGain*(x-xAfter) {
			return pass()
		}
	}
	return NoGain.Because(plan.S("source", d.Source), plan.S("destination", c.snap.Brokers[to].ID),
		plan.S("figure", by.inUnits()), plan.N("from", x), plan.N("to", y),
		plan.N("fromAfter", xAfter), plan.N("toAfter", yAfter)), true
}

// figures returns the metrics of which a move must improve at least one. It adds usage for a source with background
// CPU load or unusual batch sizes, which traffic alone misjudges.
func (c *check) figures(source int) []Figure {
	by := []Figure{c.lim.GainBy}
	if c.lim.GainBy == Traffic {
		by = []Figure{MsgRate, Throughput}
	}
	if m := c.model(); m.Background[source] > 0 || m.Traffic(source).CPU > 0 || m.Traffic(source).Unbatched != 0 {
		by = append(by, Usage)
	}
	return by
}

// receiver returns the destination or, for an unload, the best case: the least loaded eligible broker. -1 is none.
func (c *check) receiver(d *plan.Decision) int {
	if d.Destination != "" {
		return c.snap.BrokerIndex(d.Destination)
	}
	best, least := -1, 0.0
	for _, i := range c.mayTake(d) {
		if c.snap.Brokers[i].ID == d.Source || !c.model().Known(i) {
			continue
		}
		if x := c.value(c.lim.GainBy, i, c.carried(i)); best < 0 || x < least {
			best, least = i, x
		}
	}
	return best
}
