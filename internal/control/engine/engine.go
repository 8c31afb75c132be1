// Package engine decides what a process of Ballast does. It is a step without I/O: an event goes in (the cluster was
// looked at, an operator's command came, a move ended, time passed), and out comes what is to be done (store these
// records, begin these moves, look again). Package leader does it, and brings the next event.
//
// What an engine knows follows from the records that it writes, so a next leader that reads them goes on where this one
// ended.
//
// # Known limits
//
//   - A relief waits for the decision log, which the saturated broker may own.
//   - Moves in flight are not recalled, so a broker that lacks CPU for 20s can be evacuated just as it recovers.
//   - An evacuation does not wait for the clients of earlier moves, which can leave a Go consumer disconnected.
//   - An orphan that fits nowhere else goes to a broker that has served no clients yet, without a canary. If they
//     cannot reach it, they wait until a canary has shown that.
//   - After a leader's crash, the strategy's memory can be ten minutes old.
package engine

import (
	"cmp"
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/extensible"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/splitplan"
)

// Options are what an engine is made of.
type Options struct {
	Instance string
	Mode     Mode
	Manager  balance.Manager // what plans; nil = nothing is planned but what operators order
	Strategy string          // its name: only its own memory is read back
	Seed     uint64          // of the randomness of placement; the same seed and events give the same plans
	Interval time.Duration   // from one cycle to the next; 0 = one second
	Limits   guard.Limits
	PlanLife time.Duration // what is left of a plan that is older is not carried out; 0 = no limit
	Lease    time.Duration // how long after its intent the request of a move may be sent
	Review   bool          // a plan waits until an operator approves it
	Split    Splitting     // "" = no bundle is split
	Explain  Explainer     // observe only: compares what the cluster's own balancer did; nil = nothing does
	// Reported: who owns what follows from load reports, which may be old or missing. What a broker says itself counts
	// more.
	Reported bool
	// Protection says which namespaces are pinned if the brokers have transactions enabled.
	Protection advise.Protection
	// TakeOver means that the process disables built-in shedding, and so can fall back to it.
	TakeOver bool
	// Heartbeat is the time between two records of unchanged cycles; 0 = the constant Heartbeat.
	Heartbeat time.Duration
}

// Mode is how far Ballast may go.
type Mode string

// The modes.
const (
	Observe Mode = "observe" // watches, and compares what the cluster's own balancer does with the plan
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

// Explainer compares moves that somebody else made with its own plan on the same data. extensible.Manager is one.
type Explainer interface {
	Explain(snap *balance.Snapshot, state balance.State, moves []extensible.Move) extensible.Observation
}

// Engine is the state of one process. Its methods are for one goroutine at a time.
type Engine struct {
	o     Options
	state State
	epoch int64
	seq   int64 // of the newest record

	now time.Time // of the step that is going on
	out Effects   // likewise

	memory   balance.State      // of the strategy, after its last plan; nil = it is still to be read from the state
	model    *loadstate.History // of the latest observation; nil = none yet
	due      time.Time          // of the next cycle
	looking  bool
	waiting  []Asked   // commands that need a look
	unseen   int       // looks in a row that failed,
	blind    time.Time // and when the first of them began
	shedding time.Time // since when the cluster's own shedder is seen on; zero = it is off
	stopped  bool

	observed *balance.Snapshot // the latest; nil = none yet

	cycles    map[int64]*cycleLeft // whose decisions have not all ended
	flying    map[string]bool      // keys of what this leader has begun
	last      time.Time            // when a decision ended last
	taken     map[string]bool      // brokers that have taken over a bundle since the queue was last empty
	pace      time.Time            // not before this the next decision begins
	agreement extensible.Agreement

	local Local
}

// Local is what an engine tracks that the next leader does not need. It is plain data that survives JSON encoding.
type Local struct {
	Registered []string  `json:"registered,omitempty"` // broker ids in the latest observation
	Recorded   Recorded  `json:"recorded"`
	Inherited  int64     `json:"inherited,omitempty"` // the last cycle of earlier leaders
	Unchecked  bool      `json:"unchecked,omitempty"` // their queued moves are waiting for a policy check
	Recheck    time.Time `json:"recheck,omitzero"`    // earliest time of the next attempt at it
	Preview    bool      `json:"preview,omitempty"`   // a dry run, which shows what a pause would block

	Counting bool      `json:"counting,omitempty"` // absent clients are being counted
	Counted  time.Time `json:"counted,omitzero"`   // when that last began

	Splits splitplan.Planner `json:"splits,omitzero"`
	Hold   Hold              `json:"hold,omitzero"`

	Canaries Canaries `json:"canaries,omitzero"`
	Room     Room     `json:"room,omitzero"`

	Rivals map[string][]string `json:"rivals,omitempty"` // by queued bundle, those that must first leave its destination

	Hurried  bool `json:"hurried,omitempty"`  // the next cycle follows after suspectedInterval
	Withheld bool `json:"withheld,omitempty"` // the latest cycle kept a broker out of a relief; see freeRelief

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

// cycleLeft is a cycle, and how many of its decisions have not ended.
type cycleLeft struct {
	*Cycle
	left int
}

// New makes an engine in the state before its first cycle.
func New(o Options) *Engine {
	if o.Interval <= 0 {
		o.Interval = time.Second
	}
	o.Heartbeat = cmp.Or(o.Heartbeat, Heartbeat)
	return &Engine{o: o, state: State{Guard: guard.State{}, Seed: o.Seed}, cycles: map[int64]*cycleLeft{},
		flying: map[string]bool{},
		taken:  map[string]bool{}, agreement: extensible.Agreement{WindowMillis: agreementWindow.Milliseconds()}}
}

// Step takes in one event and says what is to be done.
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

// emit writes a record, takes it in, and returns its key.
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

// schedule has the cluster looked at when a cycle is due, or a command waits for that.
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

// cycleDue says whether it is time for the next cycle. While moves are queued, that is an interim one. Otherwise it
// waits for one interval at most until the moves have ended: what is under way then is taken for done.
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

// elected goes on with what the leader before left. Of what it had begun it is looked what comes of it.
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
		if latest := e.now.Add(e.o.Interval); e.due.After(latest) { // its clock was ahead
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

// stopping begins nothing further. What a plan had let through is answered for, unless that is the next leader's.
func (e *Engine) stopping(x Stopping) {
	e.stopped = true
	for _, t := range e.state.Queue {
		if !x.Deposed {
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

// NotBegun is why a decision was skipped that was still to be begun when the process was told to stop.
const NotBegun = "not started: the process is stopping"
