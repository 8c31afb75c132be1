package loadmodel

import (
	"math"
	"time"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// One report cannot show what traffic costs on a NIC, so this file keeps sums of each broker's reports and fits the
// price from them. The package comment has the reasons.

const (
	kbitPerByte = 8.0 / 1000
	maxReplicas = 5 // copies of each inbound byte that a broker writes to bookies
	// Pulsar counts a bonded interface and its members, so each byte can count several times.
	maxInterfaces = 4

	// nicWindow is the most time that the sums stand for. Older reports fade as new ones are added.
	nicWindow = 15 * time.Minute
	// nicTolerance is the fraction of NIC usage by which a report can differ from the sums and still agree with them.
	nicTolerance = 0.1
)

// nicPrice is the kbit that a byte of traffic puts on a NIC.
type nicPrice struct {
	inPerByte, outPerByte float64
	outPerByteIn          float64 // writes to bookies
}

// quorumPrice is the price if each byte crosses the NIC once, and each inbound byte leaves again for so many bookies.
func quorumPrice(copies float64) nicPrice {
	return nicPrice{inPerByte: kbitPerByte, outPerByte: kbitPerByte, outPerByteIn: copies * kbitPerByte}
}

func (p nicPrice) cost(t Traffic) Vector {
	return Vector{BandwidthIn: p.inPerByte * t.BytesIn, BandwidthOut: p.outPerByte*t.BytesOut + p.outPerByteIn*t.BytesIn}
}

// fitNICPrice takes the price from the sums of the median busy broker. Without one, it is that of the write quorum.
func fitNICPrice(reports []report, quorum float64) nicPrice {
	var total, brokers float64
	for i := range reports {
		if reports[i].ok {
			total += reports[i].nic.traffic().Bytes()
			brokers++
		}
	}
	busy, counted := max(IdleBytes, representative*ratio(total, brokers)), timesCounted(reports)
	var in, out, replicas []float64
	for i := range reports {
		s := &reports[i]
		if !s.ok || s.nic.traffic().Bytes() < busy {
			continue
		}
		usage, kbit := s.nic.usage(), s.nic.traffic().Times(kbitPerByte)
		if s.measured[BandwidthIn] && kbit.BytesIn > 0 {
			in = append(in, usage[BandwidthIn]/kbit.BytesIn)
		}
		if s.measured[BandwidthOut] && kbit.BytesOut > 0 {
			out = append(out, usage[BandwidthOut]/kbit.BytesOut)
		}
		if s.measured[BandwidthOut] && kbit.BytesIn > 0 {
			replicas = append(replicas, (usage[BandwidthOut]-counted*kbit.BytesOut)/kbit.BytesIn)
		}
	}
	return nicPrice{
		inPerByte:    kbitPerByte * clamp(median(in, 1), minPrice, counted),
		outPerByte:   kbitPerByte * clamp(median(out, 1), minPrice, counted),
		outPerByteIn: kbitPerByte * clamp(median(replicas, quorum), 0, counted*maxReplicas),
	}
}

// timesCounted returns how often brokers count each byte of their traffic. That is once, unless all busy ones agree on
// a plausible multiple.
func timesCounted(reports []report) float64 {
	const busy = 0.05 // of one interface
	var times []float64
	for i := range reports {
		s := &reports[i]
		kbit := s.nic.traffic().BytesIn * kbitPerByte
		if s.ok && s.measured[BandwidthIn] && kbit > busy*s.capacity[BandwidthIn]/maxInterfaces {
			times = append(times, s.nic.usage()[BandwidthIn]/kbit)
		}
	}
	usual := median(times, 1) // sorts them
	if len(times) < 2 || usual >= (1+steady)*min(times[0], maxInterfaces) {
		return 1
	}
	return clamp(math.Round(usual), 1, maxInterfaces)
}

// NICPrices are the bytes that a NIC carries per byte of traffic, as the recordings of earlier releases hold them.
type NICPrices struct {
	In      float64 `json:"in"`                // received per byte that producers send
	Out     float64 `json:"out"`               // sent per byte that consumers receive
	Bookies float64 `json:"bookies"`           // sent per byte that producers send
	Traffic float64 `json:"traffic,omitempty"` // bytes/s of the mean broker when they were measured
}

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
func (s *step) sumNICs() {
	elapsed := min(max(s.now-s.past.At, 1), s.usageInterval) // a report says nothing about the time before its interval
	for _, b := range s.brokers {
		if !b.latest.ok {
			continue
		}
		h, x, sums := &b.h, &b.latest, b.storedSums()
		report := nicSumsOf(x.usage, x.traffic, elapsed)
		outliers := nicSums(h.NICOutliers).plus(report)
		h.NICOutliers = loadstate.NICSums{}
		switch {
		case s.first && distorted(h.CatchUp, s.snap): // nothing has been measured yet, so the write quorum stands in
			sums = nicSumsOf(Vector{}, s.account(b).measured, s.usageInterval)
		case s.now-h.CatchUp.WaitedAt < 2*s.usageInterval && h.CatchUp.WaitedAt != s.outageAt:
			// A delay never changes the price. After an outage, new traffic can still outweigh the sums.
		case sums.outweighedBy(x.nic) && x.traffic.Bytes() < mismatchFactor*s.account(b).measured.Bytes():
			sums = x.nic
		case distorted(h.CatchUp, s.snap):
		case s.first, s.halfLife <= 0, !x.guessedNIC && !sums.credible():
			sums = x.nic
		case sums.agrees(&s.prices, report):
			sums = sums.plus(report)
		case sums.agrees(&s.prices, outliers): // their errors have canceled out
			sums = sums.plus(outliers)
		case s.outlastsOffset(outliers.Millis) && h.MovedAt == 0:
			sums, s.revised = outliers, s.revised || s.nicIsInUse(b)
		default:
			h.NICOutliers = loadstate.NICSums(outliers)
		}
		h.NIC = loadstate.NICSums(sums)
	}
}

// outlastsOffset reports whether sums over some ms are longer than any offset between a broker's timers for usage and
// for traffic. In shorter ones, the usage can predate the traffic.
func (s *step) outlastsOffset(millis int64) bool { return millis >= 2*s.usageInterval }

// outweighedBy reports whether one credible report has about as many bytes as the sums, and clearly less overhead on
// each, as after the start of Ballast or of the traffic.
func (n nicSums) outweighedBy(report nicSums) bool {
	before, now := n.traffic().Bytes(), report.traffic().Bytes()
	return report.credible() && before*float64(n.Millis) < 3*now*float64(report.Millis) &&
		ratio(report.usage()[BandwidthOut], now) < (1-nicTolerance)*ratio(n.usage()[BandwidthOut], before)
}

// storedSums returns a broker's sums. Until it has any, its averages stand in.
func (b *broker) storedSums() nicSums {
	if b.h.NIC.Millis > 0 {
		return nicSums(b.h.NIC)
	}
	return nicSumsOf(b.h.Usage, averageTraffic(&b.h), b.latest.nic.Millis)
}

// nicIsInUse reports whether a broker's NIC is or was busy enough for a change of its sums to be worth storing.
func (s *step) nicIsInUse(b *broker) bool {
	before := b.averaged(s.h.WriteQuorum).nic.usage()
	busy := func(r int) bool { return max(before[r], b.latest.usage[r]) > notable*b.capacity()[r] }
	return busy(BandwidthIn) || busy(BandwidthOut)
}
