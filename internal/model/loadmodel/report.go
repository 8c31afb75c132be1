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

// reportOf reads a broker's latest report. nic is the speed that a percentage of an estimated broker refers to.
func reportOf(snap *balance.Snapshot, b *balance.Broker, nic float64) report {
	x := report{guessedNIC: b.Estimated}
	x.traffic, x.ok = Reported(b)
	all, _ := b.Resources()
	for r, u := range [Resources]event.ResourceUsage{all.CPU, all.BandwidthIn, all.BandwidthOut} {
		if !valid(u.Limit) || significant(u.Limit) == 0 {
			continue
		}
		x.capacity[r] = u.Limit
		if valid(u.Usage) {
			x.usage[r], x.measured[r] = u.Usage, true
		}
		if b.Estimated && r != CPU && u.Limit == percentOnly {
			x.usage[r], x.capacity[r] = x.usage[r]*nic/percentOnly, nic
		}
	}
	if x.capacity == (Vector{}) && b.Load != nil && valid(b.Load.WeightedMaxEMA) {
		x.usage[CPU], x.capacity[CPU], x.measured[CPU] = 100*b.Load.WeightedMaxEMA, 100, true
		x.unitless = true
	}
	x.nic = nicSumsOf(x.usage, x.traffic, UsageInterval(snap.Settings))
	return x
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

// averaged returns a broker's report with its averages in place of the latest values, and without the CPU that is
// attributed to bundles or to the host, or that readings refute. quorum is History.WriteQuorum.
func (b *broker) averaged(quorum float64) report {
	x := b.latest
	x.usage, x.traffic, x.nic = b.h.Usage, averageTraffic(&b.h), b.storedSums()
	if !x.guessedNIC { // or its capacity is expressed in the same guess
		x.nic = x.nic.judged(quorum)
	}
	x.background = b.h.Background > 0
	x.usage[CPU] = max(0, x.usage[CPU]-b.h.Attributed-b.h.Background-b.h.CPU.Overpriced)
	return x
}

// fixedUsage is the usage of a broker that no bundle accounts for, given its averaged report.
func (p *prices) fixedUsage(b *broker, average report) (fixed Vector) {
	usage, cost, now := average.nic.usage(), p.Cost(average.nic.traffic()), p.Cost(b.latest.traffic)
	usage[CPU], cost[CPU] = average.usage[CPU], p.Cost(average.traffic)[CPU]
	for r := range fixed {
		if average.measured[r] {
			fixed[r] = residual(usage[r], cost[r], now[r])
		}
		if r != CPU && usage[r] > mismatchFactor*b.latest.usage[r] { // other usage of the NIC may have ended
			fixed[r] = min(fixed[r], max(0, b.latest.usage[r]-now[r]))
		}
	}
	fixed[CPU] += min(b.h.Background, b.h.Usage[CPU]-b.h.Attributed)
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
func averageTraffic(h *loadstate.BrokerHistory) Traffic {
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
