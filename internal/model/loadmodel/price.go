package loadmodel

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

const (
	// Light traffic costs at most this much CPU: a core handles at least 5,000 messages or 10 MB a second. Usage beyond
	// that comes from the JVM or other processes on the host, and does not move with a bundle. The bound fades once
	// traffic can fill a core, where underestimating its cost would be unsafe.
	oneCore          = 100.0
	maxCPUPerMessage = oneCore / 5000
	maxCPUPerByte    = oneCore / 10e6
	maxCPUPerClient  = oneCore / 50_000

	// maxIdleCPU bounds the fixed cost of a small broker. More than that is other work on its host.
	maxIdleCPU = oneCore / 10

	// minPrice, a fraction of the highest price, keeps traffic comparable when brokers report no usage yet.
	minPrice = 1e-7

	// representative is the fraction of mean traffic above which a broker's usage shows what traffic costs.
	representative = 0.5
)

// prices are the resources that a unit of traffic uses.
type prices struct {
	nicPrice
	cpuPerByte, cpuPerMessage float64

	// cpuExplained is true if at least two brokers show a plausible CPU price, so that an outlier means something.
	cpuExplained bool
}

// Cost returns the resources that traffic uses on any broker. It is linear.
func (p *prices) Cost(t Traffic) Vector {
	cost := p.nicPrice.cost(t)
	cost[CPU] = p.cpuPerByte*t.Bytes() + p.cpuPerMessage*t.Entries() + t.CPU
	return cost
}

// fitPrices takes each price from the median broker, so that one busy host does not change it.
func fitPrices(reports []report, h *loadstate.History) prices {
	mean, byMessages := meanTraffic(reports), messageWeight(h)
	p := prices{cpuPerByte: ratio(1-byMessages, mean.Bytes()), cpuPerMessage: ratio(byMessages, mean.Entries())}
	p.nicPrice = fitNICPrice(reports, h.WriteQuorum)
	var cpu, plainCPU []float64
	for i := range reports {
		s := &reports[i]
		work := p.Cost(s.traffic)[CPU]
		if !s.ok || !s.measured[CPU] || work <= representative*p.Cost(mean)[CPU] {
			continue
		}
		price := max(s.usage[CPU]-h.IdleCPU, s.usage[CPU]/2) / work
		if cpu = append(cpu, price); !s.background {
			plainCPU = append(plainCPU, price)
		}
	}
	if len(cpu) == 0 {
		p.cpuPerByte, p.cpuPerMessage = minPrice*maxCPUPerByte, minPrice*maxCPUPerMessage
		return p
	}
	plausible := plausibleCPU(mean)
	highest := plausible * max(1, plausible*plausible/(oneCore*oneCore)) / p.Cost(mean)[CPU]
	if slices.ContainsFunc(reports, func(s report) bool { return s.unitless }) {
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

// learnIdleCPU takes the fixed cost of a broker from those whose traffic is too light to show a price. The price is
// fitted without that cost, so the two settle within a few steps. The upper view does not rely on it.
func (s *step) learnIdleCPU(p *prices) {
	all := s.averages()
	light := representative * p.Cost(meanTraffic(all))[CPU]
	var fixed []float64
	for i, x := range all {
		b := &s.brokers[i]
		settled := b.State == loadstate.Consistent && b.MovedAt == 0 && s.snap.Now-b.Since > SettlingTime(s.snap.Settings) &&
			s.snap.Now-s.snap.Brokers[i].StartedAt > warmUp
		if cost := p.Cost(x.traffic)[CPU]; x.ok && x.measured[CPU] && !x.unitless && settled && cost <= light {
			fixed = append(fixed, clamp(x.usage[CPU]-cost, 0, max(maxIdleCPU, noiseCPU*x.capacity[CPU])))
		}
	}
	s.h.IdleCPU = median(fixed, s.h.IdleCPU)
}

func plausibleCPU(t Traffic) float64 { return maxCPUPerByte*t.Bytes() + maxCPUPerMessage*t.Entries() }

// messageWeight is the fraction of CPU cost that follows messages rather than bytes. It starts at a half and changes in
// quarters, because a price that drifts would keep bundles moving.
func messageWeight(h *loadstate.History) float64 {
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
