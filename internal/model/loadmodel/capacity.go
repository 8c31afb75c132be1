package loadmodel

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/topics/event"
)

// Brokers can report a wrong capacity, or only a percentage. This file corrects copies of their reports before anything
// reads them, so that every reader sees the same. limits.go lowers a capacity to what a broker was seen to serve.

// overrides are the capacities that an operator has stated, by broker id or "*".
type overrides map[string]load.Capacity

func (o overrides) of(broker string) load.Capacity {
	if c, named := o[broker]; named {
		return c
	}
	return o["*"]
}

// adoptedCapacities are the brokers' capacities in another process's history, by broker id. An estimate shows only
// utilization, so without them a process that has heard no broker yet would take unequal brokers for equal ones.
type adoptedCapacities map[string]Vector

// correctCapacities applies the adopted capacities, and then the operator's.
func (t *Tracker) correctCapacities(snap *balance.Snapshot) {
	if len(t.adopted)+len(t.capacities) == 0 {
		return
	}
	maps.DeleteFunc(t.adopted, func(id string, _ Vector) bool { return len(snap.Brokers) > 0 && snap.BrokerIndex(id) < 0 })
	snap.Brokers, snap.Load = slices.Clone(snap.Brokers), slices.Clone(snap.Load)
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		t.adopted.apply(b)
		if len(t.capacities) > 0 {
			override(b, t.capacities.of(b.ID), weightsOf(snap, t.weights))
		}
		if at := snap.LoadIndex(b.ID); at >= 0 && b.Load != nil {
			snap.Load[at].Data = *b.Load
		}
	}
}

// apply converts a broker's estimate to its adopted capacities, keeping each utilization. One that has joined since
// gets the median. It forgets the capacities of a broker that publishes its own.
func (adopted adoptedCapacities) apply(b *balance.Broker) {
	if !b.Estimated || b.Load == nil {
		if _, ok := b.Resources(); ok {
			delete(adopted, b.ID)
		}
		return
	}
	b.Load = new(*b.Load)
	for r, u := range [Resources]*event.ResourceUsage{&b.Load.CPU, &b.Load.BandwidthIn, &b.Load.BandwidthOut} {
		capacity := adopted[b.ID][r]
		if capacity == 0 && u.Limit == percentOnly {
			capacity = adopted.median(r)
		}
		if capacity > 0 && u.Limit > 0 {
			*u = event.ResourceUsage{Usage: u.Usage * capacity / u.Limit, Limit: capacity}
		}
	}
}

func (adopted adoptedCapacities) median(resource int) float64 {
	var all []float64
	for _, capacity := range adopted {
		all = append(all, capacity[resource])
	}
	return median(all, 0)
}

// override sets the capacities in each kind of report that a broker has.
func override(b *balance.Broker, c load.Capacity, weights load.Weights) {
	if b.Local != nil {
		d := *b.Local
		setCapacities(c, &d.CPU, &d.Memory, &d.DirectMemory, &d.BandwidthIn, &d.BandwidthOut)
		b.Local = &d
	}
	if b.Report != nil && b.Report.SystemResourceUsage != nil {
		report, u := *b.Report, *b.Report.SystemResourceUsage
		setCapacities(c, &u.CPU, &u.Memory, &u.DirectMemory, &u.BandwidthIn, &u.BandwidthOut)
		b.Report, report.SystemResourceUsage = &report, &u
	}
	if b.Load != nil {
		overrideLoadData(b, c, weights)
	}
}

// overrideLoadData also rescales the figures that the broker computed from its own capacities.
func overrideLoadData(b *balance.Broker, c load.Capacity, weights load.Weights) {
	before, _ := b.Resources()
	d := *b.Load
	setCapacities(c, &d.CPU, &d.Memory, &d.DirectMemory, &d.BandwidthIn, &d.BandwidthOut)
	if b.Estimated { // its usage is only known relative to a guessed capacity
		d.CPU.Usage *= ratio(d.CPU.Limit, before.CPU.Limit)
		d.Memory.Usage *= ratio(d.Memory.Limit, before.Memory.Limit)
		d.DirectMemory.Usage *= ratio(d.DirectMemory.Limit, before.DirectMemory.Limit)
		if c.BandwidthIn > 0 {
			d.BandwidthIn.Usage = max(d.BandwidthIn.Usage, d.MsgThroughputIn*kbitPerByte)
		}
		if c.BandwidthOut > 0 {
			d.BandwidthOut.Usage = max(d.BandwidthOut.Usage, d.MsgThroughputOut*kbitPerByte)
		}
	}
	b.Load = &d
	after, _ := b.Resources()
	if after == before {
		return
	}
	lag := 1.0
	if was := load.WeightedMax(before, weights); was > 0 {
		lag = d.WeightedMaxEMA / was
	}
	d.WeightedMaxEMA = lag * load.WeightedMax(after, weights)
	d.MaxResourceUsage = load.WeightedMax(after, load.Weights{CPU: 1, DirectMemory: 1, BandwidthIn: 1, BandwidthOut: 1})
}

// setCapacities takes the resources in the order of load.Capacity's fields.
func setCapacities(c load.Capacity, resources ...*event.ResourceUsage) {
	for i, x := range [...]float64{c.CPU, c.Memory, c.DirectMemory, c.BandwidthIn, c.BandwidthOut} {
		if x > 0 {
			resources[i].Limit = x
		}
	}
}
