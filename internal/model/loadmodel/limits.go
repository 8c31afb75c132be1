package loadmodel

import (
	"cmp"
	"maps"
	"math"
	"time"

	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// A broker can saturate below the capacity that it reports. A relief is the experiment that shows this, and a limit
// must be earned by it. While a broker sheds load, what it serves is its limit, of kind current. That ends with the
// episode, unless the relief has helped or the surge of a full cluster is over. It then lasts for minutes, and for days
// only if the traffic had grown beyond anything that the broker had carried, or if the same limit recurs.

const (
	// clearly is the fraction of a usage below which another one differs by more than the error of a sample.
	clearly = 0.85
	// mostUnsampled is the fraction of a broker's traffic that a sample can lack, and still test its limit.
	mostUnsampled = 1.0 / 3
	// writeOffShare is the fraction of the brokers that can be degraded at once, apart from the first.
	writeOffShare = 1.0 / 3

	// unverifiedLife is the most that a limit lasts beyond its last observation without having been verified.
	unverifiedLife = 8 * time.Minute
	// singleLife is that of a measured limit that one observation cannot make lasting.
	singleLife   = 30 * time.Minute
	measuredLife = 72 * time.Hour
	// degradedLife doubles whenever the same limit is found again within recurrence of its expiry.
	degradedLife    = 8 * time.Minute
	maxDegradations = 10
	recurrence      = 72 * time.Hour

	fadeEvery, fade = time.Hour, 0.995 // of the highest usage: it halves in about six days

	// unknownNIC stands in for the NIC of brokers that report none, in kbit/s, once one has an observed limit.
	unknownNIC = 10e6
)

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

// servedTraffic returns the traffic of a broker that serves some bundles as a sample shows, and the others as they are
// booked. unsampled is the bytes/s of the others.
func (s *step) servedTraffic(b *broker, x sample) (total Traffic, unsampled float64) {
	for bundle := range bundlesOf(s.snap, b.Broker) {
		t, sampled := x.served[bundle.Name]
		if !sampled {
			t = adjustedReading(bundle, s.h).Traffic
			unsampled += t.Bytes() + s.h.Surges[bundle.Name].Backlog*1000/reliefTime // it may be catching up
		}
		total = total.Plus(costed(s.h, bundle.Name, t))
	}
	return total.Plus(x.left), unsampled
}

// limitAt returns the limit that a delayed broker shows by serving some bundles' traffic, and the others' statistics.
// It is one of the resource that causes the delay, unless that has no weight.
func (s *step) limitAt(b *broker, x sample, cause loadstate.Cause) finding {
	f, usage, reported := finding{sampled: len(x.served) > 0}, s.modelled(b), b.latest.capacity
	byQuorum, unwritten := 0.0, 0.0 // outbound kbit/s: if the write quorum prices the traffic, and not sent yet
	if f.sampled {
		total, unsampled := s.servedTraffic(b, x)
		f.complete = unsampled <= mostUnsampled*total.Bytes() && !s.hasUnseenClients(b)
		usage, byQuorum = s.usageAt(b, total), quorumPrice(cmp.Or(s.h.WriteQuorum, 1)).cost(total)[BandwidthOut]
		if !s.outlastsOffset(b.h.NIC.Millis) { // the fitted price rests on too few reports
			usage[BandwidthOut] = max(usage[BandwidthOut], byQuorum)
		}
		unwritten = b.unwritten() * s.outPerByteIn * total.BytesIn
	}
	r := CPU
	switch w := s.weight; {
	case cause == loadstate.CauseCPU && w[CPU] > 0 && reported[CPU] > 0:
		usage[CPU] = max(usage[CPU], b.cpuInDelay())
	case w[BandwidthOut] > 0 && (w[BandwidthIn] == 0 || usage[BandwidthOut] >= usage[BandwidthIn]):
		r = BandwidthOut
		usage[r] -= unwritten
	case w[BandwidthIn] > 0:
		r = BandwidthIn
	}
	// A sample still tends to overstate what a broker can serve, because its sockets hold messages too.
	known := cmp.Or(s.verifiedLimit(b), s.presumption(b, ranked(s.h.Limits)))
	if known.Resource == r && refuted*known.Value > usage[r] {
		usage[r] = min(usage[r], known.Value)
	}
	// A low sample shows no new fault if the demand is enough to fill the broker's verified limit.
	if demand := s.modelled(b)[r]; known.Resource == r && known.From == "" && demand >= clearly*known.Value {
		usage[r] = max(usage[r], min(demand, known.Value))
	}
	f.ObservedLimit = loadstate.ObservedLimit{Kind: loadstate.LimitCurrent, Resource: r, Reported: reported[r],
		Value: math.Max(1, math.Round(usage[r])), At: s.now, Until: s.now + unverifiedLife.Milliseconds()}
	full := func(r int, used float64) bool { return reported[r] > 0 && used >= clearly*reported[r] }
	// A lasting limit must not rest on a fitted price that is too low, so the write quorum has to agree.
	f.filled = r != CPU && full(BandwidthOut, byQuorum)
	before := b.h.Delay.Limit // a link that is failing or recovering has no limit to test
	steady := before.Kind != loadstate.LimitCurrent || before.Resource != r ||
		max(before.Value, f.Value) < refuted*min(before.Value, f.Value)
	f.overstated = cause == loadstate.CauseLink && f.complete && steady && !f.filled && !full(r, usage[r]) &&
		!b.cpuIsFull() && !full(CPU, b.latest.usage[CPU])
	return f
}

// unwritten returns the fraction of what a broker has received during its delay that still waits for the bookies. A
// sample counts those messages, although their copies have not crossed the link.
func (b *broker) unwritten() float64 {
	const most = 0.5
	var pending, received float64
	for _, w := range b.Waits {
		pending += w.Rate * w.Write
		received += w.Rate * float64(max(w.At-b.Delay.Since+windowLead, delay.Hold))
	}
	return min(ratio(pending, received), most)
}

// limited returns a broker's reported capacities, lowered to an observed limit. A capacity of 0 is unknown.
func limited(reported Vector, l loadstate.ObservedLimit) Vector {
	for r, capacity := range reported {
		if l.Value > 0 && (r == CPU) == (l.Resource == CPU) {
			reported[r] = min(cmp.Or(capacity, l.Value), l.Value)
		}
	}
	return reported
}

// capacity returns a broker's reported capacities, lowered to its limit.
func (b *broker) capacity() Vector { return limited(b.latest.capacity, b.h.Delay.Limit) }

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

// ObservedLimit returns the limit that replaces one that a broker reports, or the zero value.
func (s *Scale) ObservedLimit(broker int) loadstate.ObservedLimit {
	return s.brokers[broker].h.Delay.Limit
}

// Carried returns the most kbit/s that a broker's link is known to have carried in either direction, or 0.
func (s *Scale) Carried(broker int) float64 {
	proven := s.brokers[broker].h.Delay.Proven
	return max(proven[BandwidthIn], proven[BandwidthOut])
}

// Restricted reports whether a broker has a passing limit far below the capacity that it and its peers report. Theirs
// is then as doubtful, so it has no fair share: only its utilization says how much it should carry.
func (s *Scale) Restricted(broker int) bool {
	const farBelow = 0.25
	h := &s.brokers[broker].h.Delay
	passing := h.Limit.Kind == loadstate.LimitDegraded ||
		h.Limit.Kind == loadstate.LimitCurrent && !(h.Episode.Tested && grew(h.Limit, h.Episode))
	return passing && h.Limit.Value < farBelow*cmp.Or(h.Limit.Reported, unknownNIC)
}

// atPeak reports whether a limit is about the most that its broker had carried before an episode, or more.
func atPeak(l loadstate.ObservedLimit, e loadstate.Episode) bool {
	return l.Value >= clearly*e.Carried[l.Resource]
}

// grew reports whether it is clearly more.
func grew(l loadstate.ObservedLimit, e loadstate.Episode) bool {
	return clearly*l.Value > e.Carried[l.Resource]
}

// mayWriteOff reports whether one more broker may count as degraded or failing. If many do, the cause may be shared.
func (s *step) mayWriteOff(b *broker) bool {
	others := 0
	for _, other := range s.brokers {
		h := &other.h.Delay
		failed := h.FailingAt != 0 && s.now-h.FailingAt < degradedLife.Milliseconds()
		tested := h.Limit.Kind == loadstate.LimitCurrent && h.Episode.Tested && !atPeak(h.Limit, h.Episode)
		if other != b && (failed || tested || h.Limit.Kind == loadstate.LimitDegraded) {
			others++
		}
	}
	return others == 0 || float64(others+1) <= writeOffShare*float64(len(s.brokers))
}

// tryLimit makes a finding the limit of a broker that sheds load. Only a complete sample replaces an earlier one, or
// refutes a measured limit.
func (s *step) tryLimit(b *broker, found finding) {
	if h := &b.h.Delay; found.complete || h.Limit.Kind != loadstate.LimitCurrent || !h.Episode.Tested {
		h.Limit = found.ObservedLimit
	}
	if found.exceeds(s.h.Limits[b.ID]) {
		delete(s.h.Limits, b.ID)
	}
}

// keepLimit verifies the current limit of a broker whose clients have recovered, and decides how long it lasts.
func (s *step) keepLimit(b *broker) {
	h := &b.h.Delay
	l, last := h.Limit, cmp.Or(h.Last, s.h.Limits[b.ID])
	if l.Kind != loadstate.LimitCurrent || !s.holds(l, b) {
		return
	}
	recurs := last.Verified && last.Resource == l.Resource && last.Reported == l.Reported &&
		s.now-last.Until < recurrence.Milliseconds() && min(last.Value, l.Value) >= clearly*max(last.Value, l.Value)
	life := singleLife
	switch l.Kind = loadstate.LimitMeasured; {
	case !atPeak(l, h.Episode):
		if !recurs {
			h.Degradations = 0
		}
		h.Degradations = min(h.Degradations+1, maxDegradations)
		l.Kind, life = loadstate.LimitDegraded, degradedLife<<(h.Degradations-1)
	case recurs, grew(l, h.Episode) && !s.speedIsStated(b):
		life = measuredLife
	}
	l.Verified, l.At, l.Until = true, s.now, s.now+life.Milliseconds()
	if l.Kind == loadstate.LimitMeasured {
		l.Value = max(l.Value, h.Proven[l.Resource])
		s.h.Limits[b.ID] = l
	}
	h.Last = l
}

// speedIsStated reports whether an operator has set a broker's NIC speed.
func (s *step) speedIsStated(b *broker) bool {
	c, set := s.capacities.of(b.ID), s.snap.Settings
	return c.BandwidthIn > 0 || c.BandwidthOut > 0 || set != nil && set.LoadBalancerOverrideBrokerNicSpeedGbps > 0
}

// limitInForce returns a broker's own limit: that of a running experiment, or else a verified one.
func (s *step) limitInForce(b *broker) loadstate.ObservedLimit {
	switch h := &b.h.Delay; h.Episode.State {
	case loadstate.EpisodeShedding, loadstate.EpisodeVerifying, loadstate.EpisodeRecovering:
		// One that rests on no complete sample would show a false overload as soon as the traffic is known.
		partial := !h.Episode.Tested && h.Episode.State != loadstate.EpisodeShedding &&
			s.now-max(h.ReceivedAt, s.h.OrphanedAt) < s.settling
		if h.Limit.Kind == loadstate.LimitCurrent && h.Limit.At >= h.Episode.Began && s.holds(h.Limit, b) && !partial {
			return h.Limit
		}
	}
	return s.verifiedLimit(b)
}

func (s *step) verifiedLimit(b *broker) loadstate.ObservedLimit {
	if l := b.h.Delay.Last; l.Verified && l.Kind == loadstate.LimitDegraded && s.holds(l, b) {
		return l
	}
	return s.h.Limits[b.ID]
}

// holds reports whether a limit has neither expired nor been outdated by another reported capacity. b can be nil.
func (s *step) holds(l loadstate.ObservedLimit, b *broker) bool {
	known := b != nil && b.latest.ok && !b.Estimated
	return !s.delays.Off && s.now < l.Until && (!known || b.latest.capacity[l.Resource] == l.Reported)
}

// renewLimits takes in what the brokers have proven. A measured limit rises to that, and a degraded or current one ends
// when its broker carries clearly more. One that release 1.2.0 has stored without verifying it is dropped.
func (s *step) renewLimits() {
	for _, b := range s.brokers {
		usage := s.prove(b)
		for _, l := range []*loadstate.ObservedLimit{&b.h.Delay.Last, &b.h.Delay.Limit} {
			passing := l.Kind == loadstate.LimitDegraded || l.Kind == loadstate.LimitCurrent
			if passing && b.LoadHeard-l.At > 2*s.usageInterval && clearly*usage[l.Resource] > l.Value {
				l.Until = min(l.Until, s.now)
			}
		}
	}
	for id, l := range s.h.Limits {
		b := s.broker(id)
		if b != nil {
			l.Value = max(l.Value, b.h.Delay.Proven[l.Resource])
		}
		if s.h.Limits[id] = l; !l.Verified || !s.holds(l, b) {
			delete(s.h.Limits, id)
		}
	}
}

// prove raises what a probed broker is known to carry to its latest report, and returns the usage in that.
func (s *step) prove(b *broker) (usage Vector) {
	if b.Delay.Probe == 0 || !b.latest.ok {
		return usage
	}
	h, keep := &b.h.Delay, 1.0
	if s.now-h.FadedAt >= fadeEvery.Milliseconds() {
		keep, h.FadedAt = fade, s.now
	}
	for r, cost := range s.Cost(b.latest.traffic) {
		if usage[r] = cost; b.latest.measured[r] && !b.Estimated {
			usage[r] = b.latest.usage[r]
		}
		h.Proven[r] = math.Round(max(keep*h.Proven[r], usage[r]))
	}
	return usage
}

// WithoutLimit returns a copy of a history without the observed limit of a broker, by id, and without those that are
// presumed from it. A later limit of that broker is no recurrence. h may be nil.
func WithoutLimit(h *loadstate.History, broker string) *loadstate.History {
	if h == nil {
		return nil
	}
	out := *h
	out.Limits, out.Brokers = maps.Clone(h.Limits), maps.Clone(h.Brokers)
	out.Revision++
	delete(out.Limits, broker)
	for id, b := range out.Brokers {
		d := &b.Delay
		if id == broker || d.Limit.From == broker {
			d.Limit, d.AtPresumed = loadstate.ObservedLimit{}, false
		}
		if id == broker {
			d.Last = loadstate.ObservedLimit{}
		}
		out.Brokers[id] = b
	}
	return &out
}
