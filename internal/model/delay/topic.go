package delay

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// Durations in ms.
const (
	// negligible is the wait of the writes and deliveries that any busy topic has in flight.
	negligible = 100
	// holdMemory is how long a hold counts after it was seen. Each shows only at times, as between two transactions.
	holdMemory = 60_000
	// pauseMemory is the same for a pause of the producers.
	pauseMemory = 5_000
	// usualRateTime is the time constant of a topic's usual rate.
	usualRateTime = 180_000
)

const (
	// pausedWrites is the number of pending entries from which a pause of the producers is back-pressure.
	pausedWrites = 16
	// maxHoles is the number of acknowledgment holes from which pending writes are not read. The broker prints every hole
	// in that answer, under a lock.
	maxHoles = 1000
)

// topic follows the counters of one topic. The zero value has not been read.
//
// A backlog alone does not show that a broker is behind, because consumers can acknowledge a message long after they
// have received it. What counts is the lag: the messages that the topic has received, and not sent to a subscription.
type topic struct {
	name, bundle string
	flow         *cluster.TopicFlow
	arrivals     arrivals
	subs         map[string]subscription

	usualRate float64 // bytes/s while it kept up
	pausedAt  int64   // Unix ms when its producers were last found to have been paused
	storageAt int64   // and when its wait was last mostly that of its writes

	writes     *cluster.TopicWrites // the latest that were read
	writesFor  float64              // the messages that it had received by then
	batch      float64              // messages per entry
	pending    float64              // entries that wait for the bookies
	hasWritten bool                 // its pending writes were negligible when they were last read
	fillsLink  bool                 // it has most of the traffic of a link with a queue

	wait   loadstate.TopicWait
	queued float64 // the messages behind wait.Write and wait.Delivery
}

type subscription struct {
	lag    float64 // messages
	due    float64 // the part of lag that was scheduled, and has fallen due
	keptUp bool    // it has been seen to; until then, its backlog can be a lag from before the first reading
	hold   loadstate.Hold
	heldAt int64 // Unix ms
	// gainedAt is the Unix ms when it last got clearly more messages than the topic received, and its backlog fell.
	gainedAt int64
	servedAt int64 // Unix ms when it last got a message although its topic was waiting
}

// cause returns the hold that explains a lag. Scheduled messages that fall due together outrun any consumer.
// Only those that an earlier reading has counted are known, which can be a small part.
func (s subscription) cause() loadstate.Hold {
	if s.hold == loadstate.HoldConsumers && s.due > s.lag/10 {
		return loadstate.HoldSchedule
	}
	return s.hold
}

func (s subscription) catchingUp(at int64) bool { return s.gainedAt != 0 && at-s.gainedAt <= trendTime }

// ambiguous reports whether a hold explains a lag only as long as the broker's link has room. Consumers also run out of
// permits when their messages are stuck in a full link, and Pulsar does not count all scheduled messages.
func ambiguous(h loadstate.Hold) bool {
	return h == loadstate.HoldConsumers || h == loadstate.HoldSchedule
}

// deliberate reports whether a hold is what the application has asked for, so that nobody waits.
func deliberate(h loadstate.Hold) bool {
	return h == loadstate.HoldSchedule || h == loadstate.HoldTransaction
}

// measured reports whether the topic has a rate, which takes two readings.
func (t *topic) measured() bool { return len(t.arrivals) > 1 }

// lagWith returns a subscription's lag once a further reading is taken in.
func (t *topic) lagWith(flow *cluster.TopicFlow, name string) float64 {
	now := flow.Subscriptions[name]
	before, ok := t.flow.Subscriptions[name]
	if !ok || now.Delivered < before.Delivered {
		return 0
	}
	passed := now.Delivered - before.Delivered + now.Scheduled - before.Scheduled
	return max(0, t.subs[name].lag+flow.Received-t.flow.Received-passed)
}

// needsWrites reports whether a reading leaves open how many writes are pending. A subscription that keeps up shows
// that none are, unless they have been pending ever since the first reading. Only a check looks into that.
func (t *topic) needsWrites(at int64, flow *cluster.TopicFlow, check bool) bool {
	switch {
	case flow.Holes >= maxHoles:
		return false
	case t.flow == nil || flow.Received < t.flow.Received:
		return check
	case t.pausedWith(flow) || at-t.pausedAt < pauseMemory || t.wait.Write > 0:
		return true
	case check && (!t.hasWritten || len(flow.Subscriptions) == 0):
		return true
	}
	least := math.Inf(1)
	for name := range flow.Subscriptions {
		least = min(least, t.lagWith(flow, name))
	}
	return !math.IsInf(least, 1) && t.arrivals.with(at, flow).age(least) >= Noticeable
}

func (t *topic) pausedWith(flow *cluster.TopicFlow) bool {
	return flow.Pauses > 0 && flow.Pauses != t.flow.Pauses
}

// read takes in the topic's counters at a time in Unix ms. writes may be nil.
func (t *topic) read(at int64, flow *cluster.TopicFlow, writes *cluster.TopicWrites) {
	if t.flow == nil || flow.Received < t.flow.Received { // it is new, or was loaded again
		*t = topic{name: t.name, bundle: t.bundle, flow: flow, batch: 1}
	}
	if t.pausedWith(flow) {
		t.pausedAt = at
	}
	t.readWrites(flow, writes)
	subs := map[string]subscription{}
	for name := range flow.Subscriptions {
		subs[name] = t.nextSubscription(at, flow, name, writes != nil || flow.Holes >= maxHoles)
	}
	elapsed := at - t.wait.At
	t.flow, t.subs, t.arrivals = flow, subs, t.arrivals.with(at, flow)
	t.measure(at)
	if writes != nil && t.measured() {
		t.hasWritten = t.wait.Write == 0
	}
	if t.measured() && t.wait.Write+t.wait.Longest == 0 {
		weight := -math.Expm1(-float64(elapsed) / usualRateTime)
		t.usualRate = cmp.Or(t.usualRate, t.wait.Rate)
		t.usualRate += weight * (t.wait.Rate - t.usualRate)
	}
}

func (t *topic) readWrites(flow *cluster.TopicFlow, writes *cluster.TopicWrites) {
	if t.pending = 0; writes == nil {
		return
	}
	messages, entries := flow.Received, writes.Stored+writes.Pending
	if t.writes != nil {
		messages, entries = messages-t.writesFor, entries-t.writes.Stored-t.writes.Pending
	}
	if messages > 0 && entries > 0 {
		t.batch = max(1, messages/entries)
	}
	t.writes, t.writesFor = writes, flow.Received
	if writes.Pending > 1 { // a single write is merely in flight
		t.pending = writes.Pending
	}
}

// nextSubscription returns a subscription's state after a reading. With bounded, its backlog and the pending writes
// limit its lag, so that messages which expire or are skipped do not count forever.
func (t *topic) nextSubscription(at int64, flow *cluster.TopicFlow, name string, bounded bool) subscription {
	const batchError = 2 // a backlog is counted in entries
	now, s := flow.Subscriptions[name], t.subs[name]
	before, known := t.flow.Subscriptions[name]
	if s.lag = t.lagWith(flow, name); bounded {
		s.lag = min(s.lag, batchError*(now.Backlog+t.pending*t.batch))
	}
	s.due = min(s.lag, s.due+max(0, before.Scheduled-now.Scheduled))
	received := flow.Received - t.flow.Received
	if known && now.Delivered-before.Delivered > grown*received && now.Backlog < before.Backlog {
		s.gainedAt = at
	}
	if t.wait.Since != 0 && now.Delivered > before.Delivered {
		s.servedAt = at
	}
	s.keptUp = s.keptUp || known && received > 0 && !s.catchingUp(at) && t.arrivals.with(at, flow).age(s.lag) == 0
	if at-s.heldAt > holdMemory {
		s.hold = loadstate.HoldNone
	}
	switch {
	case known && now.Throttled > before.Throttled:
		s.hold, s.heldAt = loadstate.HoldDispatchLimit, at
	case flow.Transactions:
		s.hold, s.heldAt = loadstate.HoldTransaction, at
	case s.hold != loadstate.HoldNone && !ambiguous(s.hold):
	case !now.Ready && s.lag > 0:
		s.hold, s.heldAt = loadstate.HoldConsumers, at
	case now.Scheduled > 0:
		s.hold, s.heldAt = loadstate.HoldSchedule, at
	}
	return s
}

// outgrowsLink reports whether a segment has grown until its link is full. Its producers are then held back, which its
// statistics do not show, and a consumer or two can still keep up with what is left.
func (t *topic) outgrowsLink(rate float64) bool {
	return t.fillsLink && t.flow.SegmentRate > 0 && rate > grown*t.flow.SegmentRate
}

// measure derives the waits from the latest reading.
func (t *topic) measure(at int64) {
	unwritten := t.pending * t.batch
	w := loadstate.TopicWait{Topic: t.name, Bundle: t.bundle, At: at, Rate: math.Round(t.arrivals.rate()),
		Write: t.arrivals.age(unwritten)}
	if t.usualRate > 0 {
		w.Growth = math.Round(100*w.Rate/t.usualRate) / 100
	}
	least, longest := math.Inf(1), unwritten
	w.Doubtful = true
	for _, name := range slices.Sorted(maps.Keys(t.subs)) {
		s, backlog := t.subs[name], t.flow.Subscriptions[name].Backlog
		undelivered := min(max(0, s.lag-unwritten), backlog)
		if !s.keptUp && (t.arrivals.age(undelivered) > 0 || s.gainedAt == at) {
			undelivered = backlog
		}
		if s.hold == loadstate.HoldNone || ambiguous(s.hold) {
			// A full link stops deliveries only if grown writes take all of it. Otherwise the subscription is stalled.
			stalled := t.wait.Since != 0 && at-s.servedAt > trendTime && w.Growth < grown
			least, w.Doubtful = min(least, undelivered), w.Doubtful && (s.hold != loadstate.HoldNone || stalled)
			w.CatchingUp = w.CatchingUp || s.catchingUp(at)
		}
		wait := t.arrivals.age(unwritten+undelivered) - w.Write
		if longest = max(longest, unwritten+undelivered); wait > w.Longest && !deliberate(s.hold) {
			w.Longest, w.Hold = wait, s.cause()
		}
	}
	if t.queued = unwritten; !math.IsInf(least, 1) {
		t.queued += least
		w.Delivery = t.arrivals.age(t.queued) - w.Write
	}
	// Slow writes complete in bursts, and a reading just after one finds them undelivered.
	if w.Write >= max(Noticeable, w.Delivery) {
		t.storageAt = at
	}
	w.Doubtful = (w.Doubtful || at-t.storageAt <= trendTime) && w.Delivery > 0
	// Pulsar stops reading from a connection with too many pending writes. Its clients then wait longer than any of those.
	switch paused := at-t.pausedAt < pauseMemory; {
	case paused && (w.Write > 0 || t.pending >= pausedWrites), t.outgrowsLink(w.Rate):
		w.Write, w.Paused = max(w.Write, Noticeable), true
	case paused && w.Longest == 0:
		w.Hold = loadstate.HoldPublishLimit
	}
	if w.Write+w.Delivery >= Noticeable {
		w.Since = cmp.Or(t.wait.Since, at)
		if was := t.wait; was.At-was.Since < newWait && at-was.At > trendTime && Waiting(was) {
			w.Since = at // nobody could follow it up, so it is still a sign
		}
	}
	w.CatchingUp = w.CatchingUp && w.Since != 0
	t.wait, t.arrivals = w, t.arrivals.covering(longest)
}
