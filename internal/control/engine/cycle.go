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

// Cycle is one round of planning: the observation, the plan, the guard's verdict and, later, the outcomes.
type Cycle struct {
	N        int64          `json:"cycle"`
	At       int64          `json:"at"` // Unix ms of the observation
	Mode     Mode           `json:"mode"`
	Missing  []string       `json:"missing,omitempty"` // registered brokers that have not reported
	Frozen   []plan.Reason  `json:"frozen,omitempty"`  // why nothing was decided
	Blind    []plan.Reason  `json:"blind,omitempty"`   // why the load data cannot be trusted
	Plan     plan.Plan      `json:"plan"`
	LeftOut  []plan.LeftOut `json:"leftOut,omitempty"`
	Verdict  guard.Verdict  `json:"verdict"`
	Outcomes []Outcome      `json:"outcomes,omitempty"` // grows as the decisions end; complete in Effects.Ended
	Drains   []Drained      `json:"drains,omitempty"`   // the progress of the active drains
	Harm     *guard.Harm    `json:"harm,omitempty"`     // client impact, from the brokers' metrics
	Pause    *Pause         `json:"pause,omitempty"`    // the pause in force
	Review   *Review        `json:"review,omitempty"`   // the plan that is awaiting approval

	// In observe mode, Observed explains the moves of Pulsar's own balancer since the last cycle, and Agreement says how
	// far they matched Ballast's plans over the last day.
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

// NoLook is the outcome of a cycle whose observation failed.
var NoLook = plan.Code{ID: "NO_LOOK", Template: "cannot observe the cluster: {error}"}

// A leader that cannot observe the cluster steps down, so that another process can try. It does so after blindLooks
// consecutive failures, or blindTime after the first of them began. blindTime is as long as a broker waits before it
// probes an idle connection (keepAliveIntervalSeconds).
const (
	blindLooks = 3
	blindTime  = 30 * time.Second
)

// looked handles an observation: it answers the commands that were waiting for one, runs a cycle if one is due, and
// updates what the queue knows about its brokers.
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
			e.waiting = append(e.waiting, k) // the observation may predate what the command refers to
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

// sawNothing handles a failed observation. It answers the waiting commands, records a cycle without a plan, and steps
// down if the failures persist.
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

// planning is a cycle while it is being planned. The planners add their decisions to Plan one after the other.
//
// It has three views of the cluster. Cycle.Snapshot has the owners as observed. seen and snap are projections.
type planning struct {
	*Cycle
	looked   Looked
	policies *policy.View // nil = the cluster has none
	// seen is what the guard checks against: the moves in flight and this cycle's orphans count as completed.
	seen *balance.Snapshot
	// snap is what the next planner plans on: the moves of drains, evacuations, rescues and remedies planned so far count
	// as completed too.
	snap    *balance.Snapshot
	trace   *plan.Trace
	around  []guard.Refusal // refusals that made the strategy plan again; see planAround
	late    []plan.Decision // see lateOutcomes
	orphans []plan.Decision // see planOrphans
	closed  []string        // brokers that receive no relief in this cycle; see freeRelief
}

// cycle plans one cycle, has the guard check the plan, and queues the allowed decisions. The planners add their
// decisions in order of priority, and the guard spends its budgets in that order.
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

// UnderWay blocks a decision about a bundle that is already moving.
var UnderWay = plan.Code{ID: "MOVE_UNDER_WAY",
	Template: "a move of this bundle is still in flight"}

// check returns the guard's verdict on some decisions, with the engine's own limits applied. It changes no state, so
// planners can use it to try alternatives.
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

// holdBack also blocks the decisions about bundles in flight, and those that do not fit into the cycle's record.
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

// projected returns the snapshot as it will be when the moves in flight have completed.
func (e *Engine) projected(snap *balance.Snapshot) *balance.Snapshot {
	var flying []plan.Decision
	for _, t := range e.state.Begun {
		flying = append(flying, t.Decision)
	}
	return withMoves(snap, flying)
}

// withMoves returns the snapshot with the bundles of some decisions at their destinations. It adds them to Stays, so
// that strategies do not move them again.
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

// awaited is the cycle interval while balancing is deferred for maintenance but no drain is active, for example until
// an undrained broker has registered again.
const awaited = 2 * time.Second

// finish records a cycle, which queues its allowed decisions, and schedules the next one.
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

// stateUnanswered keeps a cycle from reporting the cluster as balanced while a registered broker does not answer.
func stateUnanswered(p *planning) {
	class := outcome.ClassOf(p.Plan.Outcome)
	if ids := cluster.Unanswered(p.Snapshot); len(ids) > 0 && (class == outcome.Balanced || class == outcome.Tolerated) {
		p.Plan.Outcome = cluster.BlindBroker.Because(plan.S("broker", ids[0]), plan.S("why", "it is not answering"))
	}
}
