package engine

import (
	"fmt"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/admission"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// begin skips the queued tasks that are no longer allowed, and starts those that can start. Orphans, unloads of single
// topics and the relief of waiting clients go first, under limits of their own. The other tasks follow within the
// guard's concurrency and the rate limit. No bundle ever has two tasks in flight.
func (e *Engine) begin() {
	if e.o.Mode != Govern {
		return
	}
	for _, t := range slices.Clone(e.state.Queue) {
		if why := e.halted(t); why != "" && e.queued(t) {
			e.conclude(t, Outcome{Decision: t.Decision, Result: Skipped, Why: why})
		}
	}
	if e.local.Unchecked = e.local.Unchecked && len(e.state.Queue) > 0; e.local.Unchecked {
		return
	}
	defer e.dropRoomless()
	e.beginOrphans()
	e.beginTopicUnloads()
	e.beginWaves()
	width := max(e.state.Guard.Pace.AtOnce(e.o.Limits), 1)
	for !e.now.Before(e.pace) {
		i := e.next(width)
		if i < 0 {
			return
		}
		e.start(e.state.Queue[i], false)
	}
}

// start records the intent of a queued task and hands it to the mover. together sets Move.Together.
func (e *Engine) start(t Task, together bool) {
	t = e.withClientCheck(t)
	key := e.emit(Record{Kind: KindIntent, Cycle: t.Cycle, Decision: &t.Decision, Limit: e.o.Lease.Milliseconds()})
	e.flying[key] = true
	e.local.Room.book(t.Decision.Destination, t.Decision.Bundle, 1)
	e.out.Begin = append(e.out.Begin, Move{Key: key, Decision: t.Decision, Together: together})
	if e.pace.Before(e.now) {
		e.pace = e.now
	}
	e.pace = e.pace.Add(time.Duration(e.o.Limits.Pause(t.Decision)) * time.Millisecond)
}

// next returns the index of the queued task to start next, or -1. Pressing tasks and drains with a deadline go first,
// in the order of the queue. A pressing task can exceed width, up to the configured maximum, if no other relief is in
// flight or all of that is overdue.
func (e *Engine) next(width int) int {
	relieving := func(o Task) bool { return e.urgent(o) && !o.Decision.Evacuates() && !e.overdue(o) }
	_, flying := e.inFlight()
	if flying >= width && (flying >= max(e.o.Limits.MovesAtOnce, e.o.Limits.ReliefAtOnce) ||
		slices.ContainsFunc(e.state.Begun, relieving)) {
		return -1
	}
	pressing := e.pressing()
	allowed := func(t Task) bool {
		presses := pressing(t)
		return (flying < width || presses) && e.fits(t, presses)
	}
	ready := func(t Task) bool { return !e.awaitsRoom(t) && allowed(t) }
	first := func(t Task) bool { return (e.state.hasDeadline(t.Decision) || pressing(t)) && ready(t) }
	if i := slices.IndexFunc(e.state.Queue, first); i >= 0 {
		return i
	}
	if i := e.deadlocked(allowed); i >= 0 {
		return i
	}
	return slices.IndexFunc(e.state.Queue, ready)
}

// fits reports whether a task can start beside those in flight. Clients wait least if a broker sheds one bundle at a
// time and receives one at a time. A broker that has just started loads slowly, so each destination first receives the
// queued bundle with the fewest topics. The light bundles of a drain are exempt from both rules, and a pressing task
// waits only as holdsUp says.
func (e *Engine) fits(t Task, pressing bool) bool {
	d := t.Decision
	if e.state.underWay(d.Bundle) || e.awaitsCanary(t) {
		return false
	}
	if light(d) {
		return true
	}
	busy := func(o Task) bool {
		x := o.Decision
		shares := x.Source == d.Source || x.Destination != "" && x.Destination == d.Destination
		return shares && !light(x) && (!pressing || e.holdsUp(o, t))
	}
	if slices.ContainsFunc(e.state.Begun, busy) {
		return false
	}
	smaller := func(o Task) bool {
		return o.Decision.Destination == d.Destination && o.Decision.Topics < d.Topics && !e.awaitsRoom(o) &&
			(e.urgent(o) || !pressing) && !e.risksClients(o.Decision)
	}
	return d.Destination == "" || e.taken[d.Destination] || !slices.ContainsFunc(e.state.Queue, smaller)
}

// queued reports whether a task from a copy of the queue is still queued, assuming that the caller has not ended it.
// Skipping one task can skip others: the rest of its group, and those whose rival it is.
func (e *Engine) queued(t Task) bool {
	return t.Decision.Group == "" && e.local.Rivals == nil || slices.ContainsFunc(e.state.Queue, func(o Task) bool {
		return o.Cycle == t.Cycle && o.Decision.Bundle == t.Decision.Bundle
	})
}

// The maximum traffic of a light bundle, in plus out.
const (
	lightMessages = 10      // per second
	lightBytes    = 100_000 // per second
)

// light reports whether a decision drains a bundle with so little traffic that it can move beside others of its broker.
func light(d plan.Decision) bool {
	return d.Is(plan.Drain) && d.MsgRate <= lightMessages && d.Throughput <= lightBytes
}

// checkInherited drops the queued moves of earlier leaders that are no longer allowed. The mover checks ownership and
// the registry again, but not the policies.
func (e *Engine) checkInherited(look *cluster.Look) {
	if !e.local.Unchecked {
		return
	}
	if len(look.Frozen) > 0 {
		e.local.Recheck = e.now.Add(time.Second)
		return
	}
	e.local.Unchecked = false
	queue := e.state.Queue
	refused := map[string]plan.Reason{}
	for _, r := range e.state.CheckManual(e.projected(look.Snapshot), decisionsOf(queue)).Refused {
		refused[r.Decision.Bundle] = r.Why
	}
	for _, t := range queue {
		if why, ok := refused[t.Decision.Bundle]; ok && t.Cycle <= e.local.Inherited && e.queued(t) {
			e.conclude(t, Outcome{Decision: t.Decision, Result: Skipped,
				Why: fmt.Sprintf("no longer allowed after the failover: %s (%s)", why, why.Code)})
		}
	}
}

// ended records the outcome of a move in flight. It ignores one whose intent is unknown.
func (e *Engine) ended(x Ended) {
	i := slices.IndexFunc(e.state.Begun, func(t Task) bool { return t.Key == x.Key })
	if i < 0 {
		return
	}
	delete(e.flying, x.Key)
	if e.stopped && (x.Outcome.Stalled || x.Outcome.needsAnotherCheck()) {
		return // its intent stays open, so the next leader follows it
	}
	e.conclude(e.state.Begun[i], x.Outcome)
	if out := x.Outcome; out.strayed() {
		e.dropReplaceable(out.Owner, fmt.Sprintf("%s has received %s against the plan", out.Owner, out.Decision.Bundle))
	}
	if x.Outcome.Result == Unknown {
		e.local.Unchecked = true // it is queued again
	}
	if x.Outcome.Moved() && x.Outcome.Decision.Is(plan.Drain) {
		e.due = e.now // that may have made room for more
	}
	if x.Outcome.Arrived > 0 && ClientCheckOf(x.Outcome.Decision).Canary && e.local.Withheld {
		e.due, e.local.Hurried = e.now, true // its destination can now take part in a relief
	}
}

// strayed reports whether a move with a destination has left its bundle on a third broker, even while returning it.
func (o Outcome) strayed() bool {
	d := o.Decision
	return d.Destination != "" && o.Owner != "" && o.Owner != d.Source && o.Owner != d.Destination
}

// conclude ends a task with an outcome. If its bundle has not moved, the tasks that depend on it are skipped: the rest
// of its group, and those whose rival it is.
func (e *Engine) conclude(t Task, out Outcome) {
	e.logOutcome(t, out)
	if out.Moved() || out.Result == Unknown {
		return
	}
	stay := []Task{t}
	if t.Decision.Group != "" {
		stay = append(stay, slices.DeleteFunc(slices.Clone(e.state.Queue), func(o Task) bool { return !t.grouped(o) })...)
	}
	for _, o := range stay[1:] {
		e.logOutcome(o, Outcome{Decision: o.Decision, Result: Skipped,
			Why: fmt.Sprintf("not started: it helps only if %s moves too", t.Decision.Bundle)})
	}
	for _, o := range stay {
		e.dropYielding(o)
	}
}

// logOutcome records an outcome, and ends its cycle if it was the last one.
func (e *Engine) logOutcome(t Task, out Outcome) {
	e.emit(Record{Kind: KindOutcome, Cycle: t.Cycle, Of: t.Key, Outcome: &out})
	e.last = e.now
	e.noteEnded(out)
	e.noteCanary(out)
	if t.Key != "" {
		e.local.Room.settle(&out)
	}
	if out.Result == Done {
		e.taken[out.Owner] = true
	}
	if len(e.state.Queue) == 0 {
		clear(e.taken)
	}
	c := e.cycles[t.Cycle]
	if c == nil || out.Result == Unknown { // an Unknown task is queued again
		return
	}
	c.Outcomes = append(c.Outcomes, out)
	if c.left--; c.left == 0 {
		delete(e.cycles, t.Cycle)
		e.out.Ended = append(e.out.Ended, c.Cycle)
	}
}

// clocksApart is the clock skew up to which a leader executes the moves that another process planned.
const clocksApart = 5 * time.Second

// manualLife is how long a manual move may stay queued under the leader that accepted it. Nothing plans it again, and
// unloading a large namespace takes time.
const manualLife = time.Hour

// halted returns why a queued task must be skipped, or "". Drains and manual operations run during a pause, but not
// during a backoff, unless they have a deadline.
func (e *Engine) halted(t Task) string {
	if why := e.revoked(t.Decision); why != "" {
		return why
	}
	if reassigns(t) { // the mover confirms that its source is still dead
		return e.leftToPulsar()
	}
	if why := e.avoidedTask(t); why != "" {
		return why
	}
	if why := e.stoppedByOutage(t.Decision); !why.IsZero() {
		return why.Code + ": " + why.Text
	}
	if why := guard.BacksOff(e.state.Guard, e.now.UnixMilli(), e.o.Limits); why.Code != "" &&
		!e.state.hasDeadline(t.Decision) {
		return why.Code + ": " + why.Text
	}
	if why := guard.DefersBalancing(e.state.Guard, e.now.UnixMilli()); !why.IsZero() && e.optional(t) &&
		t.Made < e.state.Guard.Pace.At { // the guard has already applied this to later plans
		return why.Code + ": " + why.Text
	}
	for _, id := range e.drained() {
		// An automatic drain has a deadline, and is planned only once the queue is empty.
		if o := e.state.Drains[id]; o.Owner != "" && o.Since > t.Made && !t.Decision.Ordered() {
			return fmt.Sprintf("not started: the drain of %s takes priority", id)
		}
	}
	life := e.o.PlanLife
	if t.Decision.Is(plan.Manual) && t.Cycle > e.local.Inherited {
		life = max(life, manualLife)
	}
	// Requests that hang can delay the queue until its plan is outdated. A plan from the future was timed by another
	// process's clock, so its age is unknown.
	switch age := e.now.Sub(time.UnixMilli(t.Made)); {
	case e.o.PlanLife <= 0:
	case age > life:
		return fmt.Sprintf("the plan is %v old, the limit is %v", age, life)
	case age < -clocksApart:
		return fmt.Sprintf("the plan was made %v from now by the clock of another process: its age is unknown",
			-age)
	}
	return ""
}

// revoked returns why a decision is no longer wanted, or "". The causes are a pause, the start or end of a drain, and
// a leader that executes only manual operations.
func (e *Engine) revoked(d plan.Decision) string {
	if p := e.state.Pause; p != nil && admission.Applies(admission.NoPause, d) {
		return "paused: " + p.Reason
	}
	if e.o.Manager == nil && !d.Ordered() {
		return "not started: this process executes only manual operations"
	}
	if _, drained := e.state.Drains[d.Destination]; drained {
		return fmt.Sprintf("not started: %s is now draining", d.Destination)
	}
	if _, stands := e.state.Drains[d.Source]; d.Is(plan.Drain) && !stands {
		return fmt.Sprintf("not started: the drain of %s was ended", d.Source)
	}
	return ""
}

// halt tells the mover to send no further requests for the revoked moves that this leader has in flight.
func (e *Engine) halt() {
	for _, t := range e.state.Begun {
		if why := e.revoked(t.Decision); why != "" && e.flying[t.Key] {
			e.out.Stop = append(e.out.Stop, Halt{Key: t.Key, Why: why})
		}
	}
}

// skipMovesOn skips those queued moves to and from a broker that its condition has made obsolete.
func (e *Engine) skipMovesOn(broker, condition string, obsolete func(Task) bool) {
	for _, t := range slices.Clone(e.state.Queue) {
		if d := t.Decision; (d.Source == broker || d.Destination == broker) && obsolete(t) && e.queued(t) {
			e.conclude(t, Outcome{Decision: d, Result: Skipped, Why: "not started: " + broker + " " + condition})
		}
	}
}

// relieves reports whether a decision was planned as urgent: against an overload, or for clients that are waiting.
func relieves(d plan.Decision) bool { return d.Purpose().Urgency != plan.Routine }

// urgent reports whether an automatic task, or its group, relieves a broker that is or will be overloaded.
func (e *Engine) urgent(t Task) bool {
	helps := func(d plan.Decision) bool {
		return relieves(d) || d.Action != plan.Split && slices.Contains(e.local.Overloaded, d.Source)
	}
	partner := func(o Task) bool { return t.grouped(o) && helps(o.Decision) }
	return !t.Decision.Ordered() && (helps(t.Decision) || t.Decision.Group != "" &&
		(slices.ContainsFunc(e.state.Queue, partner) || slices.ContainsFunc(e.state.Begun, partner)))
}

// optional reports whether a task only improves balance.
func (e *Engine) optional(t Task) bool {
	return !t.Decision.Ordered() && !e.urgent(t) && !t.Decision.Is(plan.Remedy)
}

// replaceable reports whether a queued task gives way to relief or a drain. One that an operator approved does not.
func (e *Engine) replaceable(t Task) bool { return e.optional(t) && !e.o.Review }

// dropReplaceable skips the queued balancing moves to a broker, or with "" to any broker. Callers use it when the
// loads that those moves were planned for no longer apply.
func (e *Engine) dropReplaceable(to, why string) {
	for _, t := range slices.DeleteFunc(slices.Clone(e.state.Queue), func(t Task) bool { return !e.replaceable(t) }) {
		if e.queued(t) && (to == "" || t.Decision.Destination == to) {
			e.conclude(t, Outcome{Decision: t.Decision, Result: Skipped, Why: "not started: " + why})
		}
	}
}

// overdueAfter is how long a relief waits for another move. One that takes longer is loading slowly or waiting for its
// clients, which can last for minutes.
const overdueAfter = 4 * time.Second

// stalledAfter is how long a relief waits for an earlier step of itself.
const stalledAfter = 30 * time.Second

func (e *Engine) overdue(o Task) bool { return e.now.Sub(time.UnixMilli(o.At)) >= overdueAfter }

func (e *Engine) overdueCanary(o Task) bool { return isCanary(o) && e.overdue(o) }

// withPrerequisites extends a selection of tasks to those that the selected ones are waiting for: the moves that free
// headroom on their destinations, and those destinations' canaries.
func (e *Engine) withPrerequisites(chosen func(Task) bool) func(Task) bool {
	full, untried := map[string]bool{}, map[string]bool{}
	for _, t := range e.state.Queue {
		if lacks, risks := e.lacksRoom(t), e.risksClients(t.Decision); (lacks || risks) && chosen(t) {
			to := t.Decision.Destination
			full[to], untried[to] = full[to] || lacks, untried[to] || risks
		}
	}
	return func(t Task) bool {
		d := t.Decision
		return full[d.Source] || untried[d.Destination] && e.risksClients(d) || chosen(t)
	}
}

// pressing returns which queued tasks go first: those that relieve a broker, whoever planned them, and their
// prerequisites.
func (e *Engine) pressing() func(Task) bool {
	return e.withPrerequisites(func(t Task) bool {
		return e.urgent(t) || t.Decision.Destination != "" && slices.Contains(e.local.Overloaded, t.Decision.Source)
	})
}

// holdsUp reports whether the pressing task t waits for o, a move in flight on one of its brokers. Beyond
// overdueAfter, it waits only for an earlier step of its own source's relief. It does not wait for an evacuation to
// its destination.
func (e *Engine) holdsUp(o, t Task) bool {
	if o.Decision.Source != t.Decision.Source {
		return !e.overdue(o) && !o.Decision.Evacuates()
	}
	return !e.overdue(o) || relieves(o.Decision) && !isCanary(o) && e.now.Sub(time.UnixMilli(o.At)) < stalledAfter
}

// freeRelief keeps a relief from waiting behind an overdue move, whose bundle may yet be returned. It skips the
// pressing tasks that are waiting for such a move, either their destination's canary or the move that frees their
// headroom. It adds those destinations to p.closed, so that this cycle plans the relief without them.
func (e *Engine) freeRelief(p *planning) {
	if e.o.Review || len(e.local.Overloaded)+len(failing(p.Snapshot)) == 0 {
		return
	}
	pressing := e.pressing()
	for _, o := range e.state.Begun {
		source := o.Decision.Source
		needsRoom := func(t Task) bool { return t.Decision.Destination == source && e.lacksRoom(t) && e.urgent(t) }
		if e.overdueCanary(o) {
			p.closed = append(p.closed, o.Decision.Destination)
		}
		if e.overdue(o) && !slices.Contains(e.local.Overloaded, source) && slices.ContainsFunc(e.state.Queue, needsRoom) {
			p.closed = append(p.closed, source)
		}
	}
	for _, t := range slices.Clone(e.state.Queue) {
		d := t.Decision
		if slices.Contains(p.closed, d.Destination) && pressing(t) && !d.Ordered() && !reassigns(t) && e.queued(t) {
			e.conclude(t, Outcome{Decision: d, Result: Skipped,
				Why: "not started: " + d.Destination + " is waiting for an earlier move, so the relief is planned again"})
		}
	}
	if len(p.closed) > 0 {
		e.dropRoomless()
	}
}
