package load

import "github.com/ballast-lb/ballast/topics/event"

// Cost is what traffic costs the broker that carries it, in the units of load reports. Memory does not follow the
// traffic.
//
// Deprecated: Cost attributes background load to traffic. Ballast no longer uses it.
type Cost struct {
	cpu, in, out float64 // percent of one core, kbit/s
	usage        float64 // fraction of the broker that carries it now
}

// CostOf is what a part of a broker's traffic costs it, from 0 to 1 of all: its usage is taken to be caused by its
// traffic.
func CostOf(d *event.BrokerLoadData, part float64) Cost {
	part = min(max(part, 0), 1)
	return Cost{cpu: max(d.CPU.Usage, 0) * part, in: max(d.BandwidthIn.Usage, 0) * part,
		out: max(d.BandwidthOut.Usage, 0) * part, usage: max(d.WeightedMaxEMA, 0) * part}
}

// On puts the cost on a broker: the same work is less for one with more cores or a faster network. Where no limit is
// known the broker counts as one like that which carries the traffic now.
func (c Cost) On(d *event.BrokerLoadData, w Weights) {
	before := resources(d)
	after := before
	after.CPU.Usage, after.BandwidthIn.Usage, after.BandwidthOut.Usage = max(before.CPU.Usage, 0)+c.cpu,
		max(before.BandwidthIn.Usage, 0)+c.in, max(before.BandwidthOut.Usage, 0)+c.out
	d.CPU, d.BandwidthIn, d.BandwidthOut = after.CPU, after.BandwidthIn, after.BandwidthOut
	if !(after.CPU.Limit > 0) && !(after.BandwidthIn.Limit > 0) && !(after.BandwidthOut.Limit > 0) {
		d.WeightedMaxEMA = max(d.WeightedMaxEMA, 0) + c.usage
		d.MaxResourceUsage += c.usage
		return
	}
	d.WeightedMaxEMA = max(d.WeightedMaxEMA, 0) + max(WeightedMax(after, w)-WeightedMax(before, w), 0)
	d.MaxResourceUsage += max(maxUsage(after)-maxUsage(before), 0)
}

// resources are the resources of load data as a load report has them.
func resources(d *event.BrokerLoadData) event.SystemResourceUsage {
	return event.SystemResourceUsage{CPU: d.CPU, Memory: d.Memory, DirectMemory: d.DirectMemory,
		BandwidthIn: d.BandwidthIn, BandwidthOut: d.BandwidthOut}
}

// Off takes the cost from the broker that carries the traffic now.
func (c Cost) Off(d *event.BrokerLoadData) {
	d.CPU.Usage, d.BandwidthIn.Usage, d.BandwidthOut.Usage = d.CPU.Usage-c.cpu, d.BandwidthIn.Usage-c.in,
		d.BandwidthOut.Usage-c.out
	d.WeightedMaxEMA -= c.usage
	d.MaxResourceUsage = max(d.MaxResourceUsage-c.usage, 0)
}
