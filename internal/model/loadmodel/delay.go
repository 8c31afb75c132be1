package loadmodel

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/evidence"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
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
func (s *step) noteRelief(bundle string, demand Traffic, from, to int) {
	if !event.IsOrdinary(bundle) {
		return
	}
	x := s.past.Surges[bundle]
	inFlight := x.Delayed && s.snap.Now-x.At < catchUpTime
	relieves := false
	if from >= 0 {
		h := &s.brokers[from].Delay
		acted := h.Episode.Cause.OfBroker() && h.Episode.State != loadstate.EpisodeHeld
		if relieves = acted && (h.Relief != loadstate.ReliefNone || inFlight && h.Episode.Tested); relieves {
			h.ShedAt = s.snap.Now
			s.relieved[bundle] = s.snap.Brokers[from].ID
		}
	}
	if to < 0 {
		return
	}
	if (relieves || inFlight) && !s.awaitsRelief(to) {
		s.brokers[to].Delay.ReceivedAt = s.snap.Now
	}
	s.passOnCatchUp(demand, from, to)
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

// isCalm reports whether a wait that begins on a broker now can be put down to orphans. One that is already in an
// episode keeps it, so that repeated losses cannot postpone its relief.
func (s *step) isCalm(broker int) bool {
	e := s.brokers[broker].Delay.Episode
	return (e.State == loadstate.EpisodeNone || e.Cause == loadstate.CauseApplication) && !s.awaitsRelief(broker)
}

func (s *step) justFailed(b loadstate.BrokerHistory) bool {
	return b.Delay.FailingAt != 0 && s.snap.Now-b.Delay.FailingAt < catchUpTime
}

// followDelays gives the model the demand on each delayed broker, advances its episode, and sets its capacity.
func (s *step) followDelays(p *prices) {
	s.followReliefs()
	s.renewLimits(p)
	for i := range s.brokers {
		s.followDelay(p, i)
	}
	s.bookReliefs()
	s.correctDemands()
	s.presumeLimits(p)
}

// bookReliefs shows this step's reliefs to the readings, which count a catch-up only while its relief is due. Usage is
// then divided into traffic and fixed usage by the same accounts that the Model will have.
func (s *step) bookReliefs() {
	for i := range s.brokers {
		id, relief := s.snap.Brokers[i].ID, s.brokers[i].Delay.Relief
		if b, seen := s.h.Brokers[id]; seen && b.Delay.Relief != relief {
			b.Delay.Relief = relief
			s.h.Brokers, s.booked = maps.Clone(s.h.Brokers), nil
			s.h.Brokers[id] = b
		}
	}
}

func (s *step) followDelay(p *prices, broker int) {
	h := &s.brokers[broker].Delay
	before, facts, found := h.Episode, s.factsOf(broker), finding{}
	if facts.Delay.Confirmed() && s.latest[broker].ok {
		x := s.sampleSince(broker, max(facts.Delay.Since-windowLead, h.ShedAt))
		s.takeDemand(broker, x)
		found = s.limitAt(p, broker, x, delay.Blame(before, facts.Delay).Cause)
		facts.Measured, facts.Tested = found.complete, found.overstated
		facts.Sampled = found.sampled || !s.delays.Sampled
		facts.Surging = found.sampled && clearly*x.sent >= x.asked
		facts.Degraded = found.overstated && found.Value < clearly*h.Proven[found.Resource]
		facts.Short = found.complete && x.sent < clearly*x.asked
		facts.Follows = facts.Follows && !found.filled && (facts.HasShed || !s.ownDeliveriesLag(broker, x.served))
		facts.Delay.State = s.stateBesideBacklog(broker, facts.Delay)
	}
	next, verified := delay.Next(before, facts)
	relief := delay.Relief(next, facts)
	if next.State != before.State || next.Cause != before.Cause || relief != h.Relief {
		s.h.Revision = s.past.Revision + 1
	}
	h.DoubtUntil = max(h.DoubtUntil, evidence.Aftermath(s.snap.Now, facts.Delay, relief))
	if verified {
		s.keepLimit(broker)
	}
	switch h.Episode, h.Relief = next, relief; {
	case next.State == loadstate.EpisodeEvacuating:
		h.FailingAt = s.snap.Now
	case next.State == loadstate.EpisodeShedding && found.Value > 0:
		s.tryLimit(broker, found)
		s.anchorAtLimit(broker, found)
	case next.State == loadstate.EpisodeVerifying && found.exceeds(h.Limit): // its catch-up is a second test of the limit
		h.Limit.Value = found.Value
	}
	h.Limit = s.limitInForce(broker)
}

// stateBesideBacklog says whether a relief can help a delayed broker's clients. It can if several bundles share a
// backlog that outlasts it, or wait beside one. A bundle that is alone with its backlog has the whole broker already.
func (s *step) stateBesideBacklog(broker int, d balance.Delay) balance.DelayState {
	switch shrinks, lasts, waiting := s.backlogOf(broker); {
	case !d.Cause.OfBroker() || d.Stalled:
	case shrinks && waiting == 1:
		return balance.DelayCatchingUp
	case lasts && waiting > 1:
		return balance.DelayWaiting
	}
	return d.State
}

// factsOf returns what is known of a broker's delay without its traffic.
func (s *step) factsOf(broker int) delay.Facts {
	b, h, now := &s.snap.Brokers[broker], &s.brokers[broker].Delay, s.snap.Now
	f := delay.Facts{Now: now, Delay: b.Delay, Off: s.delays.Off, Shed: h.ShedAt == now, Proven: h.Proven,
		Received: h.ReceivedAt == now || s.strayOrphans && s.isCalm(broker),
		HasShed:  h.Episode.State != loadstate.EpisodeNone && h.ShedAt >= h.Episode.Began}
	if h.Episode.State == loadstate.EpisodeNone && !b.Delay.Confirmed() && !f.Received {
		return f
	}
	f.Delay = delay.Explain(b, s.cpuIsFull(broker), s.h.FullAt != 0)
	f.FromFailing = f.Received && slices.ContainsFunc(s.brokers, func(x loadstate.BrokerHistory) bool {
		return s.justFailed(x) && x.Delay.ShedAt == now
	})
	f.Follows = !f.Delay.Evidence.Probed() && s.h.FullAt == 0 &&
		(s.onlyRelievedWait(broker) || f.HasShed && s.waitFollowed(broker, delay.ReceiveTime))
	f.StorageWaits = h.Episode.Cause == loadstate.CauseStorage &&
		slices.ContainsFunc(s.snap.Brokers, func(x balance.Broker) bool {
			return x.Delay.State == balance.DelayWaiting && x.Delay.Cause == loadstate.CauseStorage
		})
	if h.Episode.State == loadstate.EpisodeVerifying {
		f.Lingers, f.Recovered = s.waitFollowed(broker, delay.Hold), s.recovered(broker)
	}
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

// leftInEpisode returns when a bundle left a broker in its current episode, in Unix ms, and whether it did.
func (s *step) leftInEpisode(bundle string, broker int) (at int64, left bool) {
	at = s.h.Relieved[bundle]
	return at, at >= s.brokers[broker].Delay.Episode.Began && s.h.RelievedFrom[bundle] == s.snap.Brokers[broker].ID
}

// onlyRelievedWait reports whether the topics that wait on a broker all came with a relief.
func (s *step) onlyRelievedWait(broker int) (found bool) {
	for _, w := range s.snap.Brokers[broker].Waits {
		if delay.Wait(w, false) >= delay.Noticeable {
			if found = s.h.Relieved[w.Bundle] != 0 && !w.CatchingUp; !found {
				return false
			}
		}
	}
	return found
}

// ownDeliveriesLag reports whether the sampled bundles that no relief has brought to a broker deliver clearly less than
// is due, or have no traffic. Nothing then shows that the broker itself keeps up.
func (s *step) ownDeliveriesLag(broker int, served map[string]Traffic) bool {
	var delivered, due float64
	for _, i := range s.snap.Brokers[broker].Bundles {
		b := &s.snap.Bundles[i]
		if t, ok := served[b.Name]; ok && s.h.Relieved[b.Name] == 0 {
			delivered, due = delivered+t.BytesOut, due+demandAt(t, readingOf(b, s.h)).BytesOut
		}
	}
	return len(served) > 0 && delivered <= clearly*due
}

// waitFollowed reports whether topics that have left a broker in its episode still wait so many ms later, although no
// probe blames their new owner, and its own topics keep up.
func (s *step) waitFollowed(broker int, after int64) bool {
	for i := range s.snap.Brokers {
		owner := &s.snap.Brokers[i]
		waits := func(w loadstate.TopicWait) bool {
			at, left := s.leftInEpisode(w.Bundle, broker)
			return left && w.At-at >= after && !w.CatchingUp && delay.Wait(w, false) >= delay.Noticeable
		}
		if i != broker && !owner.Delay.Evidence.Probed() && slices.ContainsFunc(owner.Waits, waits) &&
			s.onlyRelievedWait(i) {
			return true
		}
	}
	return false
}

// recovered reports whether a relief has worked: the broker's remaining topics keep up, and so do those that have left
// since its episode began. Some of the latter must have been checked on their new owner.
func (s *step) recovered(broker int) (checked bool) {
	source, began := &s.snap.Brokers[broker], s.brokers[broker].Delay.Episode.Began
	waits := func(w loadstate.TopicWait) bool { return delay.Wait(w, false) >= delay.Noticeable }
	// An older wait is its own.
	remains := func(w loadstate.TopicWait) bool { return waits(w) && began-w.Since < catchUpTime }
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
func (s *Scale) Relief(broker int) loadstate.Relief { return s.delayOf(broker).Relief }

// SampledForRelief reports whether some broker's relief is due, and this one has a current sample. Its headroom is then
// known, whatever its statistics say.
func (s *Scale) SampledForRelief(broker int) bool {
	return s.sampled(broker) && s.someReliefIsDue()
}

func (s *Scale) sampled(broker int) bool {
	b := &s.snap.Brokers[broker]
	return b.Sample != nil && s.snap.Now-b.SampleHeard <= ReportDelay
}

func (s *Scale) someReliefIsDue() bool {
	return slices.ContainsFunc(s.snap.Brokers, func(b balance.Broker) bool {
		return s.snap.History.Brokers[b.ID].Delay.Relief == loadstate.ReliefDue
	})
}

func (s *Scale) delayOf(broker int) loadstate.DelayHistory {
	return s.snap.History.Brokers[s.snap.Brokers[broker].ID].Delay
}
