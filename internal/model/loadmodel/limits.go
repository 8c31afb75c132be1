package loadmodel

import (
	"cmp"
	"maps"
	"math"
	"time"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// A relief is an experiment, and a limit must be earned by it. While a broker sheds load, what it serves is its limit,
// of kind current. That ends with the episode, unless the relief has helped or the surge of a full cluster is over. It
// then lasts for minutes, and for days only if the traffic had grown beyond anything that the broker had carried,
// or if the same limit recurs.

const (
	// clearly is the fraction of a usage below which another one differs by more than the error of a sample.
	clearly = 0.85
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

// limited returns a broker's reported capacities, lowered to an observed limit. A capacity of 0 is unknown.
func limited(reported Vector, l loadstate.ObservedLimit) Vector {
	for r, capacity := range reported {
		if l.Value > 0 && (r == CPU) == (l.Resource == CPU) {
			reported[r] = min(cmp.Or(capacity, l.Value), l.Value)
		}
	}
	return reported
}

// capacity returns a broker's capacities, lowered to its limit.
func (s *step) capacity(broker int) Vector {
	return limited(s.latest[broker].capacity, s.brokers[broker].Delay.Limit)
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

// ObservedLimit returns the limit that replaces one that a broker reports, or the zero value.
func (s *Scale) ObservedLimit(broker int) loadstate.ObservedLimit { return s.delayOf(broker).Limit }

// Carried returns the most kbit/s that a broker's link is known to have carried in either direction, or 0.
func (s *Scale) Carried(broker int) float64 {
	proven := s.delayOf(broker).Proven
	return max(proven[BandwidthIn], proven[BandwidthOut])
}

// Restricted reports whether a broker has a passing limit far below the capacity that it and its peers report. Theirs
// is then as doubtful, so it has no fair share: only its utilization says how much it should carry.
func (s *Scale) Restricted(broker int) bool {
	const farBelow = 0.25
	h := s.delayOf(broker)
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
func (s *step) mayWriteOff(broker int) bool {
	others := 0
	for i := range s.brokers {
		h := &s.brokers[i].Delay
		failed := h.FailingAt != 0 && s.snap.Now-h.FailingAt < degradedLife.Milliseconds()
		tested := h.Limit.Kind == loadstate.LimitCurrent && h.Episode.Tested && !atPeak(h.Limit, h.Episode)
		if i != broker && (failed || tested || h.Limit.Kind == loadstate.LimitDegraded) {
			others++
		}
	}
	return others == 0 || float64(others+1) <= writeOffShare*float64(len(s.brokers))
}

// tryLimit makes a finding the limit of a broker that sheds load. Only a complete sample replaces an earlier one, or
// refutes a measured limit.
func (s *step) tryLimit(broker int, found finding) {
	h, id := &s.brokers[broker].Delay, s.snap.Brokers[broker].ID
	if !found.complete && h.Limit.Kind == loadstate.LimitCurrent && h.Episode.Tested {
		return
	}
	h.Limit = found.ObservedLimit
	if found.exceeds(s.h.Limits[id]) {
		s.changeLimits(func(all map[string]loadstate.ObservedLimit) { delete(all, id) })
	}
}

// keepLimit verifies the current limit of a broker whose clients have recovered, and decides how long it lasts.
func (s *step) keepLimit(broker int) {
	h, id, now := &s.brokers[broker].Delay, s.snap.Brokers[broker].ID, s.snap.Now
	l, last := h.Limit, cmp.Or(h.Last, s.h.Limits[id])
	if l.Kind != loadstate.LimitCurrent || !s.holds(l, broker) {
		return
	}
	recurs := last.Verified && last.Resource == l.Resource && last.Reported == l.Reported &&
		now-last.Until < recurrence.Milliseconds() && min(last.Value, l.Value) >= clearly*max(last.Value, l.Value)
	life := singleLife
	switch l.Kind = loadstate.LimitMeasured; {
	case !atPeak(l, h.Episode):
		if !recurs {
			h.Degradations = 0
		}
		h.Degradations = min(h.Degradations+1, maxDegradations)
		l.Kind, life = loadstate.LimitDegraded, degradedLife<<(h.Degradations-1)
	case recurs, grew(l, h.Episode) && !s.speedIsStated(broker):
		life = measuredLife
	}
	l.Verified, l.At, l.Until = true, now, now+life.Milliseconds()
	if l.Kind == loadstate.LimitMeasured {
		l.Value = max(l.Value, h.Proven[l.Resource])
		s.changeLimits(func(all map[string]loadstate.ObservedLimit) { all[id] = l })
	}
	h.Last = l
}

// speedIsStated reports whether an operator has set a broker's NIC speed.
func (s *step) speedIsStated(broker int) bool {
	c, set := s.capacities.of(s.snap.Brokers[broker].ID), s.snap.Settings
	return c.BandwidthIn > 0 || c.BandwidthOut > 0 || set != nil && set.LoadBalancerOverrideBrokerNicSpeedGbps > 0
}

// limitInForce returns a broker's own limit: that of a running experiment, or else a verified one.
func (s *step) limitInForce(broker int) loadstate.ObservedLimit {
	h := &s.brokers[broker].Delay
	switch h.Episode.State {
	case loadstate.EpisodeShedding, loadstate.EpisodeVerifying, loadstate.EpisodeRecovering:
		// One that rests on no complete sample would show a false overload as soon as the traffic is known.
		partial := !h.Episode.Tested && h.Episode.State != loadstate.EpisodeShedding &&
			s.snap.Now-max(h.ReceivedAt, s.h.OrphanedAt) < SettlingTime(s.snap.Settings)
		if h.Limit.Kind == loadstate.LimitCurrent && h.Limit.At >= h.Episode.Began && s.holds(h.Limit, broker) && !partial {
			return h.Limit
		}
	}
	return s.verifiedLimit(broker)
}

func (s *step) verifiedLimit(broker int) loadstate.ObservedLimit {
	if l := s.brokers[broker].Delay.Last; l.Verified && l.Kind == loadstate.LimitDegraded && s.holds(l, broker) {
		return l
	}
	return s.h.Limits[s.snap.Brokers[broker].ID]
}

// holds reports whether a limit has neither expired nor been outdated by another reported capacity. broker can be -1.
func (s *step) holds(l loadstate.ObservedLimit, broker int) bool {
	known := broker >= 0 && s.latest[broker].ok && !s.snap.Brokers[broker].Estimated
	return !s.delays.Off && s.snap.Now < l.Until && (!known || s.latest[broker].capacity[l.Resource] == l.Reported)
}

// changeLimits edits a copy of History.Limits.
func (s *step) changeLimits(change func(map[string]loadstate.ObservedLimit)) {
	all := maps.Collect(maps.All(s.h.Limits))
	change(all)
	if !maps.Equal(all, s.h.Limits) {
		s.h.Revision = s.past.Revision + 1
	}
	if s.h.Limits = all; len(all) == 0 {
		s.h.Limits = nil
	}
}

// renewLimits takes in what the brokers have proven. A measured limit rises to that, and a degraded or current one ends
// when its broker carries clearly more. One that release 1.2.0 has stored without verifying it is dropped.
func (s *step) renewLimits(p *prices) {
	for i := range s.brokers {
		h, usage := &s.brokers[i].Delay, s.prove(p, i)
		for _, l := range []*loadstate.ObservedLimit{&h.Last, &h.Limit} {
			fresh := s.snap.Brokers[i].LoadHeard-l.At > 2*UsageInterval(s.snap.Settings)
			passing := l.Kind == loadstate.LimitDegraded || l.Kind == loadstate.LimitCurrent
			if passing && fresh && clearly*usage[l.Resource] > l.Value {
				l.Until = min(l.Until, s.snap.Now)
			}
		}
	}
	s.changeLimits(func(all map[string]loadstate.ObservedLimit) {
		for id, l := range all {
			i := s.snap.BrokerIndex(id)
			if i >= 0 {
				l.Value = max(l.Value, s.brokers[i].Delay.Proven[l.Resource])
			}
			if all[id] = l; !l.Verified || !s.holds(l, i) {
				delete(all, id)
			}
		}
	})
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
