package engine

import (
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/outcome"
)

const (
	// While a delay is being confirmed, cycles follow each other after suspectedInterval, for suspectedTime at most.
	suspectedInterval = time.Second
	suspectedTime     = 15 * time.Second
	// holdTime is how long rebalancing waits for the end of a delay that no move would end.
	holdTime = 5 * time.Minute
	// waveTime limits the size of a wave (see beginWaves): it takes no further move once its topics amount to this much
	// time at ballastMaxTopicsPerSecond.
	waveTime = 10 * time.Second
)

// confirming reports whether a delay has just been suspected on some broker, which is not being relieved yet. The
// first checks can find shorter queues because of noise.
func confirming(snap *balance.Snapshot) bool {
	for i := 0; snap != nil && i < len(snap.Brokers); i++ {
		open := unjudged(snap, i) || delay.ReliefOf(snap, i) == loadstate.ReliefCatchUp
		if open && snap.Now-snap.Brokers[i].Delay.Since < suspectedTime.Milliseconds() {
			return true
		}
	}
	return false
}

// unjudged reports whether a broker's delay is still being confirmed or measured.
func unjudged(snap *balance.Snapshot, broker int) bool {
	state := snap.Brokers[broker].Delay.State
	return state == balance.DelaySuspected || delay.ReliefOf(snap, broker) == loadstate.ReliefMeasuring
}

// delayHolds reports whether a delay (clients are waiting on some broker) restricts balancing to the relief of
// overload. The delay distorts the loads that a rebalance would use, and waiting clients must not be disconnected
// needlessly. A delay that the application causes restricts nothing. One that Ballast does not act on does so for
// holdTime at most.
func delayHolds(snap *balance.Snapshot) bool {
	for i := range snap.Brokers {
		switch h := delay.HistoryOf(snap, i); h.Relief {
		case loadstate.ReliefNone, loadstate.ReliefOff, loadstate.ReliefFollows:
		case loadstate.ReliefShared, loadstate.ReliefUnknown:
			if snap.Now-h.Episode.Began < holdTime.Milliseconds() {
				return true
			}
		case loadstate.ReliefCatchUp:
			if h.Limit.Kind == loadstate.LimitCurrent {
				return true
			}
		default:
			return true
		}
	}
	return false
}

// planInDelay relieves overload, and leaves all other imbalance for later.
func (e *Engine) planInDelay(p *planning) {
	p.Plan.Outcome = delay.Reason(p.Snapshot, delay.Worst(p.Snapshot))
	p.snap = e.inMaintenance(p.snap)
	e.rebalance(p)
}

// stateDelay keeps a cycle from reporting the cluster as balanced, or an overload as unconfirmed, while clients are
// waiting.
func stateDelay(p *planning) {
	class := outcome.ClassOf(p.Plan.Outcome)
	hides := class == outcome.Balanced || class == outcome.Tolerated || p.Plan.Outcome.Code == outcome.Unconfirmed.ID
	if worst := delay.Worst(p.Snapshot); worst >= 0 && hides {
		p.Plan.Outcome = delay.Reason(p.Snapshot, worst)
	}
}

// beginWaves starts the moves that relieve a delayed broker together, as a wave. If they ran one after the other, each
// would wait behind the traffic of the bundles that have yet to leave. Moves that do not fit stay queued.
func (e *Engine) beginWaves() {
	earlier := slices.Clone(e.state.Begun)
	if e.now.Before(e.pace) {
		return
	}
	inWave := e.withPrerequisites(func(t Task) bool { return e.endsWaiting(t.Decision) })
	for _, t := range slices.Clone(e.state.Queue) {
		d := t.Decision
		leaving := func(o Task) bool { return o.Decision.Source == d.Source && !light(o.Decision) && e.holdsUp(o, t) }
		evacuating, others := e.inFlight()
		room := others < e.o.Limits.ReliefAtOnce || d.Evacuates() && evacuating < e.o.Limits.EvacuateAtOnce
		switch {
		case e.pace.Sub(e.now) >= waveTime:
			return
		case !inWave(t), !room, e.state.underWay(d.Bundle), e.awaitsRoom(t), e.awaitsCanary(t),
			!d.Evacuates() && slices.ContainsFunc(earlier, leaving):
		default:
			e.start(t, true)
		}
	}
}

// endsWaiting reports whether a move relieves waiting clients, even if it was planned only against an overload.
func (e *Engine) endsWaiting(d plan.Decision) bool {
	leavesDelay := slices.Contains(e.local.Delayed, d.Source) && !slices.Contains(e.local.Delayed, d.Destination)
	return d.Purpose().Urgency == plan.Delayed ||
		d.Action != plan.Split && relieves(d) && leavesDelay
}

// inFlight counts the moves in flight. Evacuations have their own limit, so that a slow source delays no other
// broker's relief. Those beyond that limit count among the others.
func (e *Engine) inFlight() (evacuating, others int) {
	for _, t := range e.state.Begun {
		if t.Decision.Evacuates() && evacuating < e.o.Limits.EvacuateAtOnce {
			evacuating++
		}
	}
	return evacuating, len(e.state.Begun) - evacuating
}
