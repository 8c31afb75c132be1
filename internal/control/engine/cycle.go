package engine

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/outcome"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/model/splitplan"
)

// Cycle is one cycle from look to outcome.
type Cycle struct {
	N        int64          `json:"cycle"`
	At       int64          `json:"at"` // Unix ms: when the cluster was looked at
	Mode     Mode           `json:"mode"`
	Missing  []string       `json:"missing,omitempty"` // registered brokers that were not heard
	Frozen   []plan.Reason  `json:"frozen,omitempty"`  // why nothing was decided
	Blind    []plan.Reason  `json:"blind,omitempty"`   // why the load data cannot be trusted
	Plan     plan.Plan      `json:"plan"`
	LeftOut  []plan.LeftOut `json:"leftOut,omitempty"`
	Verdict  guard.Verdict  `json:"verdict"`
	Outcomes []Outcome      `json:"outcomes,omitempty"`
	Drains   []Drained      `json:"drains,omitempty"` // how far the standing drains are
	Harm     *guard.Harm    `json:"harm,omitempty"`   // what clients see of the brokers
	Pause    *Pause         `json:"pause,omitempty"`  // in force: nothing is done
	Review   *Review        `json:"review,omitempty"` // the plan that waits for an operator

	// Observed is what the cluster's own balancer did since the last cycle, each move with why, and Agreement how far it
	// and the plans agreed over the last day (observe only).
	Observed  *extensible.Observation `json:"observed,omitempty"`
	Agreement *extensible.Score       `json:"agreement,omitempty"`

	// Unchanged means that the cycle starts nothing and repeats a recent one, so it is not worth logging.
	Unchanged bool              `json:"-"`
	Snapshot  *balance.Snapshot `json:"-"`
	// Interim means that moves of an earlier cycle were queued when this one began.
	Interim bool `json:"-"`

	// TopicsWanted is set by Preview: with these statistics in Looked.Topics, a second preview can plan splits.
	TopicsWanted splitplan.Request `json:"-"`
}

// NoLook is the outcome of a cycle that could not look at the cluster.
var NoLook = plan.Code{ID: "NO_LOOK", Template: "cannot observe the cluster: {error}"}

// A leader that cannot look at the cluster gives another process the turn after so many looks in a row, or when so much
// time has passed since the first of them began: as long as a broker takes to ask after a silent connection
// (keepAliveIntervalSeconds).
const (
	blindLooks = 3
	blindTime  = 30 * time.Second
)

// looked takes in a look: it answers the commands that waited for one, and makes a cycle when that is due.
func (e *Engine) looked(x Looked) {
	e.looking = false
	switch {
	case e.stopped:
		return
	case x.Err != nil:
		e.sawNothing(x)
		return
	}
	e.unseen = 0
	if x.Yielded {
		e.shedding = time.Time{}
	} else if e.shedderIsOn(x.Config) {
		e.out.Fail = fmt.Errorf("%w: it was switched on while Ballast was balancing; disable it and restart Ballast",
			ErrBuiltInShedding)
		return
	}
	e.observed = x.Look.Snapshot
	e.trackRegistry(x.Look.Snapshot.BrokerIDs())
	e.checkInherited(x.Look)
	waiting := e.waiting
	e.waiting = nil
	for _, k := range waiting {
		if k.Received.After(x.Began) {
			e.waiting = append(e.waiting, k) // what it is about may have changed since the look began
			continue
		}
		e.judge(k, x)
	}
	if e.cycleDue() && (len(e.state.Queue) > 0 || !x.Began.Before(e.last)) {
		e.cycle(x)
	}
	e.spareSuspects(x.Look.Snapshot)
	e.trackCanaries(x.Look.Snapshot)
	e.trackRoom(x)
	e.trackRivals(x.Look.Snapshot)
	e.local.Ended = nil
}

// sawNothing ends a cycle that could not look at the cluster, and the leadership when this lasts.
func (e *Engine) sawNothing(x Looked) {
	e.hurry(0)
	for _, k := range e.waiting {
		e.answer(k.Command, Answer{}, fmt.Errorf("cannot observe the cluster: %w", x.Err))
	}
	e.waiting, e.local.OrphansDue = nil, time.Time{}
	at := x.Began.UnixMilli()
	why := NoLook.Because(plan.S("error", x.Err.Error()))
	cy := &Cycle{At: at, Plan: plan.Plan{At: at, Outcome: why},
		Blind: []plan.Reason{cluster.BlindCluster.Because(plan.S("why", why.String()))}}
	e.trackBlindness(cy, nil)
	e.finish(cy)
	e.local.Recheck = e.due
	if e.unseen++; e.unseen == 1 {
		e.blind = x.Began
	}
	lasted := e.now.Sub(e.blind)
	if e.o.Mode == Govern && (e.unseen >= blindLooks || lasted >= blindTime) {
		e.out.Fail = fmt.Errorf("%w after %d failed observations in %v: %w", ErrStepDown, e.unseen,
			lasted.Round(time.Millisecond), x.Err)
	}
}

// planning is a cycle while it is planned: drains, the strategy and splits add their decisions one after the other.
type planning struct {
	*Cycle
	looked   Looked
	policies *policy.View      // nil = the cluster has none
	seen     *balance.Snapshot // by which the guard judges: what is under way is taken for done
	snap     *balance.Snapshot // by which the next planner plans: so is what was planned before
	trace    *plan.Trace
	around   []guard.Refusal // what the strategy's plan was made around
	late     []plan.Decision // see lateOutcomes
	orphans  []plan.Decision // see planOrphans
	closed   []string        // see freeRelief
}

// cycle plans, and lines up what the guard lets through.
func (e *Engine) cycle(x Looked) {
	look := x.Look
	p := &planning{looked: x, trace: new(plan.Trace), policies: PolicyView(look.Snapshot),
		Cycle: &Cycle{N: e.state.Cycle + 1, At: look.Snapshot.Now,
			Missing: look.Missing, Frozen: look.Frozen, Blind: look.Blind, Harm: look.Clients, Snapshot: look.Snapshot}}
	p.Plan = plan.Plan{At: p.At, Decisions: []plan.Decision{}}
	if p.Interim = len(e.state.Queue) > 0; p.Interim {
		p.late = e.lateOutcomes(x.Began)
	}
	e.model = cmp.Or(look.Snapshot.History, e.model)
	e.observe(p, look)
	e.trackBlindness(p.Cycle, look)
	p.Snapshot = e.local.Splits.Observe(p.Snapshot, x.Topics)
	e.local.OrphansDue = time.Time{}
	if len(p.Frozen) > 0 {
		if len(look.Dead) > 0 {
			e.local.OrphansDue = e.now.Add(orphanInterval)
		}
		p.Plan.Outcome = p.Frozen[0]
		e.finish(p.Cycle)
		return
	}
	p.Snapshot = guard.WithStarts(e.state.Guard, p.Snapshot)
	e.state.setGuard(guard.Observe(e.state.guard(), p.Snapshot, p.Harm, e.o.Limits))
	p.Snapshot = guard.WithLosses(e.state.Guard, p.Snapshot)
	p.seen = withMoves(e.projected(p.Snapshot), p.late)
	p.snap = p.seen
	e.trackOverload(p)
	e.freeRelief(p)
	e.local.Withheld = len(p.closed) > 0
	e.reviewed(p)
	e.planOrphans(p)
	e.drain(p)
	e.deferDrains(p)
	e.evacuate(p)
	e.planRescues(p)
	e.planRemedies(p)
	e.reportStuck(p)
	switch blind := look.CannotBalance(); {
	case len(p.orphans) > 0:
		p.Plan.Outcome = p.orphans[0].Why
	case !e.local.Hold.Why.IsZero() && !(e.local.Hold.Trial && (x.Yielded || !blind.IsZero())):
		e.planInOutage(p)
	case !blind.IsZero():
		p.Plan.Outcome = blind
	case (p.Interim || slices.ContainsFunc(e.state.Begun, e.overdueCanary)) && !x.Yielded:
		e.relieve(p)
	case !look.Partial.IsZero():
		e.planPartial(p)
	case x.Yielded && x.Expiring != "":
		p.Plan.Outcome = ExpiryFallback.Because(plan.S("credential", x.Expiring))
	case x.Yielded:
		p.Plan.Outcome = Resuming.Because()
	case delayHolds(p.Snapshot):
		e.planInDelay(p)
	case e.state.Outage.CatchingUp:
		e.planCatchUp(p)
	case e.recovering(p):
		e.planRecovery(p)
	default:
		e.rebalance(p)
		e.split(p)
	}
	if look.CannotBalance().IsZero() && e.local.Hold.Why.IsZero() && !x.Yielded {
		e.splitSegments(p)
	}
	stateDelay(p)
	stateUnanswered(p)
	faults := placement.Assess(p.Snapshot, loadmodel.NewScale(p.Snapshot)).Faults()
	faults = append(faults, e.state.avoided(p.At)...)
	faults = append(faults, e.state.unreleased(p.Snapshot)...)
	p.Plan.Advice, p.LeftOut = append(faults, p.Plan.Advice...), append(p.LeftOut, p.trace.Entries...)
	p.LeftOut = append(p.LeftOut, e.fragileBundles(p.Snapshot)...)
	Warn(p.Snapshot, p.Plan.Decisions)
	p.Verdict = e.holdStill(e.addCanaries(p, e.check(p.seen, p.Plan.Decisions, p.policies)))
	for _, r := range p.around {
		p.Plan.Decisions = append(p.Plan.Decisions, r.Decision)
		p.Verdict.Refused = append(p.Verdict.Refused, r)
	}
	p.Verdict.Run = uncheckedLast(p.Snapshot, p.Verdict.Run)
	admitOrphans(p)
	e.propose(p.Cycle)
	e.finish(p.Cycle)
}

// UnderWay holds a decision back.
var UnderWay = plan.Code{ID: "MOVE_UNDER_WAY",
	Template: "a move of this bundle is still in flight"}

// check is the guard's word on decisions.
func (e *Engine) check(snap *balance.Snapshot, ds []plan.Decision, policies *policy.View) guard.Verdict {
	st := e.state.guard()
	if e.local.Preview {
		st.Paused = nil
	}
	return e.holdBack(e.checkWithDeadlines(snap, ds, st,
		func(snap *balance.Snapshot, ds []plan.Decision, st guard.State) guard.Verdict {
			return guard.Check(snap, ds, policies, st, e.o.Limits)
		}))
}

// holdBack refuses also what is about bundles that are on their way, and what no record has room for.
func (e *Engine) holdBack(v guard.Verdict) guard.Verdict {
	run := v.Run
	v.Run = nil
	for _, d := range run {
		if e.state.underWay(d.Bundle) {
			v.Refused = append(v.Refused, guard.Refusal{Decision: d, Why: UnderWay.Because()})
			continue
		}
		v.Run = append(v.Run, d)
	}
	fit(&v)
	return v
}

// projected is the snapshot with every bundle that is on its way where it goes. Strategies leave it there.
func (e *Engine) projected(snap *balance.Snapshot) *balance.Snapshot {
	var flying []plan.Decision
	for _, t := range e.state.Begun {
		flying = append(flying, t.Decision)
	}
	return withMoves(snap, flying)
}

// withMoves is the snapshot with the bundles of some decisions at their destinations, where they stay.
func withMoves(snap *balance.Snapshot, ds []plan.Decision) *balance.Snapshot {
	if len(ds) == 0 {
		return snap
	}
	owners, stays := map[string]string{}, map[string]bool{}
	maps.Copy(stays, snap.Stays)
	for _, d := range ds {
		if snap.BundleIndex(d.Bundle) >= 0 {
			stays[d.Bundle] = true
			if d.Destination != "" {
				owners[d.Bundle] = d.Destination
			}
		}
	}
	out := snap.WithOwners(owners)
	out.Stays = stays
	return out
}

// awaited is the time between two cycles while a broker is awaited whose drain was ended.
const awaited = 2 * time.Second

// finish writes a cycle down, and lines up what is to be done.
func (e *Engine) finish(cy *Cycle) {
	cy.N, cy.Mode, cy.Pause = e.state.Cycle+1, e.o.Mode, e.state.Pause
	before := len(e.state.Queue)
	e.record(cy)
	e.local.Hurried = e.o.Limits.StrategyDamps && confirming(cy.Snapshot) // Pulsar's strategies count cycles
	switch {
	case cy.Interim: // the next full cycle follows the last move
	case cy.Plan.Outcome.Code == PlannedWork.ID && len(e.state.Drains) == 0:
		e.due = e.now.Add(min(e.o.Interval, awaited))
	case e.local.Hurried:
		e.due = e.now.Add(min(e.o.Interval, suspectedInterval))
	default:
		e.due = e.now.Add(e.o.Interval)
	}
	e.out.Planned = append(e.out.Planned, cy)
	if left := len(e.state.Queue) - before; left > 0 {
		e.cycles[cy.N] = &cycleLeft{cy, left}
		return
	}
	e.out.Ended = append(e.out.Ended, cy)
}

// PolicyView evaluates the snapshot's policies over its brokers; nil for a cluster without any.
func PolicyView(snap *balance.Snapshot) *policy.View {
	if snap.Policies == nil {
		return nil
	}
	return snap.Policies.Over(snap.PolicyBrokers())
}

// stateUnanswered keeps a cycle from calling a cluster balanced while a registered broker does not answer.
func stateUnanswered(p *planning) {
	class := outcome.ClassOf(p.Plan.Outcome)
	if ids := cluster.Unanswered(p.Snapshot); len(ids) > 0 && (class == outcome.Balanced || class == outcome.Tolerated) {
		p.Plan.Outcome = cluster.BlindBroker.Because(plan.S("broker", ids[0]), plan.S("why", "it is not answering"))
	}
}
