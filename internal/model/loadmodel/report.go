package loadmodel

import (
	"math"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// report is one broker's usage and the traffic that caused it.
type report struct {
	ok              bool
	unitless        bool   // the broker reports only an overall utilization, which stands in for CPU
	guessedNIC      bool   // its NIC usage was converted from a percentage at a guessed speed
	usage, capacity Vector // a capacity of 0 is unknown
	measured        [Resources]bool
	traffic         Traffic
	background      bool    // some of its CPU was put down to the broker itself, which can be too much
	nic             nicSums // the NIC usage and traffic that its NIC is judged by
}

// reportsOf reads the latest report of each broker.
func reportsOf(snap *balance.Snapshot) []report {
	reports, nic := make([]report, len(snap.Brokers)), impliedNIC(snap)
	for i := range reports {
		b, s := &snap.Brokers[i], &reports[i]
		s.traffic, s.ok = Reported(b)
		all, _ := b.Resources()
		for r, u := range [Resources]event.ResourceUsage{all.CPU, all.BandwidthIn, all.BandwidthOut} {
			if !valid(u.Limit) || significant(u.Limit) == 0 {
				continue
			}
			s.capacity[r] = u.Limit
			if valid(u.Usage) {
				s.usage[r], s.measured[r] = u.Usage, true
			}
		}
		if s.guessedNIC = b.Estimated; b.Estimated {
			s.inferBandwidth(nic)
		}
		if s.capacity == (Vector{}) && b.Load != nil && valid(b.Load.WeightedMaxEMA) {
			s.usage[CPU], s.capacity[CPU], s.measured[CPU] = 100*b.Load.WeightedMaxEMA, 100, true
			s.unitless = true
		}
		s.nic = nicSumsOf(s.usage, s.traffic, UsageInterval(snap.Settings))
	}
	return reports
}

// noCPU is the percent of one core below which a broker has not measured yet: its first figure is a mean since 1970.
const noCPU = 0.01

// percentOnly is the capacity of a resource whose usage was estimated from a percentage.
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
func (s *report) inferBandwidth(nic float64) {
	for _, r := range [...]int{BandwidthIn, BandwidthOut} {
		if s.capacity[r] == percentOnly {
			s.usage[r], s.capacity[r] = s.usage[r]*nic/percentOnly, nic
		}
	}
}

// averaged returns a report with the history's averages in place of the latest values, and without the CPU that is
// attributed to bundles or to the host, or that readings refute. quorum is History.WriteQuorum.
func averaged(s report, h *loadstate.BrokerHistory, quorum float64) report {
	s.usage, s.traffic, s.nic = h.Usage, averageTraffic(*h), storedSums(s, h)
	if !s.guessedNIC { // or its capacity is expressed in the same guess
		s.nic = s.nic.judged(quorum)
	}
	s.background = h.Background > 0
	s.usage[CPU] = max(0, s.usage[CPU]-h.Attributed-h.Background-h.CPU.Overpriced)
	return s
}

// fixedUsage is the usage of a broker that no bundle accounts for, given its averaged report.
func fixedUsage(p *prices, average report, latest *report, h *loadstate.BrokerHistory) (fixed Vector) {
	usage, cost, now := average.nic.usage(), p.Cost(average.nic.traffic()), p.Cost(latest.traffic)
	usage[CPU], cost[CPU] = average.usage[CPU], p.Cost(average.traffic)[CPU]
	for r := range fixed {
		if average.measured[r] {
			fixed[r] = residual(usage[r], cost[r], now[r])
		}
		if r != CPU && usage[r] > mismatchFactor*latest.usage[r] { // other usage of the NIC may have ended
			fixed[r] = min(fixed[r], max(0, latest.usage[r]-now[r]))
		}
	}
	fixed[CPU] += min(h.Background, h.Usage[CPU]-h.Attributed)
	return fixed
}

// residual is the part of a usage that the cost of its traffic does not explain. It is negative if that traffic was
// cheaper than the price, and such a discount shrinks if the traffic costs less now.
func residual(usage, cost, costNow float64) float64 {
	if usage >= cost {
		return usage - cost
	}
	return (usage - cost) * min(1, ratio(costNow, cost))
}

// averageTraffic is the traffic that a broker's averaged usage belongs to. It lags moves as that usage does.
func averageTraffic(h loadstate.BrokerHistory) Traffic {
	return trafficFrom(h.Traffic).WithUnbatched(h.Unbatched)
}

func meanTraffic(reports []report) Traffic {
	sum, n := Traffic{}, 0.0
	for i := range reports {
		if reports[i].ok {
			sum, n = sum.Plus(reports[i].traffic), n+1
		}
	}
	return sum.Times(ratio(1, n))
}
