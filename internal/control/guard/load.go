package guard

import (
	"math"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

// model returns the load model of the snapshot, without this cycle's moves. It is built on first use.
func (c *check) model() *loadmodel.Model {
	if c.load == nil {
		c.load = loadmodel.Of(c.snap)
	}
	return c.load
}

// scale returns the model's coefficients without reading the bundles for them.
func (c *check) scale() *loadmodel.Scale {
	if c.load != nil {
		return c.load.Scale
	}
	return loadmodel.NewScale(c.snap)
}

// carried returns a broker's traffic once the moves allowed so far are done.
func (c *check) carried(broker int) loadmodel.Traffic {
	return c.model().AllTraffic(broker).Plus(c.received[broker]).Minus(c.shed[broker])
}

// shift transfers the traffic of an allowed move from its source to its destination, so that carried reflects it.
func (c *check) shift(d *plan.Decision) {
	t, _ := c.trafficOf(d)
	from, to := c.snap.BrokerIndex(d.Source), c.snap.BrokerIndex(d.Destination)
	c.shed[from], c.received[to] = c.shed[from].Plus(t), c.received[to].Plus(t)
	c.backlogs[to] = c.backlogs[to].Plus(c.backlogOf(d))
}

// value returns a load metric of a broker with the given traffic. Rates are scaled to the capacity of the largest
// broker.
func (c *check) value(by Figure, broker int, t loadmodel.Traffic) float64 {
	switch by {
	case Throughput, Traffic:
		return t.Bytes() / c.model().Size(broker)
	case MsgRate:
		return t.Messages / c.model().Size(broker)
	}
	return c.model().UtilizationAt(broker, t)
}

// trafficOf returns what moves with a bundle: its measured traffic, or else what the decision states.
func (c *check) trafficOf(d *plan.Decision) (t loadmodel.Traffic, known bool) {
	if i := c.snap.BundleIndex(d.Bundle); i >= 0 && c.snap.Bundles[i].Known {
		return c.model().Bundle(i), true
	}
	if !measured(d.Throughput) || !measured(d.MsgRate) {
		return t, false
	}
	half := min(d.Throughput, mostLoad) / 2
	return loadmodel.Traffic{BytesIn: half, BytesOut: half, Messages: min(d.MsgRate, mostLoad)}, half > 0 || d.MsgRate > 0
}

// throughputOf returns the bytes/s that a move uses of the budget: the higher of measured and stated.
func (c *check) throughputOf(d *plan.Decision) float64 {
	t, _ := c.trafficOf(d)
	if measured(d.Throughput) {
		return max(t.Bytes(), min(d.Throughput, mostLoad))
	}
	return t.Bytes()
}

// topicsOf returns how many topics move with a bundle.
func (c *check) topicsOf(d *plan.Decision) int64 {
	n := d.Topics
	if i := c.snap.BundleIndex(d.Bundle); n <= 0 && i >= 0 {
		n = c.snap.Bundles[i].Stats.Topics
	}
	return clamp(n)
}

// mostLoad caps a stated load, in bytes/s or msg/s, so that sums stay finite. No real cluster comes near it.
const mostLoad = 1e18

// measured reports whether x is a valid measurement: finite and not negative.
func measured(x float64) bool { return x >= 0 && !math.IsInf(x, 1) }

// clamp bounds a reported count, so that an invalid report cannot make a sum negative or overflow it.
func clamp(n int64) int64 { return min(max(n, 0), 1<<40) }
