package loadmodel

import (
	"math"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/topics/event"
)

// sample is one broker's usage and the traffic that caused it.
type sample struct {
	ok           bool
	unitless     bool   // the broker reports only an overall utilization, which stands in for CPU
	usage, limit Vector // a limit of 0 is unknown
	measured     [Resources]bool
	traffic      Traffic
	background   bool  // some of its CPU was put down to the broker itself, which can be too much
	since        int64 // Unix ms when its averages began, if it has any
}

// samplesOf reads the latest report of each broker.
func samplesOf(snap *balance.Snapshot) []sample {
	samples, nic := make([]sample, len(snap.Brokers)), impliedNIC(snap)
	for i := range samples {
		b, s := &snap.Brokers[i], &samples[i]
		s.traffic, s.ok = Reported(b)
		all, _ := b.Resources()
		for r, u := range [Resources]event.ResourceUsage{all.CPU, all.BandwidthIn, all.BandwidthOut} {
			if !valid(u.Limit) || significant(u.Limit) == 0 {
				continue
			}
			s.limit[r] = u.Limit
			if valid(u.Usage) {
				s.usage[r], s.measured[r] = u.Usage, true
			}
		}
		if b.Estimated {
			s.inferBandwidth(nic)
		}
		if s.limit == (Vector{}) && b.Load != nil && valid(b.Load.WeightedMaxEMA) {
			s.usage[CPU], s.limit[CPU], s.measured[CPU] = 100*b.Load.WeightedMaxEMA, 100, true
			s.unitless = true
		}
	}
	return samples
}

// percentOnly is the limit of a resource whose usage was estimated from a percentage.
const percentOnly = 100

// impliedNIC returns the kbit/s that make the percentages of estimated brokers match their inbound traffic. It is one
// figure for all of them, rounded down to a power of two, because one reading is too noisy to tell brokers apart.
func impliedNIC(snap *balance.Snapshot) float64 {
	var speeds []float64
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		if t, _ := Reported(b); b.Estimated && b.Load != nil && b.Load.BandwidthIn.Limit == percentOnly && !t.Idle() {
			if speed := ratio(t.BytesIn*kbitPerByte*percentOnly, b.Load.BandwidthIn.Usage); speed > 1 && valid(speed) {
				speeds = append(speeds, speed)
			}
		}
	}
	return math.Exp2(math.Floor(math.Log2(median(speeds, 1e7))))
}

// inferBandwidth converts percentages to kbit/s.
func (s *sample) inferBandwidth(nic float64) {
	for _, r := range [...]int{BandwidthIn, BandwidthOut} {
		if s.limit[r] == percentOnly {
			s.usage[r], s.limit[r] = s.usage[r]*nic/percentOnly, nic
		}
	}
}

// averaged returns a sample with the history's averages in place of the latest values, and without the CPU that is
// attributed to bundles or to the host, or that readings refute.
func averaged(s sample, h *load.BrokerHistory) sample {
	s.usage, s.traffic, s.since = h.Usage, AverageTraffic(*h), h.Since
	s.background = h.Background > 0
	s.usage[CPU] = max(0, s.usage[CPU]-h.Attributed-h.Background-h.CPU.Overpriced)
	return s
}

// fixedUsage is the usage of a broker that no bundle accounts for, given its averaged sample. It is negative if its
// traffic is cheaper than the price, and that discount shrinks with the latest traffic. NIC usage that has fallen far
// below its average is taken from the latest report, because moves can freeze the averages at the messages that clients
// resent after an outage.
func fixedUsage(p *prices, average sample, latest *sample, h *load.BrokerHistory) (fixed Vector) {
	now := p.Cost(latest.traffic)
	for r, cost := range p.Cost(average.traffic) {
		if average.measured[r] {
			fixed[r] = average.usage[r] - cost
			fixed[r] = max(fixed[r], fixed[r]*min(1, ratio(now[r], cost)))
		}
		if r != CPU && average.usage[r] > mismatchFactor*latest.usage[r] {
			fixed[r] = min(fixed[r], max(0, latest.usage[r]-now[r]))
		}
	}
	fixed[CPU] += min(h.Background, h.Usage[CPU]-h.Attributed)
	return fixed
}

// AverageTraffic is the traffic that a broker's averaged usage belongs to. It lags moves as that usage does.
func AverageTraffic(h load.BrokerHistory) Traffic { return trafficFrom(h.Traffic) }

func meanTraffic(samples []sample) Traffic {
	sum, n := Traffic{}, 0.0
	for i := range samples {
		if samples[i].ok {
			sum, n = sum.Plus(samples[i].traffic), n+1
		}
	}
	return sum.Times(ratio(1, n))
}
