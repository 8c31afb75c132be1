package loadmodel

import "github.com/ballast-lb/ballast/topics/event"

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
	b, c, t := &m.snap.Brokers[broker], &m.cpu[broker], m.AllTraffic(broker)
	fixed := m.Fixed[broker]
	if fixed[CPU] += m.bend(broker, t); c.At != 0 {
		fixed[CPU] = c.Used - m.Cost(t)[CPU]
	}
	x, r := m.peak(broker, fixed, t)
	o := Observation{x, [Resources]event.Resource{event.CPU, event.BandwidthIn, event.BandwidthOut}[r], FromReport,
		b.LoadHeard}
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
	return m.snap.History.Brokers[m.snap.Brokers[broker].ID].MovedAt != 0 || m.accounts[broker].changed
}
