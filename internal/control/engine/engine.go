package engine

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/splitplan"
)

// Options configure an engine. They do not change during its lifetime.
type Options struct {
	Instance string // names this process in its records
	Mode     Mode
	Manager  balance.Manager // the load manager that plans; nil = only drains and manual operations run
	Strategy string          // its name; stored strategy state is restored only under the same name
	Seed     uint64          // for random placement; the same seed and events give the same plans
	Interval time.Duration   // from one cycle to the next; 0 = one second
	Limits   guard.Limits
	PlanLife time.Duration // queued moves older than this are skipped; 0 = no limit
	Lease    time.Duration // how long after its intent record a move's request can still be sent
	Review   bool          // a plan waits until an operator approves it
	Split    Splitting     // "" = no bundle is split
	Explain  Explainer     // observe mode only: compares Pulsar's own moves with the plan; nil = none
	// Reported is set for Modular and Simple clusters. Their ownership is derived from load reports, which can be stale
	// or missing, so for a draining broker Looked.Owned takes precedence.
	Reported bool
	// Protection says which namespaces are pinned if the brokers have transactions enabled.
	Protection advise.Protection
	// TakeOver means that the process disables built-in shedding, and so can fall back to it.
	TakeOver bool
	// Heartbeat is the time between two records of unchanged cycles; 0 = the constant Heartbeat.
	Heartbeat time.Duration
}

// Mode says whether Ballast only watches a cluster or also changes it.
type Mode string

// The modes.
const (
	Observe Mode = "observe" // is read-only, and compares Pulsar's own moves with the plan
	Advise  Mode = "advise"  // plans and explains, changes nothing
	Govern  Mode = "govern"  // plans and acts
)

// ParseMode reads a mode.
func ParseMode(s string) (Mode, error) {
	switch m := Mode(s); m {
	case Observe, Advise, Govern:
		return m, nil
	}
	return "", fmt.Errorf("mode is %q: it must be observe, advise or govern", s)
}

// Explainer compares the moves of Pulsar's own balancer with its plan for the same data. extensible.Manager is one.
type Explainer interface {
	Explain(snap *balance.Snapshot, state balance.State, moves []extensible.Move) extensible.Observation
}

// Engine is the state machine of one process. It is not safe for concurrent use.
type Engine struct {
	o     Options
	state State // what the next leader inherits; the other fields end with this process's term
	epoch int64 // of this leader; 0 = not elected
	seq   int64 // of the newest record; emit increments it

	now time.Time // the time of the current step
	out Effects   // the effects of the current step so far

	memory   balance.State      // the strategy's state after its last plan; nil = it has none yet
	model    *loadstate.History // of the latest observation; nil = none yet
	due      time.Time          // when the next full cycle is due
	looking  bool               // an observation is in flight; at most one is
	waiting  []Asked            // commands that need a fresh observation, in order of arrival
	unseen   int                // consecutive failed observations
	blind    time.Time          // when the first of them began
	shedding time.Time          // since when built-in shedding has been seen enabled; zero = it is disabled
	stopped  bool               // Stopping was received: no cycle or move starts any more

	observed *balance.Snapshot // the latest observation; nil = none yet

	cycles    map[int64]*cycleLeft // by number, the cycles whose decisions have not all ended
	flying    map[string]bool      // intent keys of the moves in flight that this leader started itself
	last      time.Time            // when the latest outcome was recorded, or a drain was accepted
	taken     map[string]bool      // brokers that have received a bundle since the queue was last empty
	pace      time.Time            // the rate limit (topics per second) delays the next move until then
	agreement extensible.Agreement

	local Local
}

// Local is what an engine tracks that the next leader does not need. It is plain data that survives JSON encoding.
type Local struct {
	Registered []string `json:"registered,omitempty"` // broker ids in the latest observation
	Recorded   Recorded `json:"recorded"`
	Inherited  int64    `json:"inherited,omitempty"` // the last cycle planned by an earlier leader
	// Unchecked means that the queue may hold moves of an earlier leader that have not been checked against the current
	// policies. No move starts while it is set. Recheck is the earliest time for the next attempt at that check.
	Unchecked bool      `json:"unchecked,omitempty"`
	Recheck   time.Time `json:"recheck,omitzero"`
	Preview   bool      `json:"preview,omitempty"` // a dry run, which shows what a pause would block

	Counting bool      `json:"counting,omitempty"` // absent clients are being counted
	Counted  time.Time `json:"counted,omitzero"`   // when that last began

	Splits splitplan.Planner `json:"splits,omitzero"`
	Hold   Hold              `json:"hold,omitzero"`

	Canaries Canaries `json:"canaries,omitzero"`
	Room     Room     `json:"room,omitzero"`

	Rivals map[string][]string `json:"rivals,omitempty"` // by queued bundle, those that must first leave its destination

	Hurried  bool `json:"hurried,omitempty"`  // the next cycle is due after suspectedInterval
	Withheld bool `json:"withheld,omitempty"` // the latest cycle excluded a destination; see freeRelief

	Overloaded []string `json:"overloaded,omitempty"` // broker ids in the latest cycle
	Delayed    []string `json:"delayed,omitempty"`    // likewise, those whose load makes their clients wait
	Ended      []Moved  `json:"ended,omitempty"`      // see lateOutcomes
	Forgotten  []string `json:"forgotten,omitempty"`  // see withoutForgotten

	OrphansDue time.Time `json:"orphansDue,omitzero"` // of an early cycle for a dead broker; zero = none
}

// Options returns the engine's options.
func (e *Engine) Options() Options { return e.o }

// State returns the current state. The engine never changes its maps and slices in place; neither may the caller.
func (e *Engine) State() State { return e.state }

// cycleLeft is a cycle with the number of its decisions that have not ended.
type cycleLeft struct {
	*Cycle
	left int
}

// New returns an engine that has not run a cycle yet.
func New(o Options) *Engine {
	if o.Interval <= 0 {
		o.Interval = time.Second
	}
	o.Heartbeat = cmp.Or(o.Heartbeat, Heartbeat)
	return &Engine{o: o, state: State{Guard: guard.State{}, Seed: o.Seed}, cycles: map[int64]*cycleLeft{},
		flying: map[string]bool{},
		taken:  map[string]bool{}, agreement: extensible.Agreement{WindowMillis: agreementWindow.Milliseconds()}}
}

// Step applies one event at the given time and returns the effects that the caller must execute. After any event, it
// starts the queued moves that can start, and requests an observation if one is due.
func (e *Engine) Step(now time.Time, event Event) Effects {
	now = now.Round(0) // a recorded step has no monotonic clock reading, and must replay identically
	e.now, e.out = now, Effects{Next: now.Add(e.o.Interval)}
	switch x := event.(type) {
	case Elected:
		e.elected(x)
	case Looked:
		x.Look = e.withPins(e.withCosts(e.withProbations(e.withOutage(x.Look))), x.Config)
		x.Look = e.withAvoided(x.Look)
		x.Look = e.withoutForgotten(x.Look)
		e.looked(x)
	case Asked:
		e.asked(x)
	case Ended:
		e.ended(x)
		e.skipMovesToFaulty(x.Outcome)
	case Recounted:
		e.recounted(x)
	case Stopping:
		e.stopping(x)
	case Left:
		e.left(x)
	case Tick:
		if x.BrokerDied {
			e.local.OrphansDue = now
		}
	}
	if !e.stopped {
		e.hurry(ackAfter)
		e.endPause()
		e.begin()
		e.recount()
		e.schedule()
	}
	return e.out
}

// emit completes a record, applies it to the state and adds it to Effects.Store. It returns the record's key. Replay
// applies the same record on a standby, which is how the two states stay in step.
func (e *Engine) emit(r Record) string {
	r.Version, r.At, r.Instance, r.Epoch, r.Mode = RecordVersion, e.now.UnixMilli(), e.o.Instance, e.epoch, e.o.Mode
	e.seq++
	r.Seq = e.seq
	r = r.bounded()
	key := r.Key()
	e.state.apply(key, &r, e.o.Limits)
	if r.Kind != KindPlan {
		e.local.Recorded.Status = "" // readers wait for the cycle that follows a command or a move
	}
	e.out.Store = append(e.out.Store, r)
	return key
}

// schedule requests an observation if a cycle, a command or inherited moves need one, and sets Effects.Next.
func (e *Engine) schedule() {
	wanted := len(e.waiting) > 0 || e.cycleDue() || e.local.Unchecked && !e.now.Before(e.local.Recheck)
	if wanted && !e.looking {
		e.looking = true
		e.out.Look = &Wanted{Owned: e.drained()}
	}
	sooner := func(t time.Time) {
		if t.After(e.now) && t.Before(e.out.Next) {
			e.out.Next = t
		}
	}
	sooner(e.due)
	sooner(e.local.OrphansDue)
	for _, k := range e.waiting {
		sooner(k.Received.Add(ackAfter))
	}
	if len(e.state.Queue) > 0 {
		sooner(e.pace)
		sooner(e.interimAt())
		for _, t := range e.state.Begun {
			sooner(time.UnixMilli(t.At).Add(overdueAfter))
		}
	}
	if p := e.state.Pause; p != nil && p.Until > 0 {
		sooner(time.UnixMilli(p.Until))
	}
}

// cycleDue reports whether the next cycle is due. While moves are queued, that is an interim cycle. A full cycle waits
// for the moves in flight, but for one interval at most, and then plans as if they had completed.
func (e *Engine) cycleDue() bool {
	switch {
	case e.orphansDue():
		return true
	case len(e.state.Queue) > 0:
		return e.o.Manager != nil && !e.now.Before(e.interimAt())
	case e.now.Before(e.due) || e.o.Manager == nil && len(e.state.Drains) == 0:
		return false
	}
	for _, t := range e.state.Begun {
		if e.flying[t.Key] && e.now.Sub(time.UnixMilli(t.At)) < e.o.Interval {
			return false
		}
	}
	return true
}

// elected adopts the previous leader's state. The moves that it left in flight are followed to their outcome, not
// requested again.
func (e *Engine) elected(x Elected) {
	e.epoch, e.seq = x.Epoch, x.Seq
	if x.Replay.Epoch > 0 {
		seed := e.state.Seed
		if e.state = x.Replay.State; e.state.Draws == 0 && e.state.Seed == 0 {
			e.state.Seed = seed
		}
	}
	e.local.Inherited, e.local.Unchecked = e.state.Cycle, len(e.state.Queue) > 0
	if e.state.Planned > 0 {
		e.due = time.UnixMilli(e.state.Planned).Add(e.o.Interval)
		if latest := e.now.Add(e.o.Interval); e.due.After(latest) { // the previous leader's clock was ahead
			e.due = latest
		}
	}
	for _, t := range e.state.Begun {
		until := e.now.Add(max(0, time.Duration(t.Limit)*time.Millisecond-x.Idle))
		e.out.Begin = append(e.out.Begin, Move{Key: t.Key, Decision: t.Decision, Begun: time.UnixMilli(t.At), Until: until})
	}
	if why := e.recall(); why != "" {
		e.emit(Record{Kind: KindLeader, Cycle: e.state.Cycle, Leader: &Leadership{What: Leads, After: e.epoch - 1,
			Memory: why}})
	}
}

// stopping stops starting moves and halts those in flight. The queued ones are recorded as skipped, unless this leader
// was deposed: they then stay queued for the next one.
func (e *Engine) stopping(x Stopping) {
	e.stopped = true
	for _, t := range slices.Clone(e.state.Queue) {
		if !x.Deposed && e.queued(t) {
			e.conclude(t, Outcome{Decision: t.Decision, Result: Skipped, Why: NotBegun})
		}
	}
	for _, t := range e.state.Begun {
		e.out.Stop = append(e.out.Stop, Halt{Key: t.Key, Why: x.Why})
	}
}

// left records the end of leadership. An orderly stop hands over what was learned since the last checkpoint.
func (e *Engine) left(x Left) {
	r := Record{Kind: KindLeader, Cycle: e.state.Cycle, Leader: &Leadership{What: x.What, Why: x.Why}}
	if at := e.local.Recorded.Checkpoint; x.What == Stops && !x.Failed && at > 0 && at < e.state.Planned {
		e.emitCheckpoint(r)
		return
	}
	e.emit(r)
}

// NotBegun is the Outcome.Why of a decision that was still queued when the process was told to stop.
const NotBegun = "not started: the process is stopping"
