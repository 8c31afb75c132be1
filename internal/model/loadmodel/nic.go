package loadmodel

import (
	"math"
	"time"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// This file keeps each broker's NIC sums. The package comment explains why, and nicprice.go fits the price from them.

const (
	// nicWindow is the most time that the sums stand for. Older reports fade as new ones are added.
	nicWindow = 15 * time.Minute
	// nicTolerance is the fraction of NIC usage by which a report can differ from the sums and still agree with them.
	nicTolerance = 0.1
)

// nicSums adds arithmetic to the stored form.
type nicSums loadstate.NICSums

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

// credible reports whether the NIC has received about every byte of some traffic. If not, it was measured before the
// traffic rose, is the wrong interface, or misses clients on the broker's own host, who are remote after a move.
func (n nicSums) credible() bool {
	return n.traffic().BytesIn > 0 && n.usage()[BandwidthIn] >= (1-notable)*kbitPerByte*n.traffic().BytesIn
}

// judged returns the sums, or if they are not credible, those that the traffic and the write quorum call for.
func (n nicSums) judged(quorum float64) nicSums {
	if n.credible() {
		return n
	}
	least := quorumPrice(quorum).cost(n.traffic())
	n.Usage = [2]float64{max(n.Usage[0], least[BandwidthIn]), max(n.Usage[1], least[BandwidthOut])}
	return n
}

// rescaleNIC follows a change of a broker's NIC speed. An estimate shows only utilization, so its sums are converted.
// Others start again.
func rescaleNIC(b *loadstate.BrokerHistory, capacity Vector) {
	for r := BandwidthIn; r <= BandwidthOut; r++ {
		switch {
		case b.Limit[r] == capacity[r]:
			continue
		case b.Estimated && b.Limit[r] > 0:
			b.NIC.Usage[r-BandwidthIn] *= capacity[r] / b.Limit[r]
		default:
			b.NIC = loadstate.NICSums{}
		}
		b.NICOutliers = loadstate.NICSums{}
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
		b := &s.brokers[i]
		sums := storedSums(x, b)
		report := nicSumsOf(x.usage, x.traffic, elapsed)
		outliers := nicSums(b.NICOutliers).plus(report)
		b.NICOutliers = loadstate.NICSums{}
		switch {
		case s.first && s.distorted(i): // nothing has been measured yet, so the write quorum stands in
			sums = nicSumsOf(Vector{}, s.accounts()[i].measured, interval)
		case s.snap.Now-b.CatchUp.WaitedAt < 2*interval && b.CatchUp.WaitedAt != s.outageAt:
			// A delay never changes the price. After an outage, new traffic can still outweigh the sums.
		case sums.outweighedBy(x.nic) && x.traffic.Bytes() < mismatchFactor*s.accounts()[i].measured.Bytes():
			sums = x.nic
		case s.distorted(i):
		case s.first, s.halfLife <= 0, !x.guessedNIC && !sums.credible():
			sums = x.nic
		case sums.agrees(p, report):
			sums = sums.plus(report)
		case sums.agrees(p, outliers): // their errors have canceled out
			sums = sums.plus(outliers)
		case s.outlastsOffset(outliers.Millis) && b.MovedAt == 0:
			sums = outliers
			s.noteNICChange(i)
		default:
			b.NICOutliers = loadstate.NICSums(outliers)
		}
		b.NIC = loadstate.NICSums(sums)
	}
}

// outlastsOffset reports whether sums over some ms are longer than any offset between a broker's timers. In shorter
// ones, the usage can predate the traffic.
func (s *step) outlastsOffset(millis int64) bool { return millis >= 2*UsageInterval(s.snap.Settings) }

// outweighedBy reports whether one credible report has about as many bytes as the sums, and clearly less overhead on
// each, as after the start of Ballast or of the traffic.
func (n nicSums) outweighedBy(report nicSums) bool {
	before, now := n.traffic().Bytes(), report.traffic().Bytes()
	return report.credible() && before*float64(n.Millis) < 3*now*float64(report.Millis) &&
		ratio(report.usage()[BandwidthOut], now) < (1-nicTolerance)*ratio(n.usage()[BandwidthOut], before)
}

// storedSums returns a broker's sums. They start from the averages, which are all that an earlier release has stored.
func storedSums(latest report, h *loadstate.BrokerHistory) nicSums {
	if h.NIC.Millis > 0 {
		return nicSums(h.NIC)
	}
	return nicSumsOf(h.Usage, averageTraffic(*h), latest.nic.Millis)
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
