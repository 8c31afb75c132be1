package loadmodel

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/settings"
)

const (
	kbitPerByte = 8.0 / 1000
	maxReplicas = 5 // copies of each inbound byte that a broker writes to bookies

	// Light traffic costs at most this much CPU: a core handles at least 5,000 messages or 10 MB a second. Usage beyond
	// that comes from the JVM or other processes on the host, and does not move with a bundle. The limit fades once
	// traffic can fill a core, where underestimating its cost would be unsafe.
	oneCore          = 100.0
	maxCPUPerMessage = oneCore / 5000
	maxCPUPerByte    = oneCore / 10e6
	maxCPUPerClient  = oneCore / 50_000

	// Pulsar counts a bonded interface and its members, so each byte can count several times.
	maxInterfaces = 4

	// minPrice, a fraction of the highest price, keeps traffic comparable when brokers report no usage yet.
	minPrice = 1e-7

	// representative is the fraction of mean traffic above which a broker's usage shows what traffic costs.
	representative = 0.5
)

// prices are the resources that a unit of traffic uses.
type prices struct {
	cpuPerByte, cpuPerMessage float64
	inPerByte, outPerByte     float64
	outPerByteIn              float64 // writes to bookies

	// cpuExplained is true if at least two brokers show a plausible CPU price, so that an outlier means something.
	cpuExplained bool
}

// Cost returns the resources that traffic uses on any broker. It is linear.
func (p *prices) Cost(t Traffic) Vector {
	return Vector{
		CPU:          p.cpuPerByte*t.Bytes() + p.cpuPerMessage*t.Messages + t.CPU,
		BandwidthIn:  p.inPerByte * t.BytesIn,
		BandwidthOut: p.outPerByte*t.BytesOut + p.outPerByteIn*t.BytesIn,
	}
}

// fitPrices takes each price from the median broker, so that one busy host does not change it.
func fitPrices(samples []sample, h *load.History, set *settings.Settings) prices {
	mean, byMessages := meanTraffic(samples), messageWeight(h)
	p := prices{cpuPerByte: ratio(1-byMessages, mean.Bytes()), cpuPerMessage: ratio(byMessages, mean.Messages)}
	var cpu, plainCPU, in, out, replicas []float64
	counted := timesCounted(samples)
	for i := range samples {
		s := &samples[i]
		work := p.Cost(s.traffic)[CPU]
		if !s.ok || work <= representative*p.Cost(mean)[CPU] {
			continue
		}
		kbitIn, kbitOut := s.traffic.BytesIn*kbitPerByte, s.traffic.BytesOut*kbitPerByte
		if s.measured[CPU] {
			cpu = append(cpu, s.usage[CPU]/work)
		}
		if s.measured[CPU] && !s.background {
			plainCPU = append(plainCPU, s.usage[CPU]/work)
		}
		if s.measured[BandwidthIn] && kbitIn > 0 {
			in = append(in, s.usage[BandwidthIn]/kbitIn)
		}
		if s.measured[BandwidthOut] && kbitOut > 0 {
			out = append(out, s.usage[BandwidthOut]/kbitOut)
		}
		if s.measured[BandwidthOut] && kbitIn > 0 {
			replicas = append(replicas, (s.usage[BandwidthOut]-counted*kbitOut)/kbitIn)
		}
	}
	// A byte can cost less than a byte: traffic may bypass the measured interface. While the averages are new, a small
	// shortfall is rather a measurement that is older than the traffic, because brokers do not report small changes.
	unit := kbitPerByte
	established := func(s sample) bool { return s.ok && h.At-s.since > SettlingTime(set) }
	if counted < 1 && mismatchFactor*counted > 1 && !slices.ContainsFunc(samples, established) {
		unit /= counted
	}
	p.inPerByte = unit * clamp(median(in, 1), minPrice, counted)
	p.outPerByte = unit * clamp(median(out, 1), minPrice, counted)
	p.outPerByteIn = unit * clamp(median(replicas, 0), 0, counted*maxReplicas)
	if len(cpu) == 0 {
		p.cpuPerByte, p.cpuPerMessage = minPrice*maxCPUPerByte, minPrice*maxCPUPerMessage
		return p
	}
	plausible := plausibleCPU(mean)
	highest := plausible * max(1, plausible*plausible/(oneCore*oneCore)) / p.Cost(mean)[CPU]
	if slices.ContainsFunc(samples, func(s sample) bool { return s.unitless }) {
		highest = math.Inf(1)
	}
	price := median(cpu, 0)
	// The lower median of two brokers would make traffic free if the CPU of one were all background.
	if len(plainCPU) > 0 && 2*price < slices.Min(plainCPU) {
		price = slices.Min(plainCPU)
	}
	price = clamp(price, minPrice*plausible, highest)
	p.cpuPerByte, p.cpuPerMessage = p.cpuPerByte*price, p.cpuPerMessage*price
	p.cpuExplained = len(cpu) >= 2 && price < highest
	return p
}

func plausibleCPU(t Traffic) float64 { return maxCPUPerByte*t.Bytes() + maxCPUPerMessage*t.Messages }

// timesCounted returns how often brokers count each byte of their traffic. That is once, unless all busy ones agree on
// a plausible multiple. It is less if their measurement began before the traffic did, which would otherwise hide the
// writes to bookies.
func timesCounted(samples []sample) float64 {
	const busy, least = 0.05, 0.1
	var times []float64
	for i := range samples {
		if s := &samples[i]; s.ok && s.traffic.BytesIn*kbitPerByte > busy*s.limit[BandwidthIn]/maxInterfaces &&
			s.measured[BandwidthIn] {
			times = append(times, s.usage[BandwidthIn]/(s.traffic.BytesIn*kbitPerByte))
		}
	}
	switch x := median(times, 1); {
	case len(times) < 2 || x < least || x >= (1+steady)*min(times[0], maxInterfaces):
		return 1
	case x < 1:
		return x
	default:
		return min(math.Round(x), maxInterfaces)
	}
}

// messageWeight is the fraction of CPU cost that follows messages rather than bytes. It starts at a half and changes in
// quarters, because a price that drifts would keep bundles moving.
func messageWeight(h *load.History) float64 {
	const prior, steps = 0.002, 4
	return math.Round(steps*clamp((h.Covariance+prior/2)/(h.Variance+prior), 0, 1)) / steps
}

func clamp(x, low, high float64) float64 { return min(max(x, low), high) }

// median sorts the values and returns the lower median, or fallback if there are none.
func median(values []float64, fallback float64) float64 {
	if len(values) == 0 {
		return fallback
	}
	slices.Sort(values)
	return values[(len(values)-1)/2]
}
