package loadmodel

import (
	"math"
	"time"

	"github.com/ballast-lb/ballast/balance/load"
)

// This file keeps each broker's NIC sums. The package comment explains why, and nicprice.go fits the price from them.

const (
	// nicWindow is the most time that the sums stand for. Older reports fade as new ones are added.
	nicWindow = 15 * time.Minute
	// nicTolerance is the fraction of NIC usage by which a report can differ from the sums and still agree with them.
	nicTolerance = 0.1
	// guessMillis is the length of sums that stand in for a broker's first measurement.
	guessMillis = 1
)

// nicSums adds arithmetic to the stored form.
type nicSums load.NICSums

// nicSumsOf returns the sums of a usage and a traffic that last for some ms.
func nicSumsOf(usage Vector, t Traffic, millis int64) nicSums {
	return nicSums{Millis: millis, Traffic: [2]float64{t.BytesIn, t.BytesOut},
		Usage: [2]float64{significant(usage[BandwidthIn]), significant(usage[BandwidthOut])}}
}

func (n nicSums) traffic() Traffic { return Traffic{BytesIn: n.Traffic[0], BytesOut: n.Traffic[1]} }
func (n nicSums) usage() Vector    { return Vector{BandwidthIn: n.Usage[0], BandwidthOut: n.Usage[1]} }

// plus returns the sums over the reports of both.
func (n nicSums) plus(more nicSums) nicSums {
	weight := ratio(float64(more.Millis), float64(n.Millis+more.Millis))
	for i := range n.Usage {
		n.Usage[i] = significant(n.Usage[i] + weight*(more.Usage[i]-n.Usage[i]))
		n.Traffic[i] = significant(n.Traffic[i] + weight*(more.Traffic[i]-n.Traffic[i]))
	}
	n.Millis = min(n.Millis+more.Millis, nicWindow.Milliseconds())
	return n
}

// agrees reports whether the sums predict the usage of other reports from their traffic.
func (n nicSums) agrees(p *prices, other nicSums) bool {
	before, now := p.Cost(n.traffic()), p.Cost(other.traffic())
	var difference, highest float64
	for r := BandwidthIn; r <= BandwidthOut; r++ {
		predicted := now[r] + residual(n.usage()[r], before[r], now[r])
		difference = max(difference, math.Abs(other.usage()[r]-predicted))
		highest = max(highest, other.usage()[r], predicted)
	}
	return difference <= nicTolerance*highest
}

// distance is how far the usage is from the cost of the traffic, apart from protocol overhead. Each direction adds up
// to 1.
func (n nicSums) distance(p nicPrice) (sum float64) {
	const overhead = 1.25
	for r, cost := range p.cost(n.traffic()) {
		usage := n.usage()[r]
		sum += ratio(math.Abs(usage-clamp(usage, cost, overhead*cost)), max(usage, cost))
	}
	return sum
}

// rescaleNIC follows a change of a broker's NIC speed. An estimate shows only utilization, so its sums are converted.
// Others start again.
func rescaleNIC(b *load.BrokerHistory, limit Vector) {
	for r := BandwidthIn; r <= BandwidthOut; r++ {
		switch {
		case b.Limit[r] == limit[r]:
			continue
		case b.Estimated && b.Limit[r] > 0:
			b.NIC.Usage[r-BandwidthIn] *= limit[r] / b.Limit[r]
		default:
			b.NIC = load.NICSums{}
		}
		b.NICOutliers = load.NICSums{}
	}
}

// sumNICs adds each broker's latest report to its sums, or to its outliers.
func (s *step) sumNICs(p *prices) {
	interval := UsageInterval(s.snap.Settings)
	elapsed := min(max(s.snap.Now-s.past.At, 1), interval) // a report says nothing about the time before its interval
	for i, x := range s.latest {
		if !x.ok {
			continue
		}
		b, sums := &s.brokers[i], s.averaged(i).nic
		report := nicSumsOf(x.usage, x.traffic, elapsed)
		outliers := nicSums(b.NICOutliers).plus(report)
		b.NICOutliers = load.NICSums{}
		switch {
		case s.afterOutage() && sums.Millis < 2*interval: // they may have begun in it
			sums = nicSumsOf(quorumPrice(s.h.WriteQuorum).cost(x.traffic), x.traffic, interval)
		case x.precedesMeasurement() && sums.Millis < 2*interval:
			sums = nicSumsOf(quorumPrice(s.h.WriteQuorum).cost(x.traffic), x.traffic, guessMillis)
		case s.first, s.halfLife <= 0, s.outranks(report, sums):
			sums = x.nic
		case s.distorted(i), x.precedesMeasurement():
		case sums.agrees(p, report):
			sums = sums.plus(report)
		case sums.agrees(p, outliers): // their errors have canceled out
			sums = sums.plus(outliers)
		case outliers.Millis >= 2*interval && b.MovedAt == 0: // no offset between the timers lasts that long
			sums = outliers
			s.noteNICChange(i)
		default:
			b.NICOutliers = load.NICSums(outliers)
		}
		b.NIC = load.NICSums(sums)
	}
}

// outranks reports whether one report is a better start than sums that hold hardly more bytes, as after the start of
// Ballast or of the traffic. The write quorum decides between them.
func (s *step) outranks(report, sums nicSums) bool {
	held := sums.traffic().Bytes() * float64(sums.Millis)
	if held >= report.traffic().Bytes()*float64(SettlingTime(s.snap.Settings)) {
		return false
	}
	expected := quorumPrice(s.h.WriteQuorum)
	if sums.Millis == guessMillis { // any report that covers the traffic is better, because it has the overhead too
		return report.usage()[BandwidthIn] >= (1-nicTolerance)*expected.cost(report.traffic())[BandwidthIn]
	}
	return report.distance(expected) < sums.distance(expected)-nicTolerance
}

// distorted reports whether a broker's report can cover an outage or a relief. Resent messages and backlogs then
// separate its NIC usage from its traffic.
func (s *step) distorted(broker int) bool {
	return s.afterOutage() || s.catchingUp(broker) || reportsBacklog(s.snap, s.brokers[broker].Delay)
}

func (s *step) afterOutage() bool {
	return s.outageAt != 0 && s.snap.Now-s.outageAt < SettlingTime(s.snap.Settings)
}

// noteNICChange has the restarted sums of a broker stored for other processes, unless its NIC is nearly idle.
func (s *step) noteNICChange(broker int) {
	before, now := s.averaged(broker).nic.usage(), s.latest[broker].usage
	for r := BandwidthIn; r <= BandwidthOut; r++ {
		if max(before[r], now[r]) > notable*s.capacity(broker)[r] {
			s.h.Revision = s.past.Revision + 1
		}
	}
}
