package loadmodel

import (
	"cmp"
	"slices"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// Projection is the upper view with client traffic multiplied. It prices any traffic on present and future brokers,
// so predictions need no invented load reports.
type Projection struct {
	model  *Model
	factor float64
}

// Project returns the projection for a positive multiple of the client traffic. m must not change while it is in use.
func (m *Model) Project(factor float64) *Projection {
	return &Projection{model: m.Upper(), factor: factor}
}

// Bundle returns a bundle's projected traffic.
func (p *Projection) Bundle(bundle int) Traffic { return p.model.Bundle(bundle).Times(p.factor) }

// Traffic returns a broker's projected client traffic.
func (p *Projection) Traffic(broker int) Traffic { return p.model.Traffic(broker).Times(p.factor) }

// Machine is a present or future broker without its client traffic.
type Machine struct {
	Like int // the broker whose capacity and memory usage it has

	scale *Scale
	other Traffic // that is not its clients'
	base  Vector  // usage without clients
}

// Machine returns a registered broker.
func (p *Projection) Machine(broker int) Machine {
	m := p.model
	x := Machine{Like: broker, scale: m.Scale, other: m.AllTraffic(broker).Minus(m.Traffic(broker))}
	for r, cost := range m.Cost(x.other) {
		fixed := m.Fixed[broker][r] // if negative, its traffic is cheaper than the price, and more of it stays so
		x.base[r] = max(0, fixed) + min(0, fixed)*p.factor + cost
	}
	return x
}

// NewMachine returns a broker that has yet to join. It has the median size and the median usage without clients.
func (p *Projection) NewMachine() Machine {
	m := p.model
	var known []Machine
	for i := range m.Capacity {
		if m.Known(i) {
			known = append(known, p.Machine(i))
		}
	}
	x := Machine{scale: m.Scale}
	if len(known) == 0 {
		return x
	}
	slices.SortStableFunc(known, func(a, b Machine) int {
		return cmp.Or(cmp.Compare(m.Size(a.Like), m.Size(b.Like)), cmp.Compare(a.Memory(), b.Memory()))
	})
	x.Like = known[(len(known)-1)/2].Like
	values := make([]float64, len(known))
	for r := range x.base {
		for i := range known {
			values[i] = known[i].base[r]
		}
		x.base[r] = max(0, median(values, 0))
	}
	return x
}

// Usage returns the weighted usage of the busiest resource that follows traffic, as a fraction. It can exceed 1.
func (x *Machine) Usage(clients Traffic) float64 {
	usage, _ := x.scale.peak(x.Like, x.base, clients)
	return usage
}

// Memory returns the weighted utilization of heap or direct memory, as a fraction. Traffic does not predict it.
func (x *Machine) Memory() float64 { return x.scale.memory[x.Like] }

// Utilization returns the higher of Usage and Memory.
func (x *Machine) Utilization(clients Traffic) float64 { return max(x.Usage(clients), x.Memory()) }

// Room returns the multiple of the traffic at which Usage reaches a level; +Inf if the traffic costs nothing.
func (x *Machine) Room(clients Traffic, level float64) float64 {
	return x.scale.fit(x.Like, x.base, x.scale.Cost(clients), level)
}

// Report is for strategies that read load reports. It writes into d what the broker would report after carrying the
// traffic for a long time, and returns its history with matching averages.
func (x *Machine) Report(clients Traffic, d *event.BrokerLoadData, h loadstate.BrokerHistory) loadstate.BrokerHistory {
	cost, t := x.scale.Cost(clients), clients.Plus(x.other)
	if h.BackgroundSince == 0 { // the upper view gave it to the bundles
		h.Background = 0
	}
	h.State, h.MismatchSince, h.SettlingSince, h.MovedAt, h.Shed = loadstate.Consistent, 0, 0, 0, Vector{}
	for r, u := range [Resources]*event.ResourceUsage{&d.CPU, &d.BandwidthIn, &d.BandwidthOut} {
		if h.Usage[r] = max(0, x.base[r]+cost[r]); u.Limit > 0 {
			h.Limit[r] = x.scale.Capacity[x.Like][r]
			*u = event.ResourceUsage{Usage: h.Usage[r], Limit: h.Limit[r]}
		}
	}
	h.Traffic, h.Attributed, h.Surplus, h.CPU = t.rates(), t.CPU, Vector{}, loadstate.CPUHistory{}
	h.Unbatched = ratio(t.Unbatched, t.Messages)
	h.NIC = loadstate.NICSums(nicSumsOf(h.Usage, t, h.NIC.Millis))
	d.MsgThroughputIn, d.MsgThroughputOut, d.MsgThroughputEMA = t.BytesIn, t.BytesOut, t.Bytes()
	d.MsgRateIn = t.Messages * ratio(t.BytesIn, t.Bytes())
	d.MsgRateOut = t.Messages - d.MsgRateIn
	d.WeightedMaxEMA = x.Utilization(clients)
	d.MaxResourceUsage = d.WeightedMaxEMA
	return h
}
