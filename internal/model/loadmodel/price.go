package loadmodel

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// A broker's CPU is a fixed cost, plus a price for each byte and each entry. nic.go has the price of the network.
//
// A broker does not unpack batches, so its CPU follows entries, but its statistics count messages. Messages are priced
// at the cluster's usual batch size, which also stands in where none is known, and Traffic.Unbatched has the rest.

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
func (s *step) learnIdleCPU() {
	_, all := s.reports()
	light := representative * s.Cost(meanTraffic(all))[CPU]
	var fixed []float64
	for i, b := range s.brokers {
		x, cost := &all[i], s.Cost(all[i].traffic)[CPU]
		settled := b.h.State == loadstate.Consistent && s.now-b.h.Since > s.settling && s.now-b.StartedAt > warmUp
		if x.ok && x.measured[CPU] && !x.unitless && settled && cost <= light {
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

// learnMessageWeight compares brokers with different message sizes, each value relative to the mean.
func (s *step) learnMessageWeight(elapsed time.Duration) {
	usable, cpu := make([]report, 0, len(s.brokers)), 0.0
	for _, b := range s.brokers {
		x := b.latest
		if x.ok && x.measured[CPU] && x.usage[CPU] < saturation*x.capacity[CPU] && b.h.State == loadstate.Consistent {
			x.usage[CPU] = max(0, x.usage[CPU]-b.h.Attributed-b.h.Background)
			usable, cpu = append(usable, x), cpu+x.usage[CPU]
		}
	}
	mean, n, h := meanTraffic(usable), float64(len(usable)), s.h
	if n < 2 || significant(cpu) == 0 || mean.Bytes() < 1 || mean.Entries() < 1 {
		return
	}
	keep, weight := decay(elapsed, priceHalfLife), min(elapsed.Minutes(), 1)/n
	h.Covariance, h.Variance = h.Covariance*keep, h.Variance*keep
	for _, x := range usable {
		bytes := x.traffic.Bytes() / mean.Bytes()
		difference := x.traffic.Entries()/mean.Entries() - bytes
		h.Covariance += weight * difference * (x.usage[CPU]*n/cpu - bytes)
		h.Variance += weight * difference * difference
	}
}

// followBatches brings the batch sizes up to date. A size stands until it has changed clearly, because a price that
// drifts would keep bundles moving. CPU that was attributed to a bundle at another size is forgotten.
func (s *step) followBatches() {
	sizes, sum, entries := map[string]float64{}, 0.0, 0.0
	for i := range s.snap.Bundles {
		b := &s.snap.Bundles[i]
		size := cmp.Or(s.past.Batches[b.Name], s.past.UsualBatch)
		if owner := s.broker(b.Owner); owner != nil && owner.CPU != nil {
			if read := owner.CPU.Batches[b.Name]; read >= 1 && differ(read, size, 1+2*steady) {
				size = read
			}
		}
		if t, _ := measuredTraffic(b); size > 0 {
			sizes[b.Name], sum, entries = size, sum+t.Messages, entries+t.Messages/size
		}
	}
	if entries > 0 && differ(sum/entries, s.h.UsualBatch, 2) {
		s.h.UsualBatch = sum / entries
	}
	maps.DeleteFunc(sizes, func(_ string, size float64) bool { return !differ(size, s.h.UsualBatch, 1+steady) })
	if s.h.UsualBatch == s.past.UsualBatch && maps.Equal(sizes, s.past.Batches) {
		return
	}
	s.h.Batches, s.revised = sizes, true
	for name := range s.past.Bundles {
		if unbatched(s.h, name) != unbatched(s.past, name) {
			delete(s.h.Bundles, name)
		}
	}
	s.restartAttributed()
}

// unbatched returns how many more entries a bundle has than at the usual batch size, as a fraction.
func unbatched(h *loadstate.History, bundle string) float64 {
	if size := h.Batches[bundle]; size > 0 {
		return h.UsualBatch/size - 1
	}
	return 0
}

// batchReports gives each broker's report the batching of the bundles that it covers.
func (s *step) batchReports() {
	for _, b := range s.brokers {
		if b.h.MovedAt == 0 || s.h.UsualBatch != s.past.UsualBatch {
			b.h.Unbatched = s.batching(b)
		}
		b.latest.traffic = b.latest.traffic.WithUnbatched(b.h.Unbatched)
	}
}

// batching is unbatched for all the bundles that a broker owns now.
func (s *step) batching(b *broker) float64 {
	if len(s.h.Batches) == 0 {
		return 0
	}
	var sum Traffic
	for bundle := range bundlesOf(s.snap, b.Broker) {
		t, _ := measuredTraffic(bundle)
		sum = sum.Plus(t.WithUnbatched(unbatched(s.h, bundle.Name)))
	}
	return ratio(sum.Unbatched, sum.Messages)
}

// costed returns a bundle's traffic with its batching and the CPU that is attributed to it.
func costed(h *loadstate.History, bundle string, t Traffic) Traffic {
	t.CPU = h.Bundles[bundle].CPU
	return t.WithUnbatched(unbatched(h, bundle))
}
