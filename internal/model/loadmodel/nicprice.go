package loadmodel

import "math"

const (
	kbitPerByte = 8.0 / 1000
	maxReplicas = 5 // copies of each inbound byte that a broker writes to bookies

	// Pulsar counts a bonded interface and its members, so each byte can count several times.
	maxInterfaces = 4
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

// NICPrices are the bytes that a NIC carries per byte of traffic.
type NICPrices struct {
	In      float64 `json:"in"`                // received per byte that producers send
	Out     float64 `json:"out"`               // sent per byte that consumers receive
	Bookies float64 `json:"bookies"`           // sent per byte that producers send
	Traffic float64 `json:"traffic,omitempty"` // bytes/s of the mean broker when they were measured
}
