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
	// longestHold is how long a bundle keeps its demand without any new measurement.
	longestHold = 600_000
)

// followCatchUps extends the catch-up of each broker whose clients are cut off, wait, or still read a backlog.
func (s *step) followCatchUps() {
	now := s.snap.Now
	seconds := float64(min(max(now-s.past.At, 0), ReconnectTime)) / 1000
	inOutage := s.outageAt != 0 && s.outageAt > s.past.At-ReportDelay/2
	for i := range s.brokers {
		b, c := &s.snap.Brokers[i], &s.brokers[i].CatchUp
		cutOff := s.isLost(b.ID) && !s.earlierDemand(b.ID).Idle()
		if s.outageAt != 0 {
			c.Until = max(c.Until, s.outageAt+ReconnectTime)
		}
		if cutOff || s.isStuck(b) {
			c.Until = now + ReconnectTime
		}
		recovering := s.brokers[i].Delay.Episode.State == loadstate.EpisodeRecovering
		if b.Delay.Confirmed() || recovering || c.Until != 0 && now-c.Until < ReportDelay && s.readsBacklog(i) {
			c.Until = max(c.Until, now)
		}
		switch starved := b.Delay.Stalled || b.Delay.Cause == loadstate.CauseStorage; {
		case c.Until < now:
			c.Unsent = 0
		case inOutage, cutOff, starved && len(s.servedSince(i, 0)) == 0: // otherwise takeDemand counts it
			c.Unsent += seconds * s.earlierDemand(b.ID).BytesIn
		}
	}
}

// isStuck reports whether some of a broker's topics have lately stopped for a reason that is not its capacity, or have
// just been repaired. Their backlog arrives when their clients have backed off. One that stays stuck changes nothing.
func (s *step) isStuck(b *balance.Broker) bool {
	stuck := func(b *balance.Broker) (since []int64) {
		for i := 0; b.Sweep != nil && i < len(b.Sweep.Stuck); i++ {
			since = append(since, b.Sweep.Stuck[i].Since)
		}
		for _, w := range b.Waits {
			if w.Write >= delay.Hold && b.Delay.Cause == loadstate.CauseApplication {
				since = append(since, w.Since)
			}
		}
		return since
	}
	now, was := stuck(b), s.before.BrokerIndex(b.ID)
	return len(now) > 0 && s.snap.Now-slices.Max(now) < longestHold/2 ||
		was >= 0 && len(now) < len(stuck(&s.before.Brokers[was]))
}

// mayBeStuck reports whether stuck topics can explain a clear fall of a broker's traffic in statistics from a time in
// Unix ms: its sweep is confirming suspects, or has yet to search them. An overdue sweep is not waited for.
func (s *step) mayBeStuck(broker int, measured int64) bool {
	b, interval := &s.snap.Brokers[broker], Interval(s.snap.Settings)
	if b.Sweep == nil || s.tallies[broker].sum >= clearly*s.earlierDemand(b.ID).Bytes() {
		return false
	}
	overdue := s.snap.Now-b.Sweep.Checked >= interval+2*ReportDelay
	return b.Sweep.Suspects > 0 || b.Sweep.Checked < measured-interval && !overdue
}

// readsBacklog reports whether some of a broker's topics, or its last sample, deliver clearly more than is due.
func (s *step) readsBacklog(broker int) bool {
	b := &s.snap.Brokers[broker]
	if slices.ContainsFunc(b.Waits, func(w loadstate.TopicWait) bool { return w.CatchingUp }) {
		return true
	}
	var delivered, due float64
	served := s.servedSince(broker, s.snap.Now-2*delay.Hold)
	for _, i := range b.Bundles {
		if t, ok := served[s.snap.Bundles[i].Name]; ok && s.earlier(i) != nil {
			delivered, due = delivered+t.BytesOut, due+demandAt(t, readingOf(s.earlier(i), s.past)).BytesOut
		}
	}
	return delivered > mismatchFactor*due+IdleBytes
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
	return delay.HistoryOf(snap, broker).Episode.State == loadstate.EpisodeRecovering ||
		slices.ContainsFunc(b.Waits, func(w loadstate.TopicWait) bool { return w.Since != 0 }) ||
		slices.ContainsFunc(b.Bundles, func(i int) bool { return snap.History.Surges[snap.Bundles[i].Name].Backlog > 0 })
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
	if to >= 0 {
		s.interrupt(to, ReconnectTime, unsent)
		if s.isCalm(to) {
			s.brokers[to].Delay.ReceivedAt = s.snap.Now
		}
		return
	}
	s.strayOrphans = true
	for i := range s.brokers {
		s.interrupt(i, ReconnectTime, unsent/float64(len(s.brokers)))
	}
}

// passOnCatchUp takes in that a bundle has moved, together with its part of what the producers of its source have not
// sent. from can be -1.
func (s *step) passOnCatchUp(bundle string, demand Traffic, from, to int) {
	if to < 0 || !event.IsOrdinary(bundle) {
		return
	}
	if from >= 0 && (s.brokers[from].CatchUp.Until == s.past.At || s.brokers[from].CatchUp.Unsent > 0) {
		id, source := s.snap.Brokers[from].ID, &s.brokers[from].CatchUp
		unsent := s.past.Brokers[id].CatchUp.Unsent * min(1, ratio(demand.BytesIn, s.earlierDemand(id).BytesIn))
		source.Unsent = max(0, source.Unsent-unsent)
		s.interrupt(to, delay.ReceiveTime, unsent)
	} else if s.brokers[to].Delay.ReceivedAt == s.snap.Now {
		s.interrupt(to, delay.ReceiveTime, 0)
	}
}

// interrupt lets a broker's catch-up last for at least so many more ms.
func (s *step) interrupt(broker int, millis int64, unsent float64) {
	c := &s.brokers[broker].CatchUp
	c.Until, c.Unsent = max(c.Until, s.snap.Now+millis), c.Unsent+unsent
}

// outgrown reports whether a broker's queues grow because its clients ask for more, and not to make up for a fault.
func outgrown(b *balance.Broker, c loadstate.CatchUp, now int64) bool {
	return delay.Growing(b) && c.Unsent == 0 && c.Until <= now
}

func (s *step) outgrown(broker int) bool {
	return outgrown(&s.snap.Brokers[broker], s.brokers[broker].CatchUp, s.snap.Now)
}

// exceedsDue reports whether a bundle's producers have sent far more than all that has been due since its demand was
// last known. No catch-up explains that, unless a sample has shown another demand meanwhile.
func (s *step) exceedsDue(bundle string, known Reading) bool {
	_, sampled := s.past.Surges[bundle]
	due := known.Traffic.BytesIn * float64(s.snap.Now-known.At+Interval(s.snap.Settings)+ReconnectTime) / 1000
	return !sampled && known.sent > mismatchFactor*due
}

// distorted reports whether a broker's report can cover a catch-up. Its usage and its traffic have separate timers.
func distorted(h *loadstate.BrokerHistory, now, interval int64) bool {
	return h.CatchUp.Until != 0 && now-h.CatchUp.Until < 2*interval
}

func (s *step) distorted(broker int) bool {
	return distorted(&s.brokers[broker], s.snap.Now, UsageInterval(s.snap.Settings))
}

// coversCatchUp reports whether a broker's bundle statistics from a time in Unix ms can cover its catch-up.
func (s *step) coversCatchUp(broker int, measured int64) bool {
	until := s.brokers[broker].CatchUp.Until
	return until != 0 && measured-Interval(s.snap.Settings)-ReportDelay/2 < until
}

// sampleCoversCatchUp is the same for its sample, which began at a time in Unix ms. While clients may still be
// reconnecting, a sample counts if nothing suggests that they are behind.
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
