package loadmodel

import (
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// Whatever interrupts clients, their traffic is first below their demand and then above it. This file finds those
// times, so that nothing that was measured in them is taken for demand. An orphan is a bundle of a lost broker.

// Durations in ms.
const (
	// ReconnectTime is how long clients can take to return after their broker or the storage has failed. They must first
	// notice that, and then back off for up to a minute.
	ReconnectTime = 90_000
	// longestHold is how long a bundle whose clients wait keeps its demand without any new measurement.
	longestHold = 600_000
)

// followCatchUps takes in the symptoms of each broker: its clients are cut off, wait, or still read a backlog.
func (s *step) followCatchUps() {
	seconds := float64(min(max(s.now-s.past.At, 0), ReconnectTime)) / 1000
	inOutage := s.outageAt != 0 && s.outageAt > s.past.At-ReportDelay/2
	for _, b := range s.brokers {
		c := &b.h.CatchUp
		if s.outageAt != 0 {
			b.noteWait(s.outageAt, ReconnectTime)
		}
		cutOff, was := s.isLost(b.ID) && !s.earlierDemand(b.ID).Idle(), s.before.BrokerIndex(b.ID)
		repaired := was >= 0 && len(stuckTopics(b.Broker)) < len(stuckTopics(&s.before.Brokers[was]))
		busy := b.Delay.Suspected() || slices.ContainsFunc(b.Waits, func(w loadstate.TopicWait) bool { return w.CatchingUp })
		switch {
		case cutOff, repaired:
			b.noteWait(s.now, ReconnectTime)
		case b.Delay.Confirmed():
			b.noteWait(s.now, 0)
		case b.h.Delay.Episode.State == loadstate.EpisodeRecovering, busy && s.now-c.Until < ReportDelay:
			c.Until = max(c.Until, s.now)
		}
		switch starved := b.Delay.Stalled || b.Delay.Cause == loadstate.CauseStorage; {
		case c.Until < s.now:
			c.Unsent = 0
		case inOutage, cutOff, starved && s.sampleSince(b, 0).span == 0: // otherwise takeDemand counts it
			c.Unsent += seconds * s.earlierDemand(b.ID).BytesIn
		}
	}
}

// noteWait takes in that clients waited at a time in Unix ms, and can take so many more ms to make up for it.
func (b *broker) noteWait(at, millis int64) {
	b.h.CatchUp.WaitedAt, b.h.CatchUp.Until = max(b.h.CatchUp.WaitedAt, at), max(b.h.CatchUp.Until, at+millis)
}

// stuckTopics returns the topics on a broker that have stopped, although the broker has capacity.
func stuckTopics(b *balance.Broker) (all []loadstate.StuckTopic) {
	if b.Sweep != nil {
		all = slices.Clone(b.Sweep.Stuck)
	}
	for _, w := range b.Waits {
		if w.Write >= delay.Hold && b.Delay.Cause == loadstate.CauseApplication {
			all = append(all, loadstate.StuckTopic{Bundle: w.Bundle, Since: w.Since})
		}
	}
	return all
}

// mayBeStuck reports whether stuck topics can distort a bundle's statistics. It has some that are new, or its traffic
// and its owner's have clearly fallen, and the search for stuck topics has yet to decide about those statistics.
func (s *step) mayBeStuck(bundle string, owner *broker, last, now Reading) bool {
	isNew := func(t loadstate.StuckTopic) bool { return t.Bundle == bundle && s.now-t.Since < longestHold/2 }
	fell := owner.Sweep != nil && now.Traffic.Bytes() < clearly*last.Traffic.Bytes() &&
		owner.tally.sum < clearly*s.earlierDemand(owner.ID).Bytes()
	// Frequent statistics are always newer than the search, and must not renew the wait for it.
	recent := s.now-now.At < ReportDelay/2 && s.now-last.At < 3*s.interval
	return slices.ContainsFunc(stuckTopics(owner.Broker), isNew) ||
		fell && (owner.Sweep.Suspects > 0 || owner.Sweep.Checked < now.At-s.interval && recent)
}

// earlierDemand returns the demand on a broker, by id, in the previous snapshot.
func (s *step) earlierDemand(id string) Traffic {
	sum, known := s.demands[id]
	if i := s.before.BrokerIndex(id); !known && i >= 0 {
		for b := range bundlesOf(s.before, &s.before.Brokers[i]) {
			if event.IsOrdinary(b.Name) {
				sum = sum.Plus(adjustedReading(b, s.past).Traffic)
			}
		}
		s.demands[id] = sum
	}
	return sum
}

// CatchingUp reports whether a broker's clients are known to be behind, even if it is no longer blamed for that.
func CatchingUp(snap *balance.Snapshot, broker int) bool {
	b := &snap.Brokers[broker]
	if snap.History == nil || snap.History.Brokers[b.ID].CatchUp.Until < snap.Now {
		return false
	}
	behind := func(i int) bool {
		x := snap.History.Surges[snap.Bundles[i].Name]
		return x.Backlog > 0 && snap.Now-x.At < ReportDelay
	}
	return delay.HistoryOf(snap, broker).Episode.State == loadstate.EpisodeRecovering ||
		slices.ContainsFunc(b.Waits, func(w loadstate.TopicWait) bool { return w.Since != 0 }) ||
		slices.ContainsFunc(b.Bundles, behind)
}

// isLost reports whether a broker, by id, has left or does not answer.
func (s *step) isLost(id string) bool {
	b := s.broker(id)
	return id != "" && (b == nil || b.Stale.Code == cluster.StaleNoAnswer.ID)
}

// noteUnseenLosses takes in the brokers that left between an adopted history and the snapshots of this process. Nothing
// shows where their bundles went.
func (s *step) noteUnseenLosses() {
	for id, h := range s.past.Brokers {
		if s.broker(id) == nil && s.before.BrokerIndex(id) < 0 && !averageTraffic(&h).Idle() {
			s.noteOrphan(nil, averageTraffic(&h))
		}
	}
}

// noteOrphan takes in that a bundle that may be busy has left a lost broker. If its new owner is nil, any broker can be
// serving it.
func (s *step) noteOrphan(to *broker, demand Traffic) {
	s.h.OrphanedAt, s.revised = s.now, true
	owners := []*broker{to}
	if to == nil {
		s.strayOrphans, owners = true, s.brokers
	} else if s.isCalm(to) {
		to.h.Delay.ReceivedAt = s.now
	}
	for _, b := range owners {
		b.noteWait(s.now, ReconnectTime)
		b.h.CatchUp.Unsent += demand.BytesIn * ReconnectTime / 1000 / float64(len(owners))
	}
}

// passOnCatchUp takes in that a client bundle has moved. If its clients have just waited, they catch up on the
// destination, and send their part of what the source's producers have not. from can be nil.
func (s *step) passOnCatchUp(demand Traffic, from, to *broker) {
	waited, c := to.h.Delay.ReceivedAt == s.now, &to.h.CatchUp
	if from != nil && s.now-from.h.CatchUp.WaitedAt < delay.ReceiveTime {
		unsent := s.past.Brokers[from.ID].CatchUp.Unsent * min(1, ratio(demand.BytesIn, s.earlierDemand(from.ID).BytesIn))
		waited, from.h.CatchUp.Unsent, c.Unsent = true, max(0, from.h.CatchUp.Unsent-unsent), c.Unsent+unsent
	}
	if waited {
		c.Until = max(c.Until, s.now+delay.ReceiveTime)
	}
}

// outgrown reports whether a broker's queues grow because its clients ask for more, and not to make up for a fault.
func (b *broker) outgrown(now int64) bool {
	return delay.Growing(b.Broker) && b.h.CatchUp.Unsent == 0 && b.h.CatchUp.Until <= now
}

// distorted reports whether a broker's report can cover its catch-up. Usage and traffic have separate timers, so that
// is so for two intervals.
func distorted(c loadstate.CatchUp, snap *balance.Snapshot) bool {
	return c.Until != 0 && snap.Now-c.Until < 2*UsageInterval(snap.Settings)
}

// sampleCoversCatchUp reports whether a broker's sample, which began at a time in Unix ms, can cover its catch-up.
// While clients may still be reconnecting, a sample counts if nothing suggests that they are behind.
func (s *step) sampleCoversCatchUp(b *broker, began int64) bool {
	return began < b.h.CatchUp.Until && (b.h.CatchUp.Until <= s.now || b.Delay.Suspected() ||
		s.now-b.h.Delay.ReceivedAt < catchUpTime || needsSample(s.snap, s.h, b.index))
}

// hasUnseenClients reports whether a broker can be serving clients that its statistics, and hence its samples, still
// lack: those of orphans, or those that a failing broker has held back, by their connections or their lookups.
func (s *step) hasUnseenClients(b *broker) bool {
	lately := func(at int64) bool { return at != 0 && s.now-at < s.settling }
	return lately(s.h.OrphanedAt) || lately(b.h.Delay.ReceivedAt) && slices.ContainsFunc(s.brokers, s.justFailed)
}
