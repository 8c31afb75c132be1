package delay

import (
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// Durations in ms.
const (
	// Noticeable is the wait from which clients count as waiting.
	Noticeable = 500
	// Hold is how long a suspicion lasts before it can be confirmed, so that a pause or a short burst is over by then.
	Hold = 5_000
	// Life is how long readings count.
	Life = 60_000
	// SlowMargin is how far a slow probe exceeds twice the usual one.
	SlowMargin = 20

	trendTime = 10_000 // over which queues are compared
	checkGap  = 1_000  // between two checks, unless the broker or the cycles are slow
	// shorter is the fraction of their recent peak below which queues count as getting shorter.
	shorter = 0.9
)

// Slow reports whether the latest probe took much longer than usual.
func Slow(r *loadstate.DelayReadings) bool { return r.Usual > 0 && r.Probe > 2*r.Usual+SlowMargin }

// Waits reports whether the latest check of the data path found clients waiting, or the broker is stalled.
func Waits(r *loadstate.DelayReadings) bool {
	n := len(r.Queues)
	return n > 0 && r.Queues[n-1].Wait >= Noticeable || Stalled(r)
}

// Wait returns the part of a topic's wait, in ms, that its broker may cause. A doubtful one counts only on a full link.
func Wait(w loadstate.TopicWait, fullLink bool) float64 {
	if w.Doubtful && !fullLink {
		return w.Write
	}
	return w.Write + w.Delivery
}

// Waiting reports whether a topic's clients wait noticeably for what its broker may cause even without a full link.
func Waiting(w loadstate.TopicWait) bool { return Wait(w, false) >= Noticeable }

// BackPressure reports whether a broker with a full link has stopped reading from some producers.
func BackPressure(b *balance.Broker) bool {
	return b.Delay.Evidence == loadstate.EvidenceQueue &&
		slices.ContainsFunc(b.Waits, func(w loadstate.TopicWait) bool { return w.Paused })
}

// Growing reports whether a broker's clients wait ever longer. Under back-pressure, the queues that grow are their own.
func Growing(b *balance.Broker) bool {
	return b.Delay.State == balance.DelayWaiting || b.Delay.Confirmed() && BackPressure(b)
}

// HoldsProducers reports whether a broker may be keeping producers from sending all that they have.
func HoldsProducers(b *balance.Broker) bool {
	return b.Delay.Stalled || b.Delay.Confirmed() && len(b.Waits) == 0 || slices.ContainsFunc(b.Waits, writeWaits)
}

// Grown reports whether the checked topics of a broker together receive clearly more than they usually do. known is
// false if their usual rates have not been measured.
func Grown(b *balance.Broker) (yes, known bool) {
	var now, usual float64
	for _, t := range b.Waits {
		if t.Growth > 0 {
			now, usual = now+t.Rate, usual+t.Rate/t.Growth
		}
	}
	return usual > 0 && now >= grown*usual, usual > 0
}

// Explain returns a broker's delay in the light of what the load model knows. A full CPU slows down writes and probes,
// so it decides the cause. In a full cluster, any wait is a lack of capacity.
func Explain(b *balance.Broker, cpuIsFull, clusterIsFull bool) balance.Delay {
	d := b.Delay
	if Growing(b) {
		d.State = balance.DelayWaiting
	}
	switch {
	case d.Stalled:
		d.Cause, d.Evidence = loadstate.CauseCPU, loadstate.EvidenceStall
	case !d.Confirmed():
	case cpuIsFull && d.Cause != loadstate.CauseCPU:
		d.Shared = d.Shared && d.Cause != loadstate.CauseStorage
		d.Cause, d.Evidence = loadstate.CauseCPU, loadstate.EvidenceNone
	case clusterIsFull && !d.Cause.OfBroker():
		d.Cause, d.Evidence = loadstate.CauseLink, loadstate.EvidenceThroughput
	}
	d.Shared = d.Shared && !clusterIsFull
	return d
}

// Heard is a broker's latest readings, and the Unix ms by our clock when they were heard.
type Heard struct {
	Readings *loadstate.DelayReadings
	At       int64
}

// Judge sets the Delay and the Waits of the snapshot's brokers from their readings, by broker id. A suspicion must have
// lasted for hold ms to be confirmed.
func Judge(snap *balance.Snapshot, heard map[string]Heard, hold int64) {
	all := make([]*loadstate.DelayReadings, len(snap.Brokers))
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		h, ok := heard[b.ID]
		if b.Delay, b.Waits = (balance.Delay{}), nil; !ok || snap.Now-h.At > Life || h.At < b.StartedAt {
			continue
		}
		r := *h.Readings
		if n := len(r.Queues); n > 0 && snap.Now-h.At+r.At-r.Queues[n-1].At > Life {
			r.Queues = nil
		}
		all[i], b.Waits = &r, shifted(r.Topics, h.At-r.At)
	}
	excuseMissedProbes(all)
	peers := compare(all)
	var checked, answering tally
	spare := false
	for i, r := range all {
		if b := &snap.Brokers[i]; r != nil {
			b.Delay = judge(r, peers.find(i), heard[b.ID].At, hold)
			checked.add(r, b.Delay)
			if !Stalled(r) {
				answering.add(r, b.Delay)
				spare = spare || isSpare(snap, b, r)
			}
		}
	}
	// A few brokers that are stalled have a fault of their own, and are no evidence about the others.
	shared := answering.shared() || 2*answering.checked < checked.checked && checked.shared()
	for i := range snap.Brokers {
		d := &snap.Brokers[i].Delay
		ownLimit := d.Evidence == loadstate.EvidenceQueue || spare && d.Cause.OfBroker() && !d.Stalled
		d.Shared = d.Confirmed() && (d.Cause == loadstate.CauseStorage || shared && !ownLimit)
	}
}

// isSpare reports whether a broker answers, and serves no clients. The others can then all be at their capacity because
// they carry its part too, and only a move can show that they are not.
func isSpare(snap *balance.Snapshot, b *balance.Broker, r *loadstate.DelayReadings) bool {
	serves := func(i int) bool { return event.IsOrdinary(snap.Bundles[i].Name) }
	return r.Missed == 0 && len(r.Queues) == 0 && len(snap.Bundles) > 0 && !slices.ContainsFunc(b.Bundles, serves)
}

// tally counts the brokers whose data path was checked, and those among them that seem to be at their capacity. If most
// do, the cause is rather one that they share. A queue on one broker's link is never that.
type tally struct{ checked, saturated int }

func (t *tally) add(r *loadstate.DelayReadings, d balance.Delay) {
	if len(r.Queues) > 0 || Stalled(r) {
		t.checked++
	}
	if Stalled(r) || Waits(r) && !shrinking(r.Queues) && d.Cause.OfBroker() && d.Evidence != loadstate.EvidenceQueue {
		t.saturated++
	}
}

func (t tally) shared() bool { return t.saturated > 1 && 2*t.saturated > t.checked }

func judge(r *loadstate.DelayReadings, found finding, heard, hold int64) balance.Delay {
	d := balance.Delay{Probe: r.Probe, Usual: r.Usual, Stall: lowerMedian(r.Stalls), Cause: found.cause,
		Evidence: found.evidence, Wait: found.wait}
	if r.Since == 0 {
		return d
	}
	d.Since = heard - (r.At - r.Since)
	switch {
	case Stalled(r) && r.At-r.Since >= hold:
		d.State, d.Wait = balance.DelayWaiting, max(d.Wait, stall(r))
		d.Stalled = stillStalled(r)
	case Stalled(r), !Waits(r) || r.Queues[len(r.Queues)-1].At-queuedSince(r) < hold:
		d.State = balance.DelaySuspected
	case d.Cause == loadstate.CauseApplication || d.Cause == loadstate.CauseNone:
		d.State = balance.DelaySuspected
	case shrinking(r.Queues), d.Cause == loadstate.CauseLink && d.Evidence == loadstate.EvidenceNone:
		d.State = balance.DelayCatchingUp
	default:
		d.State = balance.DelayWaiting
	}
	return d
}

// queuedSince returns the Unix ms of the last check of a suspicion that found no wait, or else of its beginning. A
// suspicion outlasts its signs, so it can span several hiccups that are each too short to count. If the next check
// came late, only its wait shows how long the queues have been there.
func queuedSince(r *loadstate.DelayReadings) int64 {
	var next loadstate.QueueReading
	for _, q := range slices.Backward(r.Queues) {
		if q.Wait < negligible {
			return max(q.At, r.Since, next.At-int64(next.Wait)-checkGap)
		}
		next = q
	}
	return r.Since
}

// shrinking reports whether the last of some checks found clearly shorter queues than an earlier one.
func shrinking(queues []loadstate.QueueReading) bool {
	last := queues[len(queues)-1]
	return slices.ContainsFunc(queues, func(q loadstate.QueueReading) bool { return last.Messages < shorter*q.Messages })
}
