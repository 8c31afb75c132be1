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
// times, so that nothing that was measured in them is taken for demand.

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
	now := s.snap.Now
	seconds := float64(min(max(now-s.past.At, 0), ReconnectTime)) / 1000
	inOutage := s.outageAt != 0 && s.outageAt > s.past.At-ReportDelay/2
	for i := range s.brokers {
		b, c := &s.snap.Brokers[i], &s.brokers[i].CatchUp
		if s.outageAt != 0 {
			noteWait(c, s.outageAt, ReconnectTime)
		}
		cutOff, was := s.isLost(b.ID) && !s.earlierDemand(b.ID).Idle(), s.before.BrokerIndex(b.ID)
		repaired := was >= 0 && len(stuckTopics(b)) < len(stuckTopics(&s.before.Brokers[was]))
		busy := b.Delay.Suspected() || slices.ContainsFunc(b.Waits, func(w loadstate.TopicWait) bool { return w.CatchingUp })
		switch {
		case cutOff, repaired:
			noteWait(c, now, ReconnectTime)
		case b.Delay.Confirmed():
			noteWait(c, now, 0)
		case s.brokers[i].Delay.Episode.State == loadstate.EpisodeRecovering, busy && now-c.Until < ReportDelay:
			c.Until = max(c.Until, now)
		}
		switch starved := b.Delay.Stalled || b.Delay.Cause == loadstate.CauseStorage; {
		case c.Until < now:
			c.Unsent = 0
		case inOutage, cutOff, starved && s.sampleSince(i, 0).span == 0: // otherwise takeDemand counts it
			c.Unsent += seconds * s.earlierDemand(b.ID).BytesIn
		}
	}
}

// noteWait takes in that clients waited at a time in Unix ms, and can take so many more ms to make up for it.
func noteWait(c *loadstate.CatchUp, at, millis int64) {
	c.WaitedAt, c.Until = max(c.WaitedAt, at), max(c.Until, at+millis)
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
// and its owner's have clearly fallen, and the sweep is confirming suspects or is about to search those statistics.
func (s *step) mayBeStuck(bundle string, owner int, last, now Reading) bool {
	b, interval := &s.snap.Brokers[owner], Interval(s.snap.Settings)
	isNew := func(t loadstate.StuckTopic) bool { return t.Bundle == bundle && s.snap.Now-t.Since < longestHold/2 }
	fell := b.Sweep != nil && now.Traffic.Bytes() < clearly*last.Traffic.Bytes() &&
		s.tallies[owner].sum < clearly*s.earlierDemand(b.ID).Bytes()
	// Frequent statistics are always newer than the sweep, and must not renew the wait for it.
	recent := s.snap.Now-now.At < ReportDelay/2 && s.snap.Now-last.At < 3*interval
	return slices.ContainsFunc(stuckTopics(b), isNew) ||
		fell && (b.Sweep.Suspects > 0 || b.Sweep.Checked < now.At-interval && recent)
}

// earlierDemand returns the demand on a broker, by id, in the previous snapshot.
func (s *step) earlierDemand(broker string) Traffic {
	sum, known := s.demands[broker]
	if i := s.before.BrokerIndex(broker); !known && i >= 0 {
		for _, k := range s.before.Brokers[i].Bundles {
			if b := &s.before.Bundles[k]; event.IsOrdinary(b.Name) {
				sum = sum.Plus(adjustedReading(b, s.past).Traffic)
			}
		}
		s.demands[broker] = sum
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

// isLost reports whether a broker has left or does not answer.
func (s *step) isLost(broker string) bool {
	i := s.snap.BrokerIndex(broker)
	return broker != "" && (i < 0 || s.snap.Brokers[i].Stale.Code == cluster.StaleNoAnswer.ID)
}

// noteUnseenLosses takes in the brokers that left between an adopted history and the snapshots of this process. Nothing
// shows where their bundles went.
func (s *step) noteUnseenLosses() {
	for id, b := range s.past.Brokers {
		if s.snap.BrokerIndex(id) < 0 && s.before.BrokerIndex(id) < 0 && !averageTraffic(b).Idle() {
			s.noteOrphan(-1, averageTraffic(b))
		}
	}
}

// noteOrphan takes in that a bundle that may be busy has left a lost broker. If its new owner is -1, any broker can be
// serving it.
func (s *step) noteOrphan(to int, demand Traffic) {
	s.h.OrphanedAt, s.h.Revision = s.snap.Now, s.past.Revision+1
	unsent := demand.BytesIn * ReconnectTime / 1000
	if to < 0 {
		s.strayOrphans, unsent = true, unsent/float64(len(s.brokers))
	} else if s.isCalm(to) {
		s.brokers[to].Delay.ReceivedAt = s.snap.Now
	}
	for i := range s.brokers {
		if c := &s.brokers[i].CatchUp; to < 0 || to == i {
			noteWait(c, s.snap.Now, ReconnectTime)
			c.Unsent += unsent
		}
	}
}

// passOnCatchUp takes in that a client bundle has moved. If its clients have just waited, they catch up on the
// destination, and send their part of what the source's producers have not. from can be -1.
func (s *step) passOnCatchUp(demand Traffic, from, to int) {
	waited, c := s.brokers[to].Delay.ReceivedAt == s.snap.Now, &s.brokers[to].CatchUp
	if from >= 0 && s.snap.Now-s.brokers[from].CatchUp.WaitedAt < delay.ReceiveTime {
		id, source := s.snap.Brokers[from].ID, &s.brokers[from].CatchUp
		unsent := s.past.Brokers[id].CatchUp.Unsent * min(1, ratio(demand.BytesIn, s.earlierDemand(id).BytesIn))
		waited, source.Unsent, c.Unsent = true, max(0, source.Unsent-unsent), c.Unsent+unsent
	}
	if waited {
		c.Until = max(c.Until, s.snap.Now+delay.ReceiveTime)
	}
}

// outgrown reports whether a broker's queues grow because its clients ask for more, and not to make up for a fault.
func outgrown(b *balance.Broker, c loadstate.CatchUp, now int64) bool {
	return delay.Growing(b) && c.Unsent == 0 && c.Until <= now
}

func (s *step) outgrown(broker int) bool {
	return outgrown(&s.snap.Brokers[broker], s.brokers[broker].CatchUp, s.snap.Now)
}

// distorted reports whether a broker's report can cover a catch-up. Its usage and its traffic have separate timers.
func distorted(h *loadstate.BrokerHistory, now, interval int64) bool {
	return h.CatchUp.Until != 0 && now-h.CatchUp.Until < 2*interval
}

func (s *step) distorted(broker int) bool {
	return distorted(&s.brokers[broker], s.snap.Now, UsageInterval(s.snap.Settings))
}

// sampleCoversCatchUp reports whether a broker's sample, which began at a time in Unix ms, can cover its catch-up.
// While clients may still be reconnecting, a sample counts if nothing suggests that they are behind.
func (s *step) sampleCoversCatchUp(broker int, began int64) bool {
	h := &s.brokers[broker]
	return began < h.CatchUp.Until && (h.CatchUp.Until <= s.snap.Now || s.snap.Brokers[broker].Delay.Suspected() ||
		s.snap.Now-h.Delay.ReceivedAt < catchUpTime || needsSample(s.snap, s.h, broker))
}

// hasUnseenClients reports whether a broker can be serving clients that its statistics, and hence its samples, still
// lack: those of orphans, or those that a failing broker has held back, by their connections or their lookups.
func (s *step) hasUnseenClients(broker int) bool {
	lately := func(at int64) bool { return at != 0 && s.snap.Now-at < SettlingTime(s.snap.Settings) }
	return lately(s.h.OrphanedAt) ||
		lately(s.brokers[broker].Delay.ReceivedAt) && slices.ContainsFunc(s.brokers, s.justFailed)
}
