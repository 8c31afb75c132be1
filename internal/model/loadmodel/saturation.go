package loadmodel

import (
	"cmp"
	"math"

	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// mostUnsampled is the fraction of a broker's traffic that a sample can lack, and still test its limit.
const mostUnsampled = 1.0 / 3

// finding is the capacity that a delayed broker shows by what it serves.
type finding struct {
	loadstate.ObservedLimit
	sampled    bool // or else statistics stand in, which can include demand
	complete   bool // the sample has most of the traffic
	filled     bool // the sampled traffic alone fills the NIC that the broker reports
	overstated bool // it is a sampled limit of the link, clearly below the reported one
}

// exceeds reports whether a complete sample shows clearly more than a limit.
func (f finding) exceeds(l loadstate.ObservedLimit) bool {
	return f.complete && l.Value > 0 && l.Resource == f.Resource && l.Value < clearly*f.Value
}

// limitAt returns the limit that a delayed broker shows by serving some bundles' traffic, and the others' statistics.
// It is one of the resource that causes the delay, unless that has no weight.
func (s *step) limitAt(p *prices, broker int, x sample, cause loadstate.Cause) finding {
	w, h := weightsOf(s.snap, s.h.Weights), &s.brokers[broker]
	usage, total, unsampled, unwritten := s.modelled(p, broker), Traffic{}, 0.0, 0.0
	byQuorum := 0.0 // the outbound kbit/s of the total, if the write quorum prices it
	if len(x.served) > 0 {
		for _, i := range s.snap.Brokers[broker].Bundles {
			t, sampled := x.served[s.snap.Bundles[i].Name]
			if !sampled {
				t = adjustedReading(&s.snap.Bundles[i], s.h).Traffic
				unsampled += t.Bytes() + s.h.Surges[s.snap.Bundles[i].Name].Backlog*1000/reliefTime // it may be catching up
			}
			total = total.Plus(costed(s.h, s.snap.Bundles[i].Name, t))
		}
		total = total.Plus(x.left)
		usage = fixedUsage(p, s.averaged(broker), &s.latest[broker], h)
		for r, cost := range p.Cost(total) {
			usage[r] += cost
		}
		byQuorum = quorumPrice(cmp.Or(s.h.WriteQuorum, 1)).cost(total)[BandwidthOut]
		if !s.outlastsOffset(h.NIC.Millis) {
			usage[BandwidthOut] = max(usage[BandwidthOut], byQuorum)
		}
		unwritten = s.unwritten(broker) * p.outPerByteIn * total.BytesIn
	}
	reported, now, r := s.latest[broker].capacity, s.snap.Now, CPU
	switch {
	case cause == loadstate.CauseCPU && w.CPU > 0 && reported[CPU] > 0:
		usage[CPU] = max(usage[CPU], s.cpuInDelay(broker))
	case w.BandwidthOut > 0 && (w.BandwidthIn == 0 || usage[BandwidthOut] >= usage[BandwidthIn]):
		r = BandwidthOut
		usage[r] -= unwritten
	case w.BandwidthIn > 0:
		r = BandwidthIn
	}
	// A sample still tends to overstate what a broker can serve, because its sockets hold messages too.
	known := cmp.Or(s.verifiedLimit(broker), s.presumption(broker, ranked(s.h.Limits)))
	if known.Resource == r && refuted*known.Value > usage[r] {
		usage[r] = min(usage[r], known.Value)
	}
	// A low sample shows no new fault if the demand is enough to fill the broker's verified limit.
	if demand := s.modelled(p, broker)[r]; known.Resource == r && known.From == "" && demand >= clearly*known.Value {
		usage[r] = max(usage[r], min(demand, known.Value))
	}
	f := finding{sampled: len(x.served) > 0, ObservedLimit: loadstate.ObservedLimit{Kind: loadstate.LimitCurrent,
		Resource: r, Value: math.Max(1, math.Round(usage[r])), Reported: reported[r], At: now,
		Until: now + unverifiedLife.Milliseconds()}}
	full := func(r int, used float64) bool { return reported[r] > 0 && used >= clearly*reported[r] }
	// A lasting limit must not rest on a fitted price that is too low, so the write quorum has to agree.
	f.filled = r != CPU && full(BandwidthOut, byQuorum)
	f.complete = f.sampled && unsampled <= mostUnsampled*total.Bytes() && !s.hasUnseenClients(broker)
	before := h.Delay.Limit // a link that is failing or recovering has no limit to test
	steady := before.Kind != loadstate.LimitCurrent || before.Resource != r ||
		max(before.Value, f.Value) < refuted*min(before.Value, f.Value)
	f.overstated = cause == loadstate.CauseLink && f.complete && steady && !f.filled && !full(r, usage[r]) &&
		!s.cpuIsFull(broker) && !full(CPU, s.latest[broker].usage[CPU])
	return f
}

// unwritten returns the fraction of what a broker has received during its delay that still waits for the bookies. A
// sample counts those messages, although their copies have not crossed the link.
func (s *step) unwritten(broker int) float64 {
	const most = 0.5
	b, pending, received := &s.snap.Brokers[broker], 0.0, 0.0
	for _, w := range b.Waits {
		pending += w.Rate * w.Write
		received += w.Rate * float64(max(w.At-b.Delay.Since+windowLead, delay.Hold))
	}
	return min(ratio(pending, received), most)
}

// cpuInDelay returns a broker's CPU by its readings, or 0 without any. Those since its delay began count on their own,
// or else the last one, because a delay is confirmed sooner than the mean rises.
func (s *step) cpuInDelay(broker int) float64 {
	b, h := &s.snap.Brokers[broker], &s.brokers[broker].CPU
	since := b.Delay.Since
	if b.CPU != nil && len(b.CPU.Windows) > 0 {
		since = min(since, b.CPUHeard-b.CPU.Windows[len(b.CPU.Windows)-1].Millis)
	}
	if process, _ := processCPU(b, since); h.At != 0 {
		return max(h.Used, h.Unit*process+h.Host)
	}
	return h.Used
}

// cpuIsFull reports whether a broker's readings, or else its report, are near its CPU capacity.
func (s *step) cpuIsFull(broker int) bool {
	latest := &s.latest[broker]
	return latest.capacity[CPU] > 0 && cmp.Or(s.cpuInDelay(broker), latest.usage[CPU]) >= clearly*latest.capacity[CPU]
}
