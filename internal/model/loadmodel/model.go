package loadmodel

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/topics/event"
)

// Model is the load of every broker in a snapshot, plus any moves applied to it. Traffic is booked on a bundle's
// current owner, so a move shows at once and not when the brokers next report. A Model is not safe for concurrent use.
type Model struct {
	*Scale

	readings Readings
	extra    []float64   // by bundle: further CPU; nil unless this is the upper view
	accounts []account   // by broker
	moved    map[int]int // bundle to broker
	pools    *pools      // computed on first use
}

// Of builds the model of an indexed snapshot in one pass over its bundles.
func Of(snap *balance.Snapshot) *Model {
	scale := NewScale(snap)
	readings := ReadingsOf(scale.snap)
	return &Model{Scale: scale, readings: readings, accounts: book(readings, scale.brokers), moved: map[int]int{}}
}

// Traffic returns a broker's client traffic. System topics, Ballast's among them, are left out.
func (m *Model) Traffic(broker int) Traffic { return m.accounts[broker].clients }

// AllTraffic also counts system topics and whatever the broker reports beyond its bundles.
func (m *Model) AllTraffic(broker int) Traffic { return m.accounts[broker].all() }

// Bundle returns a bundle's traffic. Without statistics it is an equal part of what its owner reports beyond the
// measured bundles.
func (m *Model) Bundle(bundle int) Traffic {
	b, r := &m.snap.Bundles[bundle], m.readings.Of(bundle)
	if owner := m.snap.BrokerIndex(b.Owner); r.unknown() && owner >= 0 && event.IsOrdinary(b.Name) {
		r.Traffic = r.Traffic.Plus(m.accounts[owner].estimate)
	}
	if !m.upper {
		return r.Traffic.Plus(r.CatchUp)
	}
	r.Traffic.CPU += m.extra[bundle]
	return r.Traffic
}

// Overloaded reports whether a broker is above the overload threshold. That is so at once when it reports more than
// the bundles that have left it since can account for.
func (m *Model) Overloaded(broker int) bool {
	return m.Known(broker) && m.Utilization(broker) > m.Threshold
}

// Load returns the quantity that is balanced, as a fraction of the broker's capacity.
func (m *Model) Load(broker int) float64 { return m.LoadAt(broker, m.Traffic(broker)) }

// Utilization returns the weighted usage of a broker's busiest resource, as a fraction.
func (m *Model) Utilization(broker int) float64 { return m.UtilizationWith(broker, Traffic{}) }

// UtilizationWith returns the broker's utilization if it received more traffic.
func (m *Model) UtilizationWith(broker int, more Traffic) float64 {
	return m.UtilizationAt(broker, m.AllTraffic(broker).Plus(more))
}

// Pressure ranks placements: it is the broker's load with the given client traffic, plus a steep penalty on utilization
// above the overload threshold. The penalty is left out where traffic does not explain the CPU readings.
func (m *Model) Pressure(broker int, clients Traffic) float64 {
	const penalty = 100
	x := m.LoadAt(broker, clients)
	if m.cpuExplained || m.upper {
		x += penalty * max(0, m.UtilizationAt(broker, clients.Plus(m.accounts[broker].other))-m.Threshold)
	}
	return x
}

// Owner returns the broker that a bundle is booked on, or -1.
func (m *Model) Owner(bundle int) int {
	if to, ok := m.moved[bundle]; ok {
		return to
	}
	return m.snap.BrokerIndex(m.snap.Bundles[bundle].Owner)
}

// Move books a bundle on another broker, or on none if to is -1. A bundle of -1 is ignored.
func (m *Model) Move(bundle, to int) {
	if bundle < 0 {
		return
	}
	t, from := m.Bundle(bundle), m.Owner(bundle)
	booked := func(broker int) *Traffic {
		if m.accounts[broker].changed = true; event.IsOrdinary(m.snap.Bundles[bundle].Name) {
			return &m.accounts[broker].clients
		}
		return &m.accounts[broker].other
	}
	if from >= 0 {
		*booked(from) = booked(from).Minus(t)
	}
	if to >= 0 {
		*booked(to) = booked(to).Plus(t)
	}
	if from >= 0 && to >= 0 && !m.upper {
		catchUp := m.readings.Of(bundle).CatchUp
		m.accounts[from].catchUp = m.accounts[from].catchUp.Minus(catchUp)
		m.accounts[to].catchUp = m.accounts[to].catchUp.Plus(catchUp)
	}
	m.moved[bundle] = to
	if p := m.pools; p != nil && (from < 0 || to < 0 || p.of[from] != p.of[to]) {
		m.pools = &pools{of: p.of}
	}
}

// Apply books the transfers and unloads among the decisions and returns m. A bundle without a destination only leaves.
func (m *Model) Apply(decisions []plan.Decision) *Model {
	for i := range decisions {
		if d := &decisions[i]; d.Action == plan.Transfer || d.Action == plan.Unload {
			m.Move(m.snap.BundleIndex(d.Bundle), m.snap.BrokerIndex(d.Destination))
		}
	}
	return m
}

// Exclude leaves brokers, such as draining ones, out of fair shares and the imbalance. It returns m.
func (m *Model) Exclude(ids ...string) *Model {
	for _, id := range ids {
		if i := m.snap.BrokerIndex(id); i >= 0 {
			m.accounts[i].excluded, m.pools = true, nil
		}
	}
	return m
}

// Clone returns a model on which moves can be tried without changing m.
func (m *Model) Clone() *Model {
	return &Model{Scale: m.Scale, accounts: slices.Clone(m.accounts), moved: maps.Clone(m.moved), pools: m.pools,
		readings: m.readings, extra: m.extra}
}

// Observation is a broker's utilization as displays show it.
type Observation struct {
	Utilization float64 // fraction
	Resource    event.Resource
	Source      Source
	At          int64 // Unix ms of the reading or report
}

// Source says where an Observation comes from.
type Source string

// The sources of an observation.
const (
	FromProcess Source = "process"    // readings of the broker's process, plus its host's other work
	FromReport  Source = "report"     // its load reports, and any traffic samples
	Predicted   Source = "prediction" // those, and the moves that they do not cover yet
)

// Observed returns a broker's utilization with its CPU as the latest readings show it, whatever has moved since.
func (m *Model) Observed(broker int) Observation {
	c, t, fixed := &m.brokers[broker].h.CPU, m.AllTraffic(broker), m.Fixed[broker]
	if fixed[CPU] += m.bend(broker, t); c.At != 0 {
		fixed[CPU] = c.Used - m.Cost(t)[CPU]
	}
	x, r := m.peak(broker, fixed, t)
	o := Observation{x, [Resources]event.Resource{event.CPU, event.BandwidthIn, event.BandwidthOut}[r], FromReport,
		m.brokers[broker].LoadHeard}
	switch memory, kind := m.Memory(broker); {
	case memory > x:
		o.Utilization, o.Resource = memory, kind
	case r == CPU && c.At != 0:
		o.Source, o.At = FromProcess, c.At
	case m.Unsettled(broker):
		o.Source = Predicted
	}
	return o
}

// Unsettled reports whether bundles have left or joined a broker that its load data may not cover yet.
func (m *Model) Unsettled(broker int) bool {
	return m.brokers[broker].h.MovedAt != 0 || m.accounts[broker].changed
}
