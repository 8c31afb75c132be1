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

// begin begins the decisions of the queue that there is room for: as many at once as the guard's pace allows, and
// never two of one bundle. What may not be begun any more has an outcome, too.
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

// start begins one queued task, alone or together with the others that leave its source in this step.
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

// next returns the index of the queued task that begins next, or -1. Relief goes first, except before a drain with a
// deadline. It has one more slot than other moves, and a further one whenever that is taken by an overdue move.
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

// fits says whether a decision may be begun beside those that are under way. A broker gives one bundle at a time, and
// takes one: its clients wait least that way. It is sent its smallest one first, as one that has just started takes its
// time. The light bundles of a drain are exempt, and a pressing task waits only for some moves.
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

// queued reports whether a task is still in the queue. It can have been skipped with its group or a rival.
func (e *Engine) queued(t Task) bool {
	return t.Decision.Group == "" && e.local.Rivals == nil || slices.ContainsFunc(e.state.Queue, func(o Task) bool {
		return o.Cycle == t.Cycle && o.Decision.Bundle == t.Decision.Bundle
	})
}

// The most traffic of a light bundle, in plus out.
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

// ended takes in what came of a move.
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

// strayed reports whether a bundle with a destination has ended on a third broker, also on its way back.
func (o Outcome) strayed() bool {
	d := o.Decision
	return d.Destination != "" && o.Owner != "" && o.Owner != d.Source && o.Owner != d.Destination
}

// conclude ends a task. If its bundle has not left, the rest of its group is skipped.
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

// logOutcome writes an outcome down. A cycle whose last one it is has ended.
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
	if c == nil || out.Result == Unknown { // that one comes again
		return
	}
	c.Outcomes = append(c.Outcomes, out)
	if c.left--; c.left == 0 {
		delete(e.cycles, t.Cycle)
		e.out.Ended = append(e.out.Ended, c.Cycle)
	}
}

// clocksApart is how far the clocks of two processes may be apart for what one of them planned to be carried out by the
// other.
const clocksApart = 5 * time.Second

// manualLife is how long a manual move may stay queued under the leader that accepted it. Nothing plans it again, and
// unloading a large namespace takes time.
const manualLife = time.Hour

// halted says why a decision may not be begun now, "" if it may. What an operator orders is done during a pause, too,
// but not during the back-off after moves that ended badly.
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
		t.Made < e.state.Guard.Pace.At { // the guard has judged later ones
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
	// Requests that hang must not let a plan be carried out that is from long ago. What comes from the future was planned
	// by another clock: how old it is cannot be told.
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

// revoked says why an operator does not want a decision any more, "" if nobody said so.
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

// halt has nothing further asked about what is under way and not wanted any more.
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

// relieves reports whether the strategy declared a decision to be against overload.
func relieves(d plan.Decision) bool { return d.Purpose().Urgency != plan.Routine }

// urgent reports whether a strategy's task, or its group, relieves a broker that is or will be overloaded.
func (e *Engine) urgent(t Task) bool {
	helps := func(d plan.Decision) bool {
		return relieves(d) || d.Action != plan.Split && slices.Contains(e.local.Overloaded, d.Source)
	}
	partner := func(o Task) bool { return t.grouped(o) && helps(o.Decision) }
	return !t.Decision.Ordered() && (helps(t.Decision) || t.Decision.Group != "" &&
		(slices.ContainsFunc(e.state.Queue, partner) || slices.ContainsFunc(e.state.Begun, partner)))
}

// optional reports whether a task serves balance alone.
func (e *Engine) optional(t Task) bool {
	return !t.Decision.Ordered() && !e.urgent(t) && !t.Decision.Is(plan.Remedy)
}

// replaceable reports whether a queued task gives way to relief or a drain. One that an operator approved does not.
func (e *Engine) replaceable(t Task) bool { return e.optional(t) && !e.o.Review }

// dropReplaceable skips the queued moves for balance to a broker, or with "" to any. They were planned for other loads.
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

// withPrerequisites extends a choice of tasks to those that the chosen ones are waiting for: the moves that make their
// room, and the canaries of their destinations.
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

// holdsUp reports whether a pressing task waits for a move in flight on one of its brokers. Beyond overdueAfter, it
// waits only for an earlier step of its own source's relief. It does not wait for an evacuation to its destination.
func (e *Engine) holdsUp(o, t Task) bool {
	if o.Decision.Source != t.Decision.Source {
		return !e.overdue(o) && !o.Decision.Evacuates()
	}
	return !e.overdue(o) || relieves(o.Decision) && !isCanary(o) && e.now.Sub(time.UnixMilli(o.At)) < stalledAfter
}

// freeRelief skips the pressing moves that are waiting for an overdue one, which may be taken back: their destination's
// canary, or the move that makes their room. This cycle plans its relief without those destinations.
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
