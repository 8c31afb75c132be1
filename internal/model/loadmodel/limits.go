package loadmodel

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance/load"
)

const (
	// clearly is the fraction of a usage below which another one differs by more than the error of a sample.
	clearly = 0.85
	// presumedFull is the highest utilization that a presumed limit gives a broker at the most that it has carried. It is
	// below the default overload threshold, so that a presumption alone does not call a broker overloaded.
	presumedFull = 0.8
	// writeOffShare is the fraction of the brokers that can be degraded at once, apart from the first.
	writeOffShare = 1.0 / 3

	measuredLife = 72 * time.Hour
	// degradedLife doubles whenever the degradation is found again within recurrence of its expiry.
	degradedLife    = 8 * time.Minute
	recurrence      = 30 * time.Minute
	maxDegradations = 6

	fadeEvery, fade = time.Hour, 0.995 // of the highest usage: it halves in about six days

	// unknownNIC stands in for the NIC of brokers that report none, in kbit/s, once one has an observed limit.
	unknownNIC = 10e6
)

// limited returns a broker's reported limits with an observed one in their place. A limit of 0 is unknown.
func limited(reported Vector, l load.ObservedLimit) Vector {
	for r, limit := range reported {
		if l.Value > 0 && (r == CPU) == (l.Resource == CPU) {
			reported[r] = min(cmp.Or(limit, l.Value), l.Value)
		}
	}
	return reported
}

// capacity returns a broker's limits, as far as they are known.
func (s *step) capacity(broker int) Vector {
	return limited(s.latest[broker].limit, s.brokers[broker].Delay.Limit)
}

// applyLimits lowers the capacities to the observed limits.
func (s *Scale) applyLimits() {
	for i := range s.Capacity {
		l := s.ObservedLimit(i)
		if l.Value > 0 && l.Resource != CPU && s.Weight[l.Resource] == 0 { // no broker reports a NIC
			s.Weight[BandwidthIn], s.Weight[BandwidthOut] = s.weights.BandwidthIn, s.weights.BandwidthOut
			for k := range s.Capacity {
				s.Capacity[k][BandwidthIn], s.Capacity[k][BandwidthOut] = unknownNIC, unknownNIC
			}
		}
		s.Capacity[i] = limited(s.Capacity[i], l)
	}
}

// limitAt returns the limit that a delayed broker shows by serving some bundles' traffic, and the others' statistics.
// Delay is blamed on the NIC if that counts, because the reported CPU limit is rarely wrong. filled means that the
// sampled traffic alone fills the NIC that the broker reports.
func (s *step) limitAt(p *prices, broker int, served map[string]Traffic) (l load.ObservedLimit, filled bool) {
	w, h := weightsOf(s.snap, s.h.Weights), &s.brokers[broker]
	usage, total := s.modelled(p, broker), Traffic{}
	if len(served) > 0 {
		for _, i := range s.snap.Brokers[broker].Bundles {
			t, sampled := served[s.snap.Bundles[i].Name]
			if !sampled {
				t = adjustedReading(&s.snap.Bundles[i], s.h).Traffic
			}
			t.CPU = s.h.Bundles[s.snap.Bundles[i].Name].CPU
			total = total.Plus(t)
		}
		usage = fixedUsage(p, s.averaged(broker), &s.latest[broker], h)
		for r, cost := range p.Cost(total) {
			usage[r] += cost
		}
	}
	r := CPU
	switch {
	case w.BandwidthOut > 0 && (w.BandwidthIn == 0 || usage[BandwidthOut] >= usage[BandwidthIn]):
		r = BandwidthOut
	case w.BandwidthIn > 0:
		r = BandwidthIn
	}
	// A broker counts a message when it arrives, before it is written, so a sample tends to overstate what it can serve.
	known := h.Delay.Limit
	if last := s.past.Brokers[s.snap.Brokers[broker].ID].Delay.Limit; last.Kind == load.LimitPresumed {
		known = cmp.Or(known, last) // presumeLimits has not run yet
	}
	if known.Resource == r && known.Value > clearly*usage[r] && known.Kind != load.LimitCurrent {
		usage[r] = min(usage[r], known.Value)
	}
	reported, now := s.latest[broker].limit, s.snap.Now
	l = load.ObservedLimit{Kind: load.LimitCurrent, Resource: r, Value: math.Max(1, math.Round(usage[r])),
		Reported: reported[r], At: now, Until: now + degradedLife.Milliseconds()}
	full := func(r int, used float64) bool { return reported[r] > 0 && used >= clearly*reported[r] }
	// Prices are too low while the NIC usage in the reports is from a quieter minute than their traffic.
	byteForByte := prices{outPerByte: kbitPerByte, outPerByteIn: kbitPerByte}
	filled = r != CPU && full(BandwidthOut, byteForByte.Cost(total)[BandwidthOut])
	switch {
	case len(served) == 0, filled, full(r, usage[r]), s.cpuIsFull(broker):
	case usage[r] < clearly*h.Delay.Proven[r]:
		l.Kind = load.LimitDegraded
	default:
		l.Kind, l.Until = load.LimitMeasured, now+measuredLife.Milliseconds()
	}
	return l, filled
}

func (s *step) cpuIsFull(broker int) bool {
	latest := &s.latest[broker]
	return latest.limit[CPU] > 0 && max(s.brokers[broker].CPU.Used, latest.usage[CPU]) >= clearly*latest.limit[CPU]
}

// priceFullLinks raises the price of outbound traffic if a sample that fills a reported NIC seems to use clearly less.
// Otherwise only the delayed broker's limit would make up for the error, and its relief would overfill the others.
// A large shortfall is left alone, and so is traffic that shows no writes to bookies: it may be non-persistent, or
// bypass the measured interface.
func (s *step) priceFullLinks() {
	const leastCopies = 0.25
	for i := range s.brokers {
		h := &s.brokers[i].Delay
		if h.Relief != load.ReliefDue || h.Limit.Kind != load.LimitCurrent || s.cpuIsFull(i) {
			continue
		}
		p, served := s.fitPrices(), s.servedInDelay(i)
		l, filled := s.limitAt(&p, i, served)
		short := l.Value < clearly*l.Reported && mismatchFactor*l.Value > l.Reported
		if !filled || l.Resource != BandwidthOut || !short || p.outPerByteIn < leastCopies*p.outPerByte {
			continue
		}
		for k := range s.brokers {
			b := &s.brokers[k]
			missing := (l.Reported/l.Value - 1) * p.Cost(AverageTraffic(*b))[BandwidthOut]
			b.Usage[BandwidthOut] = significant(b.Usage[BandwidthOut] + missing)
		}
		p = s.fitPrices()
		h.Limit, _ = s.limitAt(&p, i, served)
	}
}

// mayWriteOff reports whether one more broker may count as degraded or failing. If many do, the cause may be shared.
func (s *step) mayWriteOff(broker int) bool {
	others := 0
	for i := range s.brokers {
		h := &s.brokers[i].Delay
		failed := h.FailingAt != 0 && s.snap.Now-h.FailingAt < degradedLife.Milliseconds()
		if i != broker && (failed || h.Limit.Kind == load.LimitDegraded) {
			others++
		}
	}
	return others == 0 || float64(others+1) <= writeOffShare*float64(len(s.brokers))
}

// setLimit takes in a limit. Only a sampled one can refute a measured limit, because an estimate can include demand.
func (s *step) setLimit(broker int, l load.ObservedLimit, sampled bool) {
	h := &s.brokers[broker].Delay
	if l.Kind == load.LimitDegraded {
		if l.At-h.DegradedUntil > recurrence.Milliseconds() {
			h.Degradations = 0
		}
		if h.Limit.Kind != load.LimitDegraded {
			h.Degradations = min(h.Degradations+1, maxDegradations)
		}
		l.Until = l.At + degradedLife.Milliseconds()<<max(h.Degradations-1, 0)
		h.DegradedUntil = l.Until
	}
	id := s.snap.Brokers[broker].ID
	switch known, ok := s.h.Limits[id]; {
	case l.Kind == load.LimitMeasured:
		s.changeLimits(func(all map[string]load.ObservedLimit) { all[id] = l })
	case sampled && ok && known.Resource == l.Resource && known.Value < clearly*l.Value:
		s.changeLimits(func(all map[string]load.ObservedLimit) { delete(all, id) })
	}
	h.Limit = l
}

// changeLimits edits a copy of History.Limits.
func (s *step) changeLimits(change func(map[string]load.ObservedLimit)) {
	all := maps.Collect(maps.All(s.h.Limits))
	change(all)
	if !maps.EqualFunc(all, s.h.Limits, func(x, y load.ObservedLimit) bool { return x.Value == y.Value }) {
		s.h.Revision = s.past.Revision + 1
	}
	if s.h.Limits = all; len(all) == 0 {
		s.h.Limits = nil
	}
}

// withdrawLimits forgets what the delay of a broker, and of those that it relieved, seemed to show.
func (s *step) withdrawLimits(broker int) {
	for i := range s.brokers {
		h := &s.brokers[i].Delay
		if i == broker || h.ShedAt != 0 && s.brokers[broker].Delay.ReceivedAt-h.ShedAt < catchUpTime {
			h.Limit = load.ObservedLimit{}
			s.changeLimits(func(all map[string]load.ObservedLimit) { delete(all, s.snap.Brokers[i].ID) })
		}
	}
}

// renewLimits takes in what the brokers have proven. A measured limit rises to that, and a limit ends when it expires,
// when the broker reports another capacity, or when a degraded broker carries clearly more again.
func (s *step) renewLimits(p *prices) {
	now := s.snap.Now
	holds := func(l load.ObservedLimit, broker int) bool {
		known := broker >= 0 && s.latest[broker].ok && !s.snap.Brokers[broker].Estimated
		return !s.delays.Off && now < l.Until && (!known || s.latest[broker].limit[l.Resource] == l.Reported)
	}
	for i := range s.brokers {
		b, h := &s.snap.Brokers[i], &s.brokers[i].Delay
		usage := s.prove(p, i)
		l := h.Limit
		fresh := b.LoadHeard-l.At > 2*UsageInterval(s.snap.Settings)
		switch {
		case l.Kind == load.LimitCurrent && b.Delay.Confirmed() && holds(l, i):
		case l.Kind == load.LimitDegraded && holds(l, i) && !(fresh && clearly*usage[l.Resource] > l.Value):
		default: // presumeLimits sets the lasting ones again
			h.Limit = load.ObservedLimit{}
		}
	}
	if len(s.h.Limits) == 0 {
		return
	}
	s.changeLimits(func(all map[string]load.ObservedLimit) {
		for id, l := range all {
			i := s.snap.BrokerIndex(id)
			if i >= 0 {
				l.Value = max(l.Value, s.brokers[i].Delay.Proven[l.Resource])
			}
			if all[id] = l; !holds(l, i) {
				delete(all, id)
			}
		}
	})
	for i := range s.brokers {
		h := &s.brokers[i].Delay
		h.Limit = cmp.Or(h.Limit, s.h.Limits[s.snap.Brokers[i].ID])
	}
}

// prove raises what a probed broker is known to carry to its latest report, and returns the usage in that.
func (s *step) prove(p *prices, broker int) (usage Vector) {
	b, h, x := &s.snap.Brokers[broker], &s.brokers[broker].Delay, &s.latest[broker]
	if b.Delay.Probe == 0 || !x.ok {
		return usage
	}
	keep := 1.0
	if s.snap.Now-h.FadedAt >= fadeEvery.Milliseconds() {
		keep, h.FadedAt = fade, s.snap.Now
	}
	for r, cost := range p.Cost(x.traffic) {
		if usage[r] = cost; x.measured[r] && !b.Estimated {
			usage[r] = x.usage[r]
		}
		h.Proven[r] = math.Round(max(keep*h.Proven[r], usage[r]))
	}
	return usage
}

// presumeLimits gives each broker without a limit the highest measured one among those that report the same capacity.
// They are usually the same kind of machine. At their reported capacity, they would attract all the load.
func (s *step) presumeLimits() {
	measured := slices.SortedFunc(maps.Values(s.h.Limits), func(a, b load.ObservedLimit) int {
		return cmp.Or(cmp.Compare(b.Value, a.Value), cmp.Compare(b.At, a.At), cmp.Compare(a.Resource, b.Resource))
	})
	for i := range s.brokers {
		h, reported := &s.brokers[i].Delay, s.latest[i].limit
		alike := func(l load.ObservedLimit) bool {
			return s.snap.Brokers[i].Estimated || reported[l.Resource] == l.Reported
		}
		if k := slices.IndexFunc(measured, alike); k >= 0 && h.Limit.Kind == "" && s.latest[i].ok {
			l := measured[k]
			l.Kind, l.Value = load.LimitPresumed, max(l.Value, math.Round(h.Proven[l.Resource]/presumedFull))
			if l.Reported == 0 || l.Value < l.Reported {
				h.Limit = l
			}
		}
		if h.Limit.Kind != s.past.Brokers[s.snap.Brokers[i].ID].Delay.Limit.Kind {
			s.h.Revision = s.past.Revision + 1
		}
	}
}
