package engine

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/outcome"
	"github.com/ballast-lb/ballast/internal/model/splitplan"
)

// rebalance plans one kind of step: the moves that complete a split or restore isolation, else the strategy's moves,
// else splits.
func (e *Engine) rebalance(p *planning) {
	active := e.o.Manager != nil && p.Review == nil &&
		(len(e.maintenance(p.Snapshot, p.Drains)) == 0 || e.overloadedInMaintenance(p))
	p.snap = LeavingPinned(p.snap)
	snap := p.snap.Undrained(e.drained())
	moves := e.local.Splits.Moves(snap)
	if active && len(moves) == 0 && e.o.Limits.StrategyDamps { // Pulsar's strategies keep Pulsar's behavior
		moves = drain.Failback(p.snap, p.policies, e.drained(), len(e.maintenance(p.Snapshot, p.Drains)) > 0)
	}
	if active && len(moves) > 0 && len(e.check(p.seen, moves, p.policies).Run) > 0 {
		_, p.Plan.Strategy, _ = strings.Cut(e.o.Strategy, "/")
		p.Plan.Decisions, p.Plan.Outcome = append(p.Plan.Decisions, moves...), moves[0].Why
		return
	}
	e.even(p)
	if !active || len(p.Plan.Decisions)+len(e.state.Begun) > 0 || len(p.Blind) > 0 || snap.Settings == nil {
		e.local.Splits.Interrupt()
		return
	}
	stuck := outcome.ClassOf(p.Plan.Outcome) == outcome.Blocked ||
		p.Plan.Outcome.Code == outcome.Overloaded.ID && splitplan.HoldsUpRelief(snap, obstacles)
	if why := e.splitsForbidden(p); why != "" {
		if e.local.Splits.Interrupt(); stuck {
			p.trace.Skip("", "", "", SplitNotAllowed.Because(plan.S("why", why)))
		}
		return
	}
	if splits := e.local.Splits.Splits(snap, p.policies, obstacles, stuck, p.trace); len(splits) > 0 {
		p.Plan.Decisions, p.Plan.Outcome = splits, splits[0].Why
	}
}

// even has the strategy plan, unless a plan is awaiting approval. During maintenance it only relieves overload,
// because any other move would have to be made again when the brokers return.
func (e *Engine) even(p *planning) {
	if e.o.Manager == nil {
		return
	}
	before := e.remembered() // even without a plan, so that State.Moved does not pile up
	if p.Review != nil {
		return
	}
	snap := p.snap.Undrained(e.leaving(p.snap))
	if away := e.maintenance(p.Snapshot, p.Drains); len(away) > 0 {
		p.Plan.Outcome = PlannedWork.Because(plan.S("brokers", strings.Join(away, ", ")))
		if !e.overloadedInMaintenance(p) {
			return
		}
		snap = e.inMaintenance(snap)
	}
	e.state.Draws++
	made := e.planAround(p, snap, before)
	switch class := outcome.ClassOf(made.Outcome); {
	case len(made.Decisions) > 0:
	case snap.Maintenance && class != outcome.Blocked && class != outcome.Urgent:
		made.Outcome = p.Plan.Outcome
	case len(p.Blind) > 0:
		made.Outcome = p.Blind[0] // the strategy cannot tell whether the cluster is balanced
	}
	made.Decisions = append(p.Plan.Decisions, made.Decisions...)
	made.Advice = append(p.Plan.Advice, made.Advice...)
	p.Plan = made
}

// PlannedWork is the outcome of a cycle that defers balancing because of maintenance.
var PlannedWork = plan.Code{ID: "PLANNED_WORK",
	Template: "balancing is deferred during maintenance: {brokers}"}

// maintenance describes what balancing is waiting for: brokers under maintenance, and clients that are catching up
// after an outage. It does not wait for a broker that will not return.
func (e *Engine) maintenance(snap *balance.Snapshot, progress []Drained) []string {
	st := e.state.guard()
	for id, order := range e.state.Drains {
		if order.Decommission {
			st.Draining, st.Back = without(st.Draining, id), without(st.Back, id)
		}
	}
	if n := e.state.ExpectedBrokers(snap.Now); n > 0 && len(e.serving()) >= n {
		st.Draining, st.Back = nil, maps.Clone(st.Back)
		maps.DeleteFunc(st.Back, func(id string, _ int64) bool { return snap.BrokerIndex(id) < 0 })
	}
	away := guard.Away(st, snap)
	for _, d := range progress {
		if i := slices.IndexFunc(away, func(text string) bool { return strings.HasPrefix(text, d.Broker+" ") }); i >= 0 {
			away[i] = d.phrase()
		}
	}
	if e.state.Outage.CatchingUp {
		away = append(away, "clients are catching up after an outage")
	}
	return away
}

// leaving returns the sorted ids of the brokers that balancing excludes: the draining ones, the failing ones, and
// those that a recent decommission names as the next to be removed. Balancing would otherwise fill the latter, because
// the drain gives them nothing. One of them that is overloaded stays included, so that it is relieved.
func (e *Engine) leaving(snap *balance.Snapshot) []string {
	ids, model := e.drained(), sync.OnceValue(func() *loadmodel.Model { return loadmodel.Of(snap) })
	for _, order := range e.state.Drains {
		if !order.Decommission || snap.Now-order.Since > drain.Lately.Milliseconds() {
			continue
		}
		for _, id := range order.Also {
			if i := snap.BrokerIndex(id); i >= 0 && !slices.Contains(ids, id) && !model().Overloaded(i) {
				ids = append(ids, id)
			}
		}
	}
	ids = append(ids, failing(snap)...)
	slices.Sort(ids)
	return slices.Compact(ids)
}

// overloadedInMaintenance reports whether a serving broker is overloaded and every drain has moved what it can. Just
// after an outage, an overload of all brokers does not count, because it is their clients' backlog.
func (e *Engine) overloadedInMaintenance(p *planning) bool {
	if slices.ContainsFunc(p.Drains, func(d Drained) bool { return d.Leave > len(d.Stuck) }) {
		return false
	}
	m, overloaded, room := loadmodel.Of(p.snap), false, !e.state.Outage.recent(p.snap.Now)
	for i, id := range p.snap.BrokerIDs() {
		if _, drained := e.state.Drains[id]; !drained {
			overloaded, room = overloaded || m.Overloaded(i), room || !m.Overloaded(i)
		}
	}
	return overloaded && room
}

// inMaintenance returns a copy of a snapshot with Maintenance set, which asks the strategy to relieve only overload.
// Pulsar's strategies ignore that. Brokers that are restarting after a drain count as drained, not as lost.
func (e *Engine) inMaintenance(snap *balance.Snapshot) *balance.Snapshot {
	marked := *snap
	marked.Maintenance = true
	for _, id := range slices.Sorted(maps.Keys(e.state.Guard.Back)) {
		if snap.BrokerIndex(id) < 0 && !slices.Contains(snap.Drained, id) {
			marked.Drained = append(slices.Clip(marked.Drained), id)
		}
	}
	return &marked
}

// shed asks the strategy for a plan. Its random source depends only on State.Seed and State.Draws, so that the next
// leader draws the numbers that this one would have drawn.
func (e *Engine) shed(snap *balance.Snapshot, st balance.State, trace *plan.Trace) (plan.Plan, balance.State) {
	if e.local.Preview {
		marked := *snap
		marked.Preview, snap = true, &marked
	}
	return e.o.Manager.Shed(snap, st, rand.New(rand.NewPCG(e.state.Seed, uint64(e.state.Draws))), trace)
}

// replans limits how often planAround plans again in one cycle.
const replans = 5

// planAround has the strategy plan around the bundles that the guard blocks. Otherwise a bundle that cannot move would
// be chosen in every cycle and keep all others in place, and one in cooldown would leave a gap in the plan.
//
// While the guard refuses further bundles (guard.ScopeBundle), it adds them to Stays and plans again from the same
// strategy state. It returns the plan with the most allowed moves. If the moves are interdependent, it prefers the
// latest plan to an earlier one with allowed moves. p.around keeps the refusals that led to the plan, for the verdict.
func (e *Engine) planAround(p *planning, snap *balance.Snapshot, before balance.State) (made plan.Plan) {
	around := *snap
	around.Stays = map[string]bool{}
	maps.Copy(around.Stays, snap.Stays)
	entries := slices.Clip(p.trace.Entries)
	var refused []guard.Refusal
	// If the strategy checks gain itself, the guard would not stop half of a swap, so a plan with gaps must not run.
	most, interdependent := 0, e.o.Limits.StrategyDamps
	for again := 0; ; again++ {
		if interdependent && again == replans {
			for bundle := range e.state.Guard.Moved {
				around.Stays[bundle] = true
			}
		}
		trace := &plan.Trace{Entries: entries}
		other, next := e.shed(&around, before, trace)
		v := e.check(p.seen, other.Decisions, p.policies)
		if again == 0 || len(v.Run) > most || interdependent && most > 0 {
			if again > 0 && len(other.Decisions) == 0 {
				other.Outcome = made.Outcome // moves would help, but they are blocked
			}
			made, e.memory, p.trace, p.around, most = other, next, trace, slices.Clip(refused), len(v.Run)
		}
		known := len(refused)
		for _, r := range v.Refused {
			if r.AboutBundle() && !around.Stays[r.Decision.Bundle] {
				around.Stays[r.Decision.Bundle] = true
				refused = append(refused, r)
			}
		}
		if len(refused) == known || again == replans {
			return made
		}
	}
}

// remembered returns the strategy's state, after reporting State.Moved to the strategy and clearing that.
func (e *Engine) remembered() balance.State {
	st := e.memory
	if st == nil {
		st = e.o.Manager.NewState()
	}
	for _, m := range e.state.Moved {
		st = e.o.Manager.Record(st, m.Decision, m.At)
	}
	e.memory, e.state.Moved = st, nil
	return st
}

// recall restores the strategy's state from the previous leader's checkpoint. It returns why that state is unusable,
// or "" if it was restored or there is none.
func (e *Engine) recall() string {
	s := &e.state
	if e.o.Manager == nil || s.Strategy == "" {
		return ""
	}
	why := ""
	st := e.o.Manager.NewState()
	switch {
	case s.TooLarge > 0:
		why = fmt.Sprintf("it was too large to store: %d bytes", s.TooLarge)
	case s.Strategy != e.o.Strategy:
		why = fmt.Sprintf("it belongs to %s, this leader plans with %s", s.Strategy, e.o.Strategy)
	case st != nil:
		if err := json.Unmarshal(s.Memory, st); err != nil {
			why = err.Error()
		}
	}
	if why != "" {
		s.Moved = nil
		return why
	}
	e.memory = st
	return ""
}

// keep encodes the strategy's state into State.Memory, for a checkpoint.
func (e *Engine) keep() {
	if e.memory == nil {
		return // it has not planned yet, so the previous leader's state stays
	}
	b, err := json.Marshal(e.memory)
	s := &e.state
	if s.Strategy, s.Memory, s.TooLarge = e.o.Strategy, b, 0; err != nil || len(b) > maxMemory {
		s.Memory, s.TooLarge = nil, max(len(b), 1)
	}
}

// OnReports adapts a load manager to a Modular or Simple cluster. Its plans name the brokers whose load reports are
// stale.
func OnReports(m balance.Manager) balance.Manager { return &onReports{m} }

type onReports struct{ balance.Manager }

// preparer is a manager that adjusts its input before it sheds.
type preparer interface {
	PrepareShed(*balance.Snapshot, balance.State, *plan.Trace) (*balance.Snapshot, balance.State)
}

// brokerMemory is a strategy's state that must be told which brokers remain.
type brokerMemory interface{ BrokersChanged(registered []string) }

// Shed implements balance.Manager.
func (m *onReports) Shed(snap *balance.Snapshot, state balance.State, rnd balance.Rand, trace *plan.Trace) (plan.Plan,
	balance.State) {
	seen := snap
	if own, ok := m.Manager.(preparer); ok {
		seen, state = own.PrepareShed(snap, state, trace)
	}
	p, next := m.Manager.Shed(seen, state, rnd, trace)
	for i := range snap.Brokers {
		if b := &snap.Brokers[i]; !b.Stale.IsZero() {
			trace.Skip("", b.ID, "", b.Stale)
		}
	}
	// The manager's Update runs in the views, not on this state, so departed brokers are dropped here.
	if st, ok := next.(brokerMemory); ok && next != state {
		st.BrokersChanged(snap.BrokerIDs())
	}
	return p, next
}
