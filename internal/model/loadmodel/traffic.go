package loadmodel

import (
	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/topics/event"
)

// The idle floor: traffic below all of these is not worth a move.
const (
	IdleMessages = 100     // messages/s, in and out
	IdleBytes    = 100_000 // bytes/s, in and out
	idleCPU      = 5       // percent of one core
)

// Traffic is what a bundle or broker handles per second. Outbound rates cover every subscription and replicator.
type Traffic struct {
	BytesIn, BytesOut float64
	Messages          float64 // in and out
	CPU               float64 // percent of one core beyond the price of the rates; can be negative
	// Unbatched is how many further messages would have as many entries at the cluster's usual batch size. It is negative
	// for larger batches.
	Unbatched float64
}

// Entries is what the broker's work follows: the entries in and out, counted as messages at the usual batch size.
func (t Traffic) Entries() float64 { return max(0, t.Messages+t.Unbatched) }

// WithUnbatched returns the traffic with a fraction more entries than at the usual batch size.
func (t Traffic) WithUnbatched(fraction float64) Traffic {
	t.Unbatched = fraction * t.Messages
	return t
}

func trafficFrom(rates [3]float64) Traffic {
	return Traffic{BytesIn: rates[0], BytesOut: rates[1], Messages: rates[2]}
}

func (t Traffic) rates() [3]float64 { return [...]float64{t.BytesIn, t.BytesOut, t.Messages} }

// Bytes is the throughput in both directions.
func (t Traffic) Bytes() float64 { return t.BytesIn + t.BytesOut }

// Plus returns the sum.
func (t Traffic) Plus(o Traffic) Traffic {
	return Traffic{t.BytesIn + o.BytesIn, t.BytesOut + o.BytesOut, t.Messages + o.Messages, t.CPU + o.CPU,
		t.Unbatched + o.Unbatched}
}

// Minus returns the difference, with no rate below zero.
func (t Traffic) Minus(o Traffic) Traffic {
	return Traffic{max(0, t.BytesIn-o.BytesIn), max(0, t.BytesOut-o.BytesOut), max(0, t.Messages-o.Messages),
		t.CPU - o.CPU, t.Unbatched - o.Unbatched}
}

// Times returns a multiple.
func (t Traffic) Times(k float64) Traffic {
	return Traffic{t.BytesIn * k, t.BytesOut * k, t.Messages * k, t.CPU * k, t.Unbatched * k}
}

// Idle reports whether the traffic is below the idle floor.
func (t Traffic) Idle() bool {
	return t.Messages < IdleMessages && t.Bytes() < IdleBytes && t.CPU < idleCPU
}

// TrafficOf returns the traffic in a bundle's statistics, or none if a rate is negative or not finite.
func TrafficOf(s *event.NamespaceBundleStats) Traffic {
	t, _ := fromStats(s)
	return t
}

// Reported returns a broker's own totals, system topics included, and false if it has no usable report.
func Reported(b *balance.Broker) (Traffic, bool) {
	switch {
	case b.Load != nil:
		return fromRates(b.Load.MsgThroughputIn, b.Load.MsgThroughputOut, b.Load.MsgRateIn, b.Load.MsgRateOut)
	case b.Local != nil:
		return fromRates(b.Local.MsgThroughputIn, b.Local.MsgThroughputOut, b.Local.MsgRateIn, b.Local.MsgRateOut)
	case b.Report != nil:
		var sum Traffic
		for i := range b.Report.BundleStats {
			sum = sum.Plus(TrafficOf(&b.Report.BundleStats[i].Stats))
		}
		return sum, true
	}
	return Traffic{}, false
}

func fromStats(s *event.NamespaceBundleStats) (Traffic, bool) {
	return fromRates(s.MsgThroughputIn, s.MsgThroughputOut, s.MsgRateIn, s.MsgRateOut)
}

func fromRates(bytesIn, bytesOut, messagesIn, messagesOut float64) (Traffic, bool) {
	if !valid(bytesIn) || !valid(bytesOut) || !valid(messagesIn) || !valid(messagesOut) {
		return Traffic{}, false
	}
	messages := significant(messagesIn + messagesOut)
	return Traffic{BytesIn: significant(bytesIn), BytesOut: significant(bytesOut), Messages: messages}, true
}
