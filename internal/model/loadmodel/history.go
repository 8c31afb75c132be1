package loadmodel

import (
	"math"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
)

const (
	defaultHalfLife = time.Minute      // of the averages of usage and traffic
	priceHalfLife   = 30 * time.Minute // of the evidence on whether CPU follows messages or bytes

	// saturation is the fraction of a resource above which usage no longer shows demand.
	saturation = 0.95

	// Unexplained CPU counts as background load under these conditions, in fractions of the broker's CPU.
	backgroundMin    = 0.12            // it is at least this large,
	backgroundLead   = 0.1             // it put the broker this far above the mean,
	backgroundMinCPU = 0.4             // and above this level,
	backgroundDelay  = 4 * time.Minute // and it has outlasted any offset between the CPU and traffic windows.
)

// Learn folds a snapshot's broker reports into a history, which may be nil, and returns a new one. It reads no bundles.
func Learn(before *load.History, snap *balance.Snapshot) *load.History {
	return learn(before, snap, defaultHalfLife)
}

func learn(before *load.History, snap *balance.Snapshot, halfLife time.Duration) *load.History {
	first := before == nil || len(before.Brokers) == 0
	if first {
		before = &load.History{At: snap.Now - time.Minute.Milliseconds()}
	}
	h := *before
	h.At, h.Brokers = snap.Now, make(map[string]load.BrokerHistory, len(snap.Brokers))
	elapsed := time.Duration(max(0, snap.Now-before.At)) * time.Millisecond
	latest, keep := samplesOf(snap), decay(elapsed, halfLife)
	was, is := meanTraffic(averaged(snap, latest, before)).Bytes(), meanTraffic(latest).Bytes()
	if is > 2*was || was > 2*is {
		keep = 0 // prices do not extrapolate that far
	}
	for i := range latest {
		s, id := &latest[i], snap.Brokers[i].ID
		if !s.ok {
			continue
		}
		b, seen := before.Brokers[id]
		traffic := [...]float64{s.traffic.BytesIn, s.traffic.BytesOut, s.traffic.Messages}
		if !seen || b.Limit != s.limit { // usage against another limit, such as an estimate's, is not comparable
			b = load.BrokerHistory{Usage: s.usage, Limit: s.limit, Traffic: traffic, MismatchSince: b.MismatchSince}
		}
		if hidesOverload(b, s, overloadLimit(snap)) {
			b.Usage, b.Traffic = s.usage, traffic
		}
		b.Usage, b.Traffic = blend(b.Usage, s.usage, keep), blend(b.Traffic, traffic, keep)
		h.Brokers[id] = b
	}
	learnBackground(&h, snap, latest, first, elapsed)
	learnMessageWeight(&h, latest, elapsed)
	return &h
}

// hidesOverload reports whether a broker's averages would hide an overloaded NIC. Brokers measure usage up to a minute
// after traffic, so a surge leaves averages that make its traffic look cheap. Once traffic has fallen, it is the usage
// that is out of date. CPU is left to the average, because it also spikes without traffic.
func hidesOverload(past load.BrokerHistory, s *sample, limit float64) bool {
	const steady = 0.9
	growth := ratio(s.traffic.Bytes(), averageTraffic(past).Bytes())
	for _, r := range [...]int{BandwidthIn, BandwidthOut} {
		if growth >= steady && s.usage[r] > limit*s.limit[r] && past.Usage[r]*growth < steady*s.usage[r] {
			return true
		}
	}
	return false
}

// decay is the weight that the past keeps.
func decay(elapsed, halfLife time.Duration) float64 {
	if halfLife <= 0 {
		return 0
	}
	return math.Exp2(-float64(elapsed) / float64(halfLife))
}

func blend(past, latest [3]float64, keep float64) [3]float64 {
	for i := range latest {
		latest[i] = significant(latest[i] + keep*(past[i]-latest[i]))
	}
	return latest
}

// learnMessageWeight compares brokers with different message sizes, each value relative to the mean.
func learnMessageWeight(h *load.History, latest []sample, elapsed time.Duration) {
	usable, cpu := make([]sample, 0, len(latest)), 0.0
	for _, s := range latest {
		if s.ok && s.measured[CPU] && s.usage[CPU] < saturation*s.limit[CPU] {
			usable, cpu = append(usable, s), cpu+s.usage[CPU]
		}
	}
	mean, n := meanTraffic(usable), float64(len(usable))
	if n < 2 || significant(cpu) == 0 || mean.Bytes() < 1 || mean.Messages < 1 {
		return
	}
	keep, weight := decay(elapsed, priceHalfLife), min(elapsed.Minutes(), 1)/n
	h.Covariance, h.Variance = h.Covariance*keep, h.Variance*keep
	for _, s := range usable {
		bytes := s.traffic.Bytes() / mean.Bytes()
		difference := s.traffic.Messages/mean.Messages - bytes
		h.Covariance += weight * difference * (s.usage[CPU]*n/cpu - bytes)
		h.Variance += weight * difference * difference
	}
}

// learnBackground finds brokers that use far more CPU than their traffic would cost on their peers. In the first
// snapshot such load is dated from the broker's start, so that a one-shot plan sees it.
func learnBackground(h *load.History, snap *balance.Snapshot, latest []sample, first bool, elapsed time.Duration) {
	average := averaged(snap, latest, h)
	p, mean := fitPrices(average, h), 0.0
	for i := range latest {
		mean += ratio(latest[i].usage[CPU], latest[i].limit[CPU]*float64(len(h.Brokers)))
	}
	unexplained := func(s *sample) float64 { return s.usage[CPU] - p.Cost(s.traffic)[CPU] }
	for i := range latest {
		s, id := &latest[i], snap.Brokers[i].ID
		if !s.ok {
			continue
		}
		b, excess := h.Brokers[id], min(unexplained(s), unexplained(&average[i]))
		standsOut := ratio(s.usage[CPU], s.limit[CPU]) > max(mean+backgroundLead, backgroundMinCPU)
		switch {
		case excess <= backgroundMin*s.limit[CPU]:
			b.Background, b.BackgroundSince = 0, 0
		case b.Background > 0 && snap.Now-b.BackgroundSince < backgroundDelay.Milliseconds():
			b.Background = unexplained(&average[i])
		case b.Background > 0: // slowly: after a move, the CPU and traffic windows disagree for a minute or two
			b.Background += (excess - b.Background) * (1 - decay(elapsed, backgroundDelay))
		case standsOut && p.cpuExplained && first:
			b.Background, b.BackgroundSince = excess, snap.Brokers[i].StartedAt
		case standsOut && p.cpuExplained:
			b.Background, b.BackgroundSince = excess, snap.Now
		}
		h.Brokers[id] = b
	}
}
