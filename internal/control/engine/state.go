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
// records applied. Its maps and slices are never changed in place.
type State struct {
	Cycle   int64 `json:"cycle"`             // the newest one
	Planned int64 `json:"planned,omitempty"` // Unix ms: when that began

	Strategy string          `json:"strategy,omitempty"` // whose Memory it is; another strategy begins without
	Memory   json.RawMessage `json:"memory,omitempty"`   // what the strategy remembered when it planned last
	TooLarge int             `json:"tooLarge,omitempty"` // bytes of a memory that was left out
	// what was done since, which the strategy is told before it plans again
	Moved []Moved `json:"moved,omitempty"`

	// Model is what the load model had learned at the newest checkpoint. One-shot commands and the next leader adopt it.
	Model *loadstate.History `json:"model,omitempty"`
	// Reports are the brokers' load at the newest cycle record, for one-shot commands.
	Reports []Report   `json:"reports,omitempty"`
	resting *plan.Plan // see Resting

	leadersVainMoves map[string]int64 // in Orders, which has neither the failures nor the moves; see vainMoves

	Guard guard.State `json:"guard"`
	Seed  uint64      `json:"seed,string"`     // of the randomness of every plan, together with Draws
	Draws int64       `json:"draws,omitempty"` // plans that were made with it so far

	Pause  *Pause                `json:"pause,omitempty"`  // in force
	Review *Review               `json:"review,omitempty"` // the plan that waits for an operator
	Drains map[string]DrainOrder `json:"drains,omitempty"` // by broker id
	Queue  []Task                `json:"queue,omitempty"`  // let through, and not begun
	Begun  []Task                `json:"begun,omitempty"`  // begun, and not known to have ended

	Expected   *Expected `json:"expected,omitempty"`   // read it with ExpectedBrokers
	BlindSince int64     `json:"blindSince,omitempty"` // Unix ms since when load data has been unusable
	Fallback   bool      `json:"fallback,omitempty"`   // the cluster's own shedding setting is to apply

	Absent Absences         `json:"absent,omitempty"`
	Faults map[string]Fault `json:"faults,omitempty"` // by broker id
	Outage Outage           `json:"outage,omitzero"`

	// Sweeps are those with stuck topics or a lasting gap, by broker id, for one-shot commands. They have no evidence.
	Sweeps map[string]loadstate.Sweep `json:"sweeps,omitempty"`
	// Treatments are the recent remedies, by topic.
	Treatments map[string]Treatment `json:"treatments,omitempty"`

	Arrivals   map[string]Arrival   `json:"arrivals,omitempty"`   // by broker id
	Namespaces map[string]Namespace `json:"namespaces,omitempty"` // by name

	// Costs is the account of what moves cost clients: the findings of observations, and the load times of outcomes.
	Costs balance.MoveCosts `json:"costs,omitempty"`
}

// guard returns the guard's memory together with the pause, the drains and the absent clients, which it does not hold.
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

// Task is a decision on its way from the plan to its outcome.
type Task struct {
	Decision plan.Decision `json:"decision"`
	Cycle    int64         `json:"cycle"`           // that planned it
	Made     int64         `json:"made"`            // Unix ms when it was planned, or approved
	Key      string        `json:"key,omitempty"`   // of its intent; "" = not begun
	At       int64         `json:"at,omitempty"`    // Unix ms when it was begun
	Limit    int64         `json:"limit,omitempty"` // ms from then after which its request is not sent any more
}

// Moved is a decision that was carried out.
type Moved struct {
	Decision plan.Decision `json:"decision"`
	At       int64         `json:"at"` // Unix ms
}

// apply takes a record in.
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

// enqueue lines decisions up. While a plan waits for review only what operators ordered is carried out.
func (s *State) enqueue(ds []plan.Decision, reviewed bool, cycle, at int64) {
	s.Queue = slices.Clip(s.Queue)
	for _, d := range ds {
		if !reviewed || d.Ordered() {
			s.Queue = append(s.Queue, Task{Decision: d, Cycle: cycle, Made: at})
		}
	}
}

// take takes the decision of a cycle out of the queue.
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

// settle takes in what came of a decision. One whose request had no effect, and cannot have one any more, is lined up
// again.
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
		s.Moved = s.Moved[max(0, len(s.Moved)-maxDecisions):] // where no strategy plans nobody ever asks for them
	}
	unserved := r.Outcome.UnservedMillis
	if s.hasDeadline(d) {
		unserved = 0 // its broker stops before a long cooldown ends
	}
	s.setGuard(guard.Learn(s.guard(), guard.Outcome{Decision: d, Moved: moved, Owner: r.Outcome.Owner,
		Millis: r.Outcome.brokerMillis(), At: r.At, Unserved: unserved, Absent: len(r.Outcome.Absent) > 0}, lim))
}

// obey takes in what an operator ordered, where that is no record of its own.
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

// underWay says whether a decision about a bundle was begun and is not known to have ended.
func (s *State) underWay(bundle string) bool {
	return slices.ContainsFunc(s.Begun, func(t Task) bool { return t.Decision.Bundle == bundle })
}
