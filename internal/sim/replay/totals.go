package replay

import (
	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

// brokerTotals removes spikes from the traffic that brokers report. A topic loaded just before a statistics update
// divides its clients' backlog by a few milliseconds, which can multiply the broker's totals.
type brokerTotals map[string]brokerTotal

type brokerTotal struct {
	accepted   recording.Traffic
	receivedAt int64 // Unix ms when the broker last received a bundle
}

// filter appends the sample's brokers to out. For settling ms after a broker has received a bundle, totals above twice
// the expected ones are replaced by those.
func (t brokerTotals) filter(out []recording.Broker, s *recording.Sample, settling int64) []recording.Broker {
	for _, b := range s.Brokers {
		x := t[b.ID]
		if s.At-x.receivedAt <= settling && b.Traffic.Bytes() > 2*x.accepted.Bytes() {
			if expected := x.expected(s, b.ID); b.Traffic.Bytes() > 2*expected.Bytes() {
				b.Traffic = expected
			}
		}
		if b.Reporting {
			t[b.ID] = brokerTotal{b.Traffic, x.receivedAt}
		}
		out = append(out, b)
	}
	return out
}

// expected is the larger of the previous totals and the sum of the broker's bundles.
func (x brokerTotal) expected(s *recording.Sample, id string) recording.Traffic {
	var sum simulate.Traffic
	for i := range s.Bundles {
		if b := &s.Bundles[i]; b.Owner == id {
			sum = sum.Plus(trafficOf(b.Traffic))
		}
	}
	if sum.Throughput() < x.accepted.Bytes() {
		return x.accepted
	}
	return recording.TrafficOf(sum.MsgIn, sum.MsgOut, sum.BytesIn, sum.BytesOut)
}
