package engine

import (
	"maps"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/admission"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/outcome"
	"github.com/ballast-lb/ballast/internal/util/units"
	"github.com/ballast-lb/ballast/topics/event"
)

// A failing broker is stalled at a load that it used to handle, and can hardly answer any request. Neither its load
// nor its capacity can be measured, so an evacuation empties it like a drain, but under the rules for automatic moves.

// NoRoom says why a bundle stays on a failing broker.
var NoRoom = plan.Code{ID: "EVACUATION_NO_ROOM",
	Template: "{broker} is failing, but the bundle would overload any broker that can take it"}

// refillTime is how long after its probation a broker that has failed is refilled in steps.
const refillTime = 10 * time.Minute

// failing returns the brokers that are to be evacuated.
func failing(snap *balance.Snapshot) (ids []string) {
	for i, id := range snap.BrokerIDs() {
		if delay.ReliefOf(snap, i) == loadstate.ReliefFailing {
			ids = append(ids, id)
		}
	}
	return ids
}

// spareSuspects skips the queued balancing moves to and from a broker whose probes are as slow as a stall, while its
// delay is still being confirmed. Such a move can take half a minute, and its checks add load to the broker. It also
// ends the evacuation of a broker that has recovered.
func (e *Engine) spareSuspects(snap *balance.Snapshot) {
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		if delay.HistoryOf(snap, i).Episode.State == loadstate.EpisodeRecovering {
			e.skipMovesOn(b.ID, "has recovered", func(t Task) bool {
				return t.Decision.Source == b.ID && t.Decision.Is(plan.Evacuation)
			})
		}
		if max(b.Delay.Probe, b.Delay.Stall) < delay.LongStall || !unjudged(snap, i) {
			continue
		}
		e.skipMovesOn(b.ID, "may be failing", e.replaceable)
	}
}

// evacuate plans the moves off the failing brokers. They replace whatever else was queued for those.
func (e *Engine) evacuate(p *planning) {
	sources := failing(p.Snapshot)
	if len(sources) == 0 || e.o.Manager == nil || p.Review != nil || p.looked.Yielded {
		return
	}
	for _, id := range sources {
		e.skipMovesOn(id, "is failing", func(t Task) bool {
			return !t.Decision.Ordered() && !(t.Decision.Source == id && t.Decision.Evacuates())
		})
	}
	closed := append(e.drained(), p.closed...)
	for i := range p.snap.Brokers {
		if b := &p.snap.Brokers[i]; delay.Impairs(p.snap, i) || !b.Stale.IsZero() || slices.Contains(sources, b.ID) {
			closed = append(closed, b.ID)
		}
	}
	for _, id := range sources {
		if _, drained := e.state.Drains[id]; !drained {
			made := drain.Of(drain.Input{Snapshot: p.snap, Policies: p.policies, Broker: id, Others: closed, Remains: true,
				Failures: e.state.Guard.Failures, Points: e.o.Limits.DrainPoints, NoSpread: e.o.Limits.NoSpread})
			e.takeWhatFits(p, made.Decisions)
		}
	}
}

// takeWhatFits adds those moves of a drain plan that overload no destination to the plan, as evacuations. The guard
// applies the other rules.
func (e *Engine) takeWhatFits(p *planning, moves []plan.Decision) {
	m, owners := loadmodel.Of(p.snap).Clone(), map[string]string{}
	for _, d := range moves {
		queued := slices.ContainsFunc(e.state.Queue, func(t Task) bool { return t.Decision.Bundle == d.Bundle })
		if queued || p.snap.Stays[d.Bundle] || !event.IsOrdinary(d.Bundle) {
			continue
		}
		bundle, to := p.snap.BundleIndex(d.Bundle), p.snap.BrokerIndex(d.Destination)
		if m.UtilizationAt(to, m.AllTraffic(to).Plus(m.Bundle(bundle))) > m.Threshold {
			p.LeftOut = append(p.LeftOut, plan.LeftOut{Bundle: d.Bundle, Broker: d.Source,
				Why: NoRoom.Because(plan.S("broker", d.Source))})
			continue
		}
		wait := time.Duration(p.snap.Brokers[p.snap.BrokerIndex(d.Source)].Delay.Wait) * time.Millisecond
		d.Intent.Kind, d.Intent.Urgency = plan.Evacuation, plan.Delayed
		d.PulsarReason, d.Why = "Overloaded", outcome.Evacuates.Because(plan.S("source", d.Source), plan.S("why",
			"it is stalled without a surge, and its clients wait at least "+units.Duration(wait)))
		p.Plan.Decisions = append(p.Plan.Decisions, d)
		if _, pinned := p.snap.Pinned[event.NamespaceOf(d.Bundle)]; !pinned && admission.Objection(p.snap, d).IsZero() {
			m.Move(bundle, to)
			owners[d.Bundle] = d.Destination
		}
	}
	stays := p.snap.Stays
	p.snap = p.snap.WithOwners(owners)
	p.snap.Stays = stays
}

// refills returns guard.State.Refills: until when each broker that was evacuated is refilled in steps.
func (s *State) refills() map[string]int64 {
	var refills map[string]int64
	for id, f := range s.Faults {
		if !f.Failing {
			continue
		}
		if refills == nil {
			refills = map[string]int64{}
		}
		refills[id] = f.until() + refillTime.Milliseconds()
	}
	return refills
}

// Unreleased is the advice about a failing broker that an evacuation cannot empty.
var Unreleased = plan.Code{ID: "EVACUATION_STUCK",
	Template: "{broker} is failing and has held on to its bundles or clients for {time:ms}: restart it"}

// releaseTime is how long a failing broker has to release a bundle. A starved one can need half a minute.
const releaseTime = time.Minute

// vainMoves returns the bundles whose last move has failed, or has been in flight for releaseTime at now, and since
// when. Times are Unix ms.
func (s *State) vainMoves(now int64) map[string]int64 {
	vain := maps.Collect(maps.All(s.leadersVainMoves))
	maps.Copy(vain, s.Guard.Failed)
	for _, t := range s.Begun {
		if due := t.At + releaseTime.Milliseconds(); due <= now {
			vain[t.Decision.Bundle] = due
		}
	}
	if len(vain) == 0 {
		return nil
	}
	return vain
}

// unreleased advises a restart of each failing broker that has released no bundle for releaseTime although a move was
// attempted. Without an attempt, as in a pause or for lack of headroom, nothing shows that it cannot. The advice also
// applies to a broker that has released a bundle but is too slow to disconnect its clients.
func (s *State) unreleased(snap *balance.Snapshot) (advice []plan.LeftOut) {
	for _, id := range failing(snap) {
		h := delay.HistoryOf(snap, snap.BrokerIndex(id))
		since := max(h.Episode.Began, h.ShedAt)
		if snap.Now-since < releaseTime.Milliseconds() {
			continue
		}
		holds := slices.ContainsFunc(s.Absent, func(a Absence) bool {
			return snap.History.RelievedFrom[a.Bundle] == id && a.Since >= h.Episode.Began && a.Now == 0 && !a.Silent
		})
		for bundle, at := range s.vainMoves(snap.Now) {
			i := snap.BundleIndex(bundle)
			holds = holds || i >= 0 && snap.Bundles[i].Owner == id && at >= since
		}
		if holds {
			why := Unreleased.Because(plan.S("broker", id), plan.N("time", snap.Now-since))
			advice = append(advice, plan.LeftOut{Broker: id, Why: why})
		}
	}
	return advice
}
