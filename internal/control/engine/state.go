package engine

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// State is what a leader knows and the next one continues with: the newest checkpoint in the log, with the later
// records applied. Its maps and slices are never changed in place, so a copy is a consistent snapshot.
//
// Pause, Review, Drains, Queue and Begun change only through records (see apply), so the next leader has them exactly.
// What cycles learn from observations, such as Memory and Outage, reaches the log with the next checkpoint.
type State struct {
	Cycle   int64 `json:"cycle"`             // number of the newest cycle; never decreases
	Planned int64 `json:"planned,omitempty"` // Unix ms when it was planned

	Strategy string          `json:"strategy,omitempty"` // the strategy that Memory belongs to; any other starts empty
	Memory   json.RawMessage `json:"memory,omitempty"`   // the strategy's state at the newest checkpoint
	TooLarge int             `json:"tooLarge,omitempty"` // its size if it could not be stored; Memory is then nil
	// Moved has the completed moves that the strategy has not been told of. It is told before it plans again.
	Moved []Moved `json:"moved,omitempty"`

	// Model is what the load model had learned at the newest checkpoint. One-shot commands and the next leader adopt it.
	Model *loadstate.History `json:"model,omitempty"`
	// Reports are the brokers' load at the newest cycle record, for one-shot commands.
	Reports []Report   `json:"reports,omitempty"`
	resting *plan.Plan // see Resting

	leadersVainMoves map[string]int64 // vainMoves, set by Orders because it omits the fields that those come from

	// Guard is the guard's state. Outside a checkpoint it lacks the fields that are derived from the rest of State, so
	// pass the result of guard to guard.Check, and store a new state with setGuard.
	Guard guard.State `json:"guard"`
	Seed  uint64      `json:"seed,string"`     // seeds every plan's random source, together with Draws
	Draws int64       `json:"draws,omitempty"` // how often the strategy has been asked to plan, replans aside

	Pause  *Pause                `json:"pause,omitempty"`  // the active pause, with On set; nil = none
	Review *Review               `json:"review,omitempty"` // the plan awaiting approval; nil = none
	Drains map[string]DrainOrder `json:"drains,omitempty"` // the active drains, by broker id
	// Queue has the allowed decisions that have not started, in the order of their plans. An intent record moves a task
	// from Queue to Begun, and an outcome record removes it from either. After an Unknown result it is queued again, at
	// the front.
	Queue []Task `json:"queue,omitempty"`
	// Begun has the tasks in flight: those with an intent record and no outcome. It has at most one per bundle.
	Begun []Task `json:"begun,omitempty"`

	Expected   *Expected `json:"expected,omitempty"`   // read it with ExpectedBrokers
	BlindSince int64     `json:"blindSince,omitempty"` // Unix ms since when load data has been unusable
	Fallback   bool      `json:"fallback,omitempty"`   // built-in shedding is to be restored; never set in a pause

	Absent Absences         `json:"absent,omitempty"` // at most maxAbsences
	Faults map[string]Fault `json:"faults,omitempty"` // by broker id
	Outage Outage           `json:"outage,omitzero"`

	// Sweeps has, by broker id, the sweeps with stuck topics or a lasting gap, for one-shot commands. The topics'
	// statistics are omitted.
	Sweeps map[string]loadstate.Sweep `json:"sweeps,omitempty"`
	// Treatments are the recent remedies, by topic.
	Treatments map[string]Treatment `json:"treatments,omitempty"`

	Arrivals   map[string]Arrival   `json:"arrivals,omitempty"`   // by broker id
	Namespaces map[string]Namespace `json:"namespaces,omitempty"` // by name

	// Costs is what moving each bundle is known to cost its clients: the findings of observations and of the checks
	// before moves, and the load times of outcomes.
	Costs balance.MoveCosts `json:"costs,omitempty"`
}

// guard returns the guard's state together with the fields derived from s: the pause, the drains, the absent clients
// and the refills.
func (s *State) guard() guard.State {
	st := s.Guard
	st.Paused, st.Draining, st.Absent, st.Refills = nil, nil, s.expectedBack().byBroker(), s.refills()
	if p := s.Pause; p != nil {
		st = guard.Stop(st, guard.Pause{Reason: p.Reason, By: p.By, Since: p.At, Until: p.Until})
	}
	if len(s.Drains) > 0 {
		st.Draining = map[string]int64{}
	}
	for id, order := range s.Drains {
		st.Draining[id] = order.Since
	}
	return st
}

// setGuard stores the guard's state without the fields that guard derives.
func (s *State) setGuard(st guard.State) {
	st.Paused, st.Draining, st.Absent, st.Refills = nil, nil, nil, nil
	s.Guard = st
}

// checkpoint returns the state as it is stored, within the size limit. It repeats the pause and the drains in the
// guard's memory, where earlier releases read them.
func (s State) checkpoint() *State {
	if sized(s.Guard) > maxGuard {
		s.Guard = guard.State{Pace: s.Guard.Pace, Back: s.Guard.Back, More: s.Guard.More}
	}
	s.Guard, s.Costs = s.guard(), boundedCosts(s.Costs)
	return &s
}

// CheckManual checks an operator's decisions against the policies, the registry, ownership and the drains. Cooldowns
// and budgets do not apply to them.
func (s *State) CheckManual(snap *balance.Snapshot, ds []plan.Decision) guard.Verdict {
	return guard.Check(snap, ds, PolicyView(snap), guard.State{Draining: s.guard().Draining}, guard.Limits{})
}

// Task is a decision that is queued or in flight.
type Task struct {
	Decision plan.Decision `json:"decision"`
	Cycle    int64         `json:"cycle"`           // that planned it
	Made     int64         `json:"made"`            // Unix ms when it was planned, or approved
	Key      string        `json:"key,omitempty"`   // of its intent; set exactly if it is in flight
	At       int64         `json:"at,omitempty"`    // Unix ms when it started
	Limit    int64         `json:"limit,omitempty"` // ms after At in which its request can still be sent
}

// Moved is a decision that was executed.
type Moved struct {
	Decision plan.Decision `json:"decision"`
	At       int64         `json:"at"` // Unix ms
}

// apply updates the state with a record. A leader calls it for each record that it emits, and Replay for those that it
// reads, so it must depend only on its arguments and the state.
func (s *State) apply(key string, r *Record, lim guard.Limits) {
	s.Cycle, s.Absent = max(s.Cycle, r.Cycle), s.Absent.After(r)
	switch r.Kind {
	case KindPlan:
		s.Planned, s.Reports = r.At, r.Reports // together: Planned says how long the reports are used
		if r.Review != nil {
			s.Review = r.Review
		}
		if r.Verdict != nil && r.Mode == Govern {
			s.enqueue(r.Verdict.Run, r.Review != nil, r.Cycle, r.At)
		}
	case KindIntent:
		t, _ := s.take(r.Decision, r.Cycle)
		t.Decision, t.Cycle = *r.Decision, r.Cycle
		t.Key, t.At, t.Limit = key, r.At, r.Limit
		s.Begun = append(slices.Clip(s.Begun), t)
		if t.Decision.Evacuates() && !reassigns(t) {
			s.blame(t.Decision.Source, Fault{Failing: true}, t.Decision.Bundle, r.At)
		}
	case KindOutcome:
		s.settle(r, lim)
	case KindPause:
		if s.Pause = nil; r.Pause.On {
			s.Pause, s.Fallback = r.Pause, false
		}
	case KindReview:
		s.Review = nil
		if r.Review.State == Approved {
			s.enqueue(r.Review.Decisions, false, r.Review.Cycle, r.At)
		}
	case KindCommand:
		if r.Answer.Done {
			s.obey(r.Command, r.At)
			s.applyForgotten(r)
		}
		if r.Answer.Expected > 0 {
			s.Expected = &Expected{Brokers: r.Answer.Expected, At: r.At}
		}
	case KindClients:
		s.noteReconnects(r.Clients, r.At)
	case KindLeader:
	}
}

// enqueue appends decisions to the queue. If their plan is awaiting approval, it queues only drains and manual
// operations.
func (s *State) enqueue(ds []plan.Decision, reviewed bool, cycle, at int64) {
	s.Queue = slices.Clip(s.Queue)
	for _, d := range ds {
		if !reviewed || d.Ordered() {
			s.Queue = append(s.Queue, Task{Decision: d, Cycle: cycle, Made: at})
		}
	}
}

// take removes a cycle's decision from the queue, and reports whether it was there.
func (s *State) take(d *plan.Decision, cycle int64) (Task, bool) {
	i := slices.IndexFunc(s.Queue, func(t Task) bool {
		return t.Cycle == cycle && t.Decision.Bundle == d.Bundle && t.Decision.Action == d.Action
	})
	if i < 0 {
		return Task{}, false
	}
	t := s.Queue[i]
	s.Queue = slices.Delete(slices.Clone(s.Queue), i, i+1)
	return t, true
}

// settle applies an outcome record: it ends the task, and updates what is known about its brokers, its namespace and
// the guard. A task whose request had no effect, and can no longer have one, is queued again.
func (s *State) settle(r *Record, lim guard.Limits) {
	d := r.Outcome.Decision
	s.Costs = CostsAfter(s.Costs, r)
	s.noteRemedy(r.Outcome, r.At)
	if r.Of == "" {
		s.take(&d, r.Cycle)
		return
	}
	i := slices.IndexFunc(s.Begun, func(t Task) bool { return t.Key == r.Of })
	if i < 0 {
		return
	}
	t := s.Begun[i]
	s.Begun = slices.Delete(slices.Clone(s.Begun), i, i+1)
	switch r.Outcome.Result {
	case Skipped:
		return
	case Unknown:
		s.Queue = slices.Insert(slices.Clone(s.Queue), 0, Task{Decision: d, Cycle: t.Cycle, Made: t.Made})
		return
	default:
	}
	s.restHalves(r.Outcome, r.At)
	if d.Topic != "" { // nothing has moved, and a stuck topic's failure is not its broker's
		return
	}
	s.noteFault(r.Outcome, r.At)
	s.blameNamespace(r.Outcome, r.At)
	s.noteArrival(r.Outcome, r.At)
	s.Outage.noteTrial(r.Outcome)
	moved := r.Outcome.Moved()
	if moved {
		s.Moved = append(slices.Clip(s.Moved), Moved{Decision: d, At: r.At})
		s.Moved = s.Moved[max(0, len(s.Moved)-maxDecisions):] // without a strategy, nothing clears the list
	}
	unserved := r.Outcome.UnservedMillis
	if s.hasDeadline(d) {
		unserved = 0 // its broker stops before a long cooldown ends
	}
	s.setGuard(guard.Learn(s.guard(), guard.Outcome{Decision: d, Moved: moved, Owner: r.Outcome.Owner,
		Millis: r.Outcome.brokerMillis(), At: r.At, Unserved: unserved, Absent: len(r.Outcome.Absent) > 0}, lim))
}

// obey applies an accepted command whose effect has no record of its own.
func (s *State) obey(k *Command, at int64) {
	switch k.What {
	case CommandResume:
		s.Guard, s.Faults, s.Namespaces = guard.EndBackOff(s.Guard), nil, nil
	case CommandDrain:
		if args, err := k.drain(); err == nil {
			s.applyDrain(k, args, at)
			s.Arrivals = maps.Clone(s.Arrivals)
			delete(s.Arrivals, args.Broker) // it needs a canary afterwards
		}
	case CommandUndrain:
		if args, err := k.drain(); err == nil {
			s.applyUndrain(args, at)
		}
	}
}

// underWay reports whether a bundle has a task in flight.
func (s *State) underWay(bundle string) bool {
	return slices.ContainsFunc(s.Begun, func(t Task) bool { return t.Decision.Bundle == bundle })
}
