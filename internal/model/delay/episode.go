package delay

import (
	"cmp"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// The deadlines of an episode's states, in ms.
const (
	// ReceiveTime is how long a destination can be delayed by the backlog that arrives with a relief. It is twice as long
	// for a destination that stalls on the bundles of a failing broker, which bring a longer one.
	ReceiveTime = 30_000

	// sampleWait is how long a relief waits for a traffic sample. A stalled broker is unlikely to give one, so its time
	// counts from the first sign.
	sampleWait = 10_000
	// shedTime is how long after a relief the source's clients need to leave, and its queues to show the effect.
	shedTime = 12_000
	// verifyTime is how long after that the topics have to recover.
	verifyTime = 180_000
	// recoverTime is the longest that the backlog of a fault is kept from counting as a full link.
	recoverTime = 30_000
	// reviewTime is the deadline of the states that are judged again in every cycle.
	reviewTime = 60_000
)

// Facts are what an observation shows about one broker, for its episode.
type Facts struct {
	Now   int64 // Unix ms
	Delay balance.Delay
	Off   bool // acting on delay is switched off
	// StorageWaits means that writes wait for the storage on another broker, and their queues are not getting shorter.
	StorageWaits bool

	Shed        bool // a bundle has just left it as a relief
	HasShed     bool // one has in this episode
	Received    bool // such a bundle has just arrived
	FromFailing bool // that bundle came from a failing broker
	Follows     bool // the wait has moved with the bundles of a relief, and no probe blames the broker
	Lingers     bool // those that have left it were still waiting just after their move
	Recovered   bool // its own topics keep up, and so do those that have left it

	Proven   [3]float64 // as in loadstate.DelayHistory
	Measured bool       // a sample of most of its traffic covers the delay
	Tested   bool       // it shows a limit of the link, clearly below the reported capacity

	Sampled      bool // a traffic sample covers the delay, or none is to be expected
	Surging      bool // that sample shows at least its usual traffic
	Short        bool // it shows clearly less than its clients ask for, so it is not catching up
	Degraded     bool // it serves clearly less than it has carried before
	MayWriteOff  bool // few enough other brokers count as degraded or failing
	FailedLately bool // it was evacuated a short while ago
}

// Next returns a broker's episode after an observation, and whether that has verified a relief.
//
//	none -> measuring -> shedding <-> verifying -> none     the broker is at its capacity
//	none -> measuring -> evacuating -> recovering -> none   it is starved
//	none -> held -> recovering -> none                      the storage is slow
//	none -> held -> none                                    an application or an unknown cause
//	none -> receiving -> none                               it is the destination of a relief
//
// A state ends at its deadline at the latest. The broker is then judged as if it had no episode.
func Next(e loadstate.Episode, f Facts) (next loadstate.Episode, verified bool) {
	// Without a probe, a recovery that the move did not bring at once may be the end of an application's own delay.
	if e.State == loadstate.EpisodeVerifying && !e.Evidence.Probed() && f.Lingers {
		e.Tested = false
	}
	if next, verified = transition(e, f); next.State != loadstate.EpisodeNone && next.Began != e.Began {
		next.Carried = f.Proven
	}
	if next.State == loadstate.EpisodeShedding && f.Measured {
		next.Tested = f.Tested
	}
	return next, verified
}

func transition(e loadstate.Episode, f Facts) (next loadstate.Episode, verified bool) {
	switch {
	case f.Off:
		return judgeAgain(e, f), false
	case e.Cause == loadstate.CauseStorage && f.StorageWaits && f.Delay.Evidence == loadstate.EvidenceQueue &&
		saturated(f):
		return judgeAgain(loadstate.Episode{}, f), false // the fault goes on, so this is not its backlog
	case f.Shed && e.State != loadstate.EpisodeEvacuating && (e.State != loadstate.EpisodeRecovering || !isFault(e)):
		return enter(e, loadstate.EpisodeVerifying, f.Now+shedTime+verifyTime), false
	case f.Received && e.State != loadstate.EpisodeVerifying && e.State != loadstate.EpisodeEvacuating:
		e = loadstate.Episode{Began: f.Now, Cause: loadstate.CauseLink}
		if f.FromFailing {
			e.Cause = loadstate.CauseCPU
		}
		e = enter(e, loadstate.EpisodeReceiving, f.Now+receiveTime(e))
	}
	d, due := f.Delay, f.Now >= e.Until
	switch e.State {
	case loadstate.EpisodeVerifying:
		return verify(e, f)
	case loadstate.EpisodeReceiving:
		relapses := d.Stalled && f.FailedLately && f.MayWriteOff // it only looked well while it was empty
		if relapses {
			return enter(Blame(e, d), loadstate.EpisodeEvacuating, f.Now+reviewTime), false
		}
		if elapsed := f.Now - e.Until + receiveTime(e); elapsed < ReceiveTime || d.Stalled && !due {
			return e, false
		}
	case loadstate.EpisodeShedding:
		if !saturated(f) && f.HasShed {
			return enter(e, loadstate.EpisodeVerifying, f.Now+verifyTime), false
		} else if !saturated(f) { // its moves may be in flight
			return enter(e, loadstate.EpisodeVerifying, f.Now+shedTime), false
		}
	case loadstate.EpisodeEvacuating:
		if saturated(f) && d.Cause == loadstate.CauseCPU && !d.Shared && !due {
			return e, false
		}
	case loadstate.EpisodeRecovering:
		if !due && (!d.Confirmed() || d.Cause == loadstate.CauseLink && !f.Short) {
			return e, false
		}
	}
	return judgeAgain(e, f), false
}

// receiveTime is the deadline of a destination's episode, which has the cause of its source's.
func receiveTime(e loadstate.Episode) int64 {
	if e.Cause == loadstate.CauseCPU {
		return 2 * ReceiveTime
	}
	return ReceiveTime
}

// saturated reports whether the broker is blamed for queues that are not getting shorter.
func saturated(f Facts) bool {
	return f.Delay.State == balance.DelayWaiting && f.Delay.Cause.OfBroker()
}

// verify follows the effect of a relief.
func verify(e loadstate.Episode, f Facts) (next loadstate.Episode, verified bool) {
	switch settling := e.Until-f.Now > verifyTime; {
	case settling:
		return e, false
	case saturated(f):
		return judgeAgain(e, f), false
	case f.Recovered:
		return loadstate.Episode{}, e.Cause == loadstate.CauseLink && e.Tested && f.HasShed
	case f.Now < e.Until:
		return e, false
	case f.Delay.State == balance.DelayCatchingUp && f.Delay.Cause.OfBroker():
		return enter(e, loadstate.EpisodeVerifying, f.Now+reviewTime), false
	}
	return judgeAgain(loadstate.Episode{}, f), false
}

// isFault reports whether an episode is about a stall or the storage. When such a fault ends, clients send their
// backlog at once, which fills the link without showing any lack of capacity.
func isFault(e loadstate.Episode) bool {
	return e.Evidence == loadstate.EvidenceStall || e.Cause == loadstate.CauseStorage
}

// recovering gives the backlog of a fault about as long as the fault has lasted. Any other is judged in every cycle.
func recovering(e loadstate.Episode, now int64) loadstate.Episode {
	if isFault(e) {
		return enter(e, loadstate.EpisodeRecovering, now+min(now-e.Began, recoverTime))
	}
	return enter(e, loadstate.EpisodeRecovering, now)
}

// judgeAgain chooses the state that the facts call for. It keeps the beginning of an episode that continues.
func judgeAgain(e loadstate.Episode, f Facts) loadstate.Episode {
	d, before := f.Delay, e
	ownDelay := d.Cause == loadstate.CauseApplication && !d.Suspected()
	switch {
	case isFault(e) && e.State != loadstate.EpisodeRecovering && !f.Off &&
		(!d.Confirmed() || d.Cause == loadstate.CauseLink):
		return recovering(e, f.Now)
	case !d.Confirmed() && !ownDelay:
		return loadstate.Episode{}
	case e.State == loadstate.EpisodeNone, e.Cause == loadstate.CauseApplication && !ownDelay && !f.Follows:
		e = loadstate.Episode{Began: cmp.Or(d.Since, f.Now)}
	}
	stay := func(state loadstate.EpisodeState) loadstate.Episode {
		if before.State == state && f.Now < before.Until {
			return enter(e, state, before.Until)
		}
		return enter(e, state, f.Now+reviewTime)
	}
	switch e = Blame(e, d); {
	case f.Follows && e.Cause.OfBroker():
		e.Cause, e.Evidence = loadstate.CauseApplication, loadstate.EvidenceNone
		return stay(loadstate.EpisodeHeld)
	case f.Off, d.Shared, !e.Cause.OfBroker():
		return stay(loadstate.EpisodeHeld)
	case d.State == balance.DelayCatchingUp:
		return recovering(e, f.Now)
	}
	if until := sampleDeadline(before, f); !f.Sampled && f.Now < until {
		return enter(e, loadstate.EpisodeMeasuring, until)
	}
	switch starved := d.Stalled && !f.Surging; {
	case starved && f.MayWriteOff:
		return stay(loadstate.EpisodeEvacuating)
	case f.Degraded && !f.MayWriteOff:
		return stay(loadstate.EpisodeHeld)
	}
	return stay(loadstate.EpisodeShedding)
}

// sampleDeadline returns the Unix ms until which a relief waits for a traffic sample.
func sampleDeadline(e loadstate.Episode, f Facts) int64 {
	switch {
	case f.Delay.Stalled:
		return f.Delay.Since + sampleWait
	case e.State == loadstate.EpisodeMeasuring:
		return e.Until
	case e.State == loadstate.EpisodeShedding, e.State == loadstate.EpisodeVerifying:
		return f.Now
	}
	return f.Now + sampleWait
}

// Blame takes in the latest cause. A full link also costs CPU, so a brief stall does not replace it. A backlog, which
// is a full link without any evidence, belongs to the cause that has left it.
func Blame(e loadstate.Episode, d balance.Delay) loadstate.Episode {
	switch {
	case e.Cause == loadstate.CauseLink && e.Evidence != loadstate.EvidenceNone &&
		d.Evidence == loadstate.EvidenceStall && !d.Stalled:
	case e.Cause.OfBroker() && d.Cause == loadstate.CauseLink && d.Evidence == loadstate.EvidenceNone:
	default:
		e.Cause, e.Evidence = cmp.Or(d.Cause, loadstate.CauseUnknown), d.Evidence
	}
	return e
}

func enter(e loadstate.Episode, state loadstate.EpisodeState, until int64) loadstate.Episode {
	e.State, e.Until = state, until
	return e
}

// Relief returns what an episode means for a broker whose clients are waiting.
func Relief(e loadstate.Episode, f Facts) loadstate.Relief {
	switch d := f.Delay; {
	case !d.Confirmed():
		return loadstate.ReliefNone
	case f.Off:
		return loadstate.ReliefOff
	case e.State == loadstate.EpisodeShedding:
		return loadstate.ReliefDue
	case e.State == loadstate.EpisodeEvacuating:
		return loadstate.ReliefFailing
	case e.State == loadstate.EpisodeHeld && e.Cause == loadstate.CauseApplication:
		return loadstate.ReliefFollows
	case e.State == loadstate.EpisodeReceiving:
	case d.Shared, e.State == loadstate.EpisodeHeld && e.Cause.OfBroker():
		return loadstate.ReliefShared
	case e.State == loadstate.EpisodeHeld:
		return loadstate.ReliefUnknown
	}
	if f.Delay.State == balance.DelayCatchingUp {
		return loadstate.ReliefCatchUp
	}
	return loadstate.ReliefMeasuring
}
