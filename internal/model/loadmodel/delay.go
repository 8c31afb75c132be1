package loadmodel

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/evidence"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// Package delay decides when a broker is to shed load. This file gives it the facts, and lowers the capacity of such a
// broker to what it serves. With that and its demand in the model, it is an overloaded broker like any other.
//
// A relief is the moves that are to end a delay. Whether it has helped shows on the topics that it has moved, so
// History.Relieved remembers their bundles.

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

// forgetReliefs drops the bundles whose relief is long past.
func (s *step) forgetReliefs() {
	maps.DeleteFunc(s.h.Relieved, func(_ string, at int64) bool { return s.now-at > followTime })
	maps.DeleteFunc(s.h.RelievedFrom, func(bundle, _ string) bool { return s.h.Relieved[bundle] == 0 })
}

// noteRelief takes in that a client bundle has changed its owner. Either broker can be nil.
func (s *step) noteRelief(bundle string, demand Traffic, from, to *broker) {
	x := s.past.Surges[bundle]
	inFlight := x.Delayed && s.now-x.At < catchUpTime // it was sampled for a relief just now
	relieves := false
	if from != nil {
		h := &from.h.Delay
		acted := h.Episode.Cause.OfBroker() && h.Episode.State != loadstate.EpisodeHeld
		if relieves = acted && (h.Relief != loadstate.ReliefNone || inFlight && h.Episode.Tested); relieves {
			h.ShedAt = s.now
			s.h.Relieved[bundle], s.h.RelievedFrom[bundle] = s.now, from.ID
		}
	}
	if to == nil {
		return
	}
	if (relieves || inFlight) && !s.awaitsRelief(to) {
		to.h.Delay.ReceivedAt = s.now
	}
	s.passOnCatchUp(demand, from, to)
}

// awaitsRelief reports whether a broker's messages were already waiting in the previous snapshot, although it had taken
// part in no relief. Bundles that arrive now are not the cause, and must not postpone its own relief.
func (s *step) awaitsRelief(b *broker) bool {
	was := s.before.BrokerIndex(b.ID)
	if was < 0 || s.now-max(b.h.Delay.ShedAt, b.h.Delay.ReceivedAt) < catchUpTime {
		return false
	}
	d := s.before.Brokers[was].Delay
	return d.Suspected() && d.Wait >= delay.Noticeable
}

// isCalm reports whether a wait that begins on a broker now can be put down to orphans. One that is already in an
// episode keeps it, so that repeated losses cannot postpone its relief.
func (s *step) isCalm(b *broker) bool {
	e := b.h.Delay.Episode
	return (e.State == loadstate.EpisodeNone || e.Cause == loadstate.CauseApplication) && !s.awaitsRelief(b)
}

// justFailed reports whether a broker was being evacuated so recently that its clients can still be catching up.
func (s *step) justFailed(b *broker) bool {
	return b.h.Delay.FailingAt != 0 && s.now-b.h.Delay.FailingAt < catchUpTime
}

// mustShed reports whether a broker is to shed some of its bundles, or all.
func (b *broker) mustShed() bool {
	return b.h.Delay.Relief == loadstate.ReliefDue || b.h.Delay.Relief == loadstate.ReliefFailing
}

// followDelays gives the model the demand on each delayed broker, advances its episode, and sets its capacity.
func (s *step) followDelays() {
	s.renewLimits()
	for _, b := range s.brokers {
		s.followDelay(b)
	}
	// The readings count a catch-up only while its relief is due, so they must see this step's reliefs. Usage is then
	// divided into traffic and fixed usage by the same accounts that the Model will have.
	for _, b := range s.brokers {
		if h := s.h.Brokers[b.ID]; b.seen && h.Delay.Relief != b.h.Delay.Relief {
			h.Delay.Relief = b.h.Delay.Relief
			s.h.Brokers, s.booked = maps.Clone(s.h.Brokers), nil
			s.h.Brokers[b.ID] = h
		}
	}
	s.correctDemands()
	s.presumeLimits()
}

func (s *step) followDelay(b *broker) {
	h := &b.h.Delay
	before, facts, found := h.Episode, s.factsOf(b), finding{}
	if facts.Delay.Confirmed() && b.latest.ok {
		x := s.sampleSince(b, max(facts.Delay.Since-windowLead, h.ShedAt))
		if x.news {
			s.takeDemand(b, x)
		}
		found = s.limitAt(b, x, delay.Blame(before, facts.Delay).Cause)
		facts.Measured, facts.Tested = found.complete, found.overstated
		facts.Sampled = found.sampled || !s.delays.Sampled
		facts.Surging = found.sampled && clearly*x.sent >= x.asked
		facts.Degraded = found.overstated && found.Value < clearly*h.Proven[found.Resource]
		facts.Short = found.complete && x.sent < clearly*x.asked
		facts.Follows = facts.Follows && !found.filled && (facts.HasShed || !s.ownDeliveriesLag(b, x.served))
		facts.Delay.State = s.stateBesideBacklog(b, facts.Delay)
	}
	next, verified := delay.Next(before, facts)
	relief := delay.Relief(next, facts)
	s.revised = s.revised || next.State != before.State || next.Cause != before.Cause || relief != h.Relief
	h.DoubtUntil = max(h.DoubtUntil, evidence.Aftermath(s.now, facts.Delay, relief))
	if verified {
		s.keepLimit(b)
	}
	switch h.Episode, h.Relief = next, relief; {
	case next.State == loadstate.EpisodeEvacuating:
		h.FailingAt = s.now
	case next.State == loadstate.EpisodeShedding && found.Value > 0:
		s.tryLimit(b, found)
		s.anchorAtLimit(b, found)
	case next.State == loadstate.EpisodeVerifying && found.exceeds(h.Limit): // its catch-up is a second test of the limit
		h.Limit.Value = found.Value
	}
	h.Limit = s.limitInForce(b)
}

// stateBesideBacklog says whether a relief can help a delayed broker's clients. It can if several bundles share a
// backlog that outlasts it, or wait beside one. A bundle that is alone with its backlog has the whole broker already.
func (s *step) stateBesideBacklog(b *broker, d balance.Delay) balance.DelayState {
	switch shrinks, lasts, waiting := s.backlogOf(b); {
	case !d.Cause.OfBroker() || d.Stalled:
	case shrinks && waiting == 1:
		return balance.DelayCatchingUp
	case lasts && waiting > 1:
		return balance.DelayWaiting
	}
	return d.State
}

// factsOf returns what is known of a broker's delay without its traffic.
func (s *step) factsOf(b *broker) delay.Facts {
	h := &b.h.Delay
	f := delay.Facts{Now: s.now, Delay: b.Delay, Off: s.delays.Off, Shed: h.ShedAt == s.now, Proven: h.Proven,
		Received: h.ReceivedAt == s.now || s.strayOrphans && s.isCalm(b),
		HasShed:  h.Episode.State != loadstate.EpisodeNone && h.ShedAt >= h.Episode.Began}
	if h.Episode.State == loadstate.EpisodeNone && !b.Delay.Confirmed() && !f.Received {
		return f
	}
	f.Delay = delay.Explain(b.Broker, b.cpuIsFull(), s.h.FullAt != 0)
	f.FromFailing = f.Received && slices.ContainsFunc(s.brokers, func(x *broker) bool {
		return s.justFailed(x) && x.h.Delay.ShedAt == s.now
	})
	f.Follows = !f.Delay.Evidence.Probed() && s.h.FullAt == 0 &&
		(s.onlyRelievedWait(b) || f.HasShed && s.waitFollowed(b, delay.ReceiveTime))
	f.StorageWaits = h.Episode.Cause == loadstate.CauseStorage && slices.ContainsFunc(s.brokers, func(x *broker) bool {
		return x.Delay.State == balance.DelayWaiting && x.Delay.Cause == loadstate.CauseStorage
	})
	if h.Episode.State == loadstate.EpisodeVerifying {
		f.Lingers, f.Recovered = s.waitFollowed(b, delay.Hold), s.recovered(b)
	}
	f.FailedLately = h.FailingAt > b.StartedAt && s.now-h.FailingAt < failingMemory
	f.MayWriteOff = s.mayWriteOff(b)
	return f
}

// leftInEpisode returns when a bundle left a broker in its current episode, in Unix ms, and whether it did.
func (s *step) leftInEpisode(bundle string, b *broker) (at int64, left bool) {
	at = s.h.Relieved[bundle]
	return at, at >= b.h.Delay.Episode.Began && s.h.RelievedFrom[bundle] == b.ID
}

// onlyRelievedWait reports whether the topics that wait on a broker all came with a relief.
func (s *step) onlyRelievedWait(b *broker) bool {
	own := func(w loadstate.TopicWait) bool {
		return delay.Waiting(w) && (s.h.Relieved[w.Bundle] == 0 || w.CatchingUp)
	}
	return slices.ContainsFunc(b.Waits, delay.Waiting) && !slices.ContainsFunc(b.Waits, own)
}

// ownDeliveriesLag reports whether the sampled bundles that no relief has brought to a broker deliver clearly less than
// is due, or have no traffic. Nothing then shows that the broker itself keeps up.
func (s *step) ownDeliveriesLag(b *broker, served map[string]Traffic) bool {
	var delivered, due float64
	for bundle := range bundlesOf(s.snap, b.Broker) {
		if t, ok := served[bundle.Name]; ok && s.h.Relieved[bundle.Name] == 0 {
			delivered, due = delivered+t.BytesOut, due+demandAt(t, readingOf(bundle, s.h)).BytesOut
		}
	}
	return len(served) > 0 && delivered <= clearly*due
}

// waitFollowed reports whether topics that have left a broker in its episode still wait so many ms later, although no
// probe blames their new owner, and its own topics keep up.
func (s *step) waitFollowed(source *broker, after int64) bool {
	followed := func(w loadstate.TopicWait) bool {
		at, left := s.leftInEpisode(w.Bundle, source)
		return left && w.At-at >= after && !w.CatchingUp && delay.Waiting(w)
	}
	return slices.ContainsFunc(s.brokers, func(b *broker) bool {
		return b != source && !b.Delay.Evidence.Probed() && slices.ContainsFunc(b.Waits, followed) && s.onlyRelievedWait(b)
	})
}

// recovered reports whether a relief has worked: the broker's remaining topics keep up, and so do those that have left
// since its episode began. Some of the latter must have been checked on their new owner.
func (s *step) recovered(source *broker) (checked bool) {
	began := source.h.Delay.Episode.Began // a topic that waited long before has a reason of its own
	remains := func(w loadstate.TopicWait) bool { return delay.Waiting(w) && began-w.Since < catchUpTime }
	if source.Delay.Confirmed() || source.Delay.Probe == 0 || slices.ContainsFunc(source.Waits, remains) {
		return false
	}
	for _, b := range s.brokers {
		for _, w := range b.Waits {
			if at, left := s.leftInEpisode(w.Bundle, source); b != source && left {
				if delay.Waiting(w) {
					return false
				}
				checked = checked || w.At-at >= delay.Hold && w.Rate > 0
			}
		}
	}
	return checked
}

// Relief returns whether a broker is to shed load because its clients are waiting, or why not.
func (s *Scale) Relief(broker int) loadstate.Relief { return s.brokers[broker].h.Delay.Relief }

// SampledForRelief reports whether some broker's relief is due, and this one has a current sample. Its headroom is then
// known, whatever its statistics say.
func (s *Scale) SampledForRelief(broker int) bool {
	return s.brokers[broker].hasSample(s.snap.Now) && s.someReliefIsDue()
}

func (s *Scale) someReliefIsDue() bool {
	return slices.ContainsFunc(s.brokers, func(b *broker) bool { return b.h.Delay.Relief == loadstate.ReliefDue })
}
