package loadmodel

import (
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/topics/event"
)

// Package delay decides when a broker is to shed load. This file gives it the facts, and lowers the capacity of such a
// broker to what it serves. With that and its demand in the model, it is an overloaded broker like any other.

// Durations in ms.
const (
	// catchUpTime is how long after a relief the traffic of its brokers can be backlog, and not demand.
	catchUpTime = 60_000
	// followTime is how long a bundle counts as part of a relief. Until then, its own wait moves nothing.
	followTime = 600_000
	// failingMemory is how long after an evacuation a new stall counts as the same fault.
	failingMemory = 1_800_000
)

// DelayRules say what the model does with a confirmed delay.
type DelayRules struct {
	Off     bool    // it is only noted, and sets no capacity
	Sampled bool    // the traffic of a suspected broker is being sampled, so its relief waits for that
	Copies  float64 // the write quorum: how often a broker sends each message to bookies; 0 = unknown
}

// noteRelief takes in that a bundle has changed its owner. Either broker can be -1. A system bundle leaves a failing
// broker ahead of the others, but carries too little traffic for its effect to be worth waiting for.
func (s *step) noteRelief(bundle string, from, to int) {
	if !event.IsOrdinary(bundle) {
		return
	}
	x := s.past.Surges[bundle]
	inFlight := x.Delayed && s.snap.Now-x.At < catchUpTime
	relieves := false
	if from >= 0 {
		h := &s.brokers[from].Delay
		acted := h.Episode.Cause.OfBroker() && h.Episode.State != load.EpisodeHeld
		if relieves = acted && (h.Relief != load.ReliefNone || inFlight && h.Episode.Tested); relieves {
			h.ShedAt = s.snap.Now
			s.relieved[bundle] = s.snap.Brokers[from].ID
		}
	}
	if to >= 0 && (relieves || inFlight) && !s.awaitsRelief(to) {
		s.brokers[to].Delay.ReceivedAt = s.snap.Now
	}
}

// awaitsRelief reports whether a broker's messages were already waiting in the previous snapshot, although it had taken
// part in no relief. Bundles that arrive now are not the cause, and must not postpone its own relief.
func (s *step) awaitsRelief(broker int) bool {
	h, was := &s.brokers[broker].Delay, s.before.BrokerIndex(s.snap.Brokers[broker].ID)
	if was < 0 || s.snap.Now-max(h.ShedAt, h.ReceivedAt) < catchUpTime {
		return false
	}
	d := s.before.Brokers[was].Delay
	return d.Suspected() && d.Wait >= delay.Noticeable
}

// catchingUp reports whether a broker is being relieved, or has just taken part in a relief. Its samples then show the
// limit of its link, or its clients' backlog.
func (s *step) catchingUp(broker int) bool {
	h := &s.brokers[broker].Delay
	return h.Relief == load.ReliefDue || s.snap.Now-max(h.ShedAt, h.ReceivedAt) < catchUpTime
}

// reportsBacklog reports whether a broker's traffic totals can still be inflated by a relief. They include the rates
// of new bundles over their first seconds, whereas its usage covers the whole minute.
func reportsBacklog(snap *balance.Snapshot, h load.DelayHistory) bool {
	return h.ReceivedAt != 0 && snap.Now-h.ReceivedAt < SettlingTime(snap.Settings)
}

// followDelays advances the brokers' episodes, and gives the model the demand and the capacity of those that shed load.
func (s *step) followDelays(p *prices) {
	s.followReliefs()
	s.renewLimits(p)
	for i := range s.brokers {
		s.followDelay(p, i)
	}
	s.correctDestinations(p)
	s.presumeLimits(p)
}

func (s *step) followDelay(p *prices, broker int) {
	h := &s.brokers[broker].Delay
	// Without a probe, a recovery that the move did not bring at once may be the end of an application's own delay.
	if h.Episode.State == load.EpisodeVerifying && !h.Episode.Evidence.Probed() && s.waitFollowed(broker, delay.Hold) {
		h.Episode.Tested = false
	}
	before, served := h.Episode, map[string]Traffic(nil)
	facts, found := s.factsOf(broker), finding{}
	if facts.Delay.Confirmed() && s.latest[broker].ok {
		served = s.servedInDelay(broker)
		found = s.limitAt(p, broker, served, facts.Delay.Cause)
		sampled, modelled := s.received(broker, served)
		facts.Sampled = len(served) > 0 || !s.delays.Sampled
		facts.Surging = len(served) > 0 && clearly*sampled >= modelled
		facts.Degraded = found.overstated && found.Value < clearly*h.Proven[found.Resource]
		facts.Follows = facts.Follows && !found.filled
	}
	next, verified := delay.Next(before, facts)
	if next.State != load.EpisodeNone && next.Began != before.Began {
		next.Carried = h.Proven
	}
	relief := delay.Relief(next, facts)
	if next.State != before.State || next.Cause != before.Cause || relief != h.Relief {
		s.h.Revision = s.past.Revision + 1
	}
	if verified {
		s.keepLimit(broker)
	}
	switch h.Episode, h.Relief = next, relief; {
	case next.State == load.EpisodeEvacuating:
		h.FailingAt = s.snap.Now
	case next.State == load.EpisodeShedding && s.latest[broker].ok:
		if !facts.Delay.Confirmed() || next.Cause != facts.Delay.Cause { // the episode keeps an earlier cause
			found = s.limitAt(p, broker, served, next.Cause)
		}
		s.tryLimit(broker, found)
		s.takeDemand(p, broker, served)
	}
	h.Limit = s.limitInForce(broker)
}

// factsOf returns what is known of a broker's delay without its traffic.
func (s *step) factsOf(broker int) delay.Facts {
	b, h, now := &s.snap.Brokers[broker], &s.brokers[broker].Delay, s.snap.Now
	f := delay.Facts{Now: now, Delay: b.Delay, Off: s.delays.Off, Shed: h.ShedAt == now,
		Received: h.ReceivedAt == now || s.strayOrphans && s.isCalm(broker),
		HasShed:  h.Episode.State != load.EpisodeNone && h.ShedAt >= h.Episode.Began}
	if h.Episode.State == load.EpisodeNone && !b.Delay.Confirmed() && !f.Received {
		return f
	}
	if b.Delay.Stalled {
		f.Delay.Cause, f.Delay.Evidence = load.CauseCPU, load.EvidenceStall
	}
	if b.Delay.State == balance.DelayCatchingUp && !f.HasShed && delay.BackPressure(b) {
		f.Delay.State = balance.DelayWaiting // the queues that grow are the clients' own
	}
	probed := f.Delay.Evidence.Probed()
	if !probed && (b.Delay.Cause == load.CauseLink || b.Delay.Cause == load.CauseUnknown) && s.cpuIsFull(broker) {
		f.Delay.Cause = load.CauseCPU
	}
	f.FromFailing = f.Received && slices.ContainsFunc(s.brokers, func(x load.BrokerHistory) bool {
		return s.justFailed(x) && x.Delay.ShedAt == now
	})
	f.Follows = !probed && (s.onlyRelievedWait(broker) || f.HasShed && s.waitFollowed(broker, delay.ReceiveTime))
	f.StorageWaits = h.Episode.Cause == load.CauseStorage &&
		slices.ContainsFunc(s.snap.Brokers, func(x balance.Broker) bool {
			return x.Delay.State == balance.DelayWaiting && x.Delay.Cause == load.CauseStorage
		})
	f.Recovered = h.Episode.State == load.EpisodeVerifying && s.recovered(broker)
	f.FailedLately = h.FailingAt > b.StartedAt && now-h.FailingAt < failingMemory
	f.MayWriteOff = s.mayWriteOff(broker)
	return f
}

// followReliefs records the bundles that have just left in a relief, and drops those whose relief is long past.
func (s *step) followReliefs() {
	times, sources := map[string]int64{}, map[string]string{}
	for bundle, at := range s.past.Relieved {
		if s.snap.Now-at <= followTime {
			times[bundle], sources[bundle] = at, s.past.RelievedFrom[bundle]
		}
	}
	for bundle, source := range s.relieved {
		times[bundle], sources[bundle] = s.snap.Now, source
	}
	if len(times) == 0 {
		times, sources = nil, nil
	}
	s.h.Relieved, s.h.RelievedFrom = times, sources
}

// leftInEpisode returns when a bundle left a broker in its current episode, in Unix ms, and whether it did. One that an
// earlier release has stored can have left any broker.
func (s *step) leftInEpisode(bundle string, broker int) (at int64, left bool) {
	at, source := s.h.Relieved[bundle], s.h.RelievedFrom[bundle]
	return at, at >= s.brokers[broker].Delay.Episode.Began && (source == "" || source == s.snap.Brokers[broker].ID)
}

// onlyRelievedWait reports whether the topics that wait on a broker all came with a relief.
func (s *step) onlyRelievedWait(broker int) (found bool) {
	for _, w := range s.snap.Brokers[broker].Waits {
		if delay.Wait(w, false) >= delay.Noticeable {
			if found = s.h.Relieved[w.Bundle] != 0; !found {
				return false
			}
		}
	}
	return found
}

// waitFollowed reports whether topics that have left a broker in its episode still wait so many ms later, although no
// probe blames their new owner.
func (s *step) waitFollowed(broker int, after int64) bool {
	for i := range s.snap.Brokers {
		owner := &s.snap.Brokers[i]
		waits := func(w load.TopicWait) bool {
			at, left := s.leftInEpisode(w.Bundle, broker)
			return left && w.At-at >= after && delay.Wait(w, false) >= delay.Noticeable
		}
		if i != broker && !owner.Delay.Evidence.Probed() && slices.ContainsFunc(owner.Waits, waits) {
			return true
		}
	}
	return false
}

// recovered reports whether a relief has worked: the broker's remaining topics keep up, and so do those that have left
// since its episode began. Some of the latter must have been checked on their new owner.
func (s *step) recovered(broker int) (checked bool) {
	source, began := &s.snap.Brokers[broker], s.brokers[broker].Delay.Episode.Began
	waits := func(w load.TopicWait) bool { return delay.Wait(w, false) >= delay.Noticeable }
	remains := func(w load.TopicWait) bool { return waits(w) && began-w.Since < catchUpTime } // an older wait is its own
	if source.Delay.Confirmed() || source.Delay.Probe == 0 || slices.ContainsFunc(source.Waits, remains) {
		return false
	}
	for i := range s.snap.Brokers {
		for _, w := range s.snap.Brokers[i].Waits {
			if at, left := s.leftInEpisode(w.Bundle, broker); i != broker && left {
				if waits(w) {
					return false
				}
				checked = checked || w.At-at >= delay.Hold && w.Rate > 0
			}
		}
	}
	return checked
}

// Relief returns whether a broker is to shed load because its clients are waiting, or why not.
func (s *Scale) Relief(broker int) load.Relief { return s.delayOf(broker).Relief }

// SampledForRelief reports whether some broker's relief is due, and this one has a current sample. Its headroom is then
// known, whatever its statistics say.
func (s *Scale) SampledForRelief(broker int) bool {
	b := &s.snap.Brokers[broker]
	due := func(x balance.Broker) bool { return s.snap.History.Brokers[x.ID].Delay.Relief == load.ReliefDue }
	return b.Sample != nil && s.snap.Now-b.SampleHeard <= ReportDelay && slices.ContainsFunc(s.snap.Brokers, due)
}

// JustRelieved reports whether some broker has just taken part in the relief of a delay. Loads then include backlog.
func (s *Scale) JustRelieved() bool {
	for i := range s.snap.Brokers {
		h := s.delayOf(i)
		if at := max(h.ShedAt, h.ReceivedAt); at != 0 && s.snap.Now-at < catchUpTime {
			return true
		}
	}
	return false
}

func (s *Scale) delayOf(broker int) load.DelayHistory {
	return s.snap.History.Brokers[s.snap.Brokers[broker].ID].Delay
}
