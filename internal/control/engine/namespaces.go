package engine

import (
	"maps"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// Unloadable says why automatic moves and drains leave a namespace in place.
var Unloadable = plan.Code{ID: "NAMESPACE_CANNOT_LOAD",
	Template: "the topics of {namespace} cannot be loaded after a move, so its bundles stay in place until at least " +
		"{until}; {bundle} failed last: fix the error in the broker's log, then run ballast resume"}

// Namespace is what moves have shown about a namespace. Times are Unix ms.
type Namespace struct {
	// Unloadable counts the times that its topics could not be loaded, whatever the broker.
	Unloadable Fault `json:"unloadable,omitzero"`
	// FailedOn is the broker that failed to load it last, unless a move has succeeded since.
	FailedOn  string `json:"failedOn,omitempty"`
	FailedFor int64  `json:"failedFor,omitempty"` // ms that this left a bundle unserved
	// Stranded counts the moves after which its clients did not reconnect. Its At is when they count as overdue, which
	// can be in the future.
	Stranded Fault `json:"stranded,omitzero"`
	Left     int64 `json:"left,omitempty"` // when the move that stranded them began
	// Reconnect is how long its clients were seen to need after an unload, in ms; 0 = they are prompt.
	Reconnect int64 `json:"reconnect,omitempty"`
	At        int64 `json:"at"` // of the last change
}

const (
	firstAvoidance = 15 * time.Minute // it doubles with each further fault
	// Clients that need between promptReconnect and longestReconnect are slow, which is not a fault.
	promptReconnect  = 5 * time.Second
	longestReconnect = 3 * time.Minute
	reconnectMargin  = 10 * time.Second
	// writeOffAfter is when the traffic of stranded clients is no longer expected back on their broker.
	writeOffAfter = time.Minute
)

func (n Namespace) reconnectTime() time.Duration {
	if n.Reconnect == 0 {
		return 0
	}
	return time.Duration(n.Reconnect)*time.Millisecond + reconnectMargin
}

// avoids reports whether moves avoid a namespace because of a fault, at a time in Unix ms. Beyond the backoff, that
// lasts while a subscription that the last attempt left without consumers still has none.
func (s *State) avoids(f Fault, now int64) bool {
	if f.Times == 0 || now < f.At {
		return false
	}
	return now < f.backoff(firstAvoidance) || slices.ContainsFunc(s.Absent, func(a Absence) bool {
		return a.Bundle == f.Bundle && a.Subscription != "" && a.Now == 0
	})
}

// strands reports whether moves avoid a namespace because its clients did not reconnect.
func (s *State) strands(namespace string, now int64) bool {
	return s.avoids(s.Namespaces[namespace].Stranded, now)
}

// cannotLoad returns Unloadable if that applies to a namespace at a time in Unix ms, or the zero reason.
func (s *State) cannotLoad(namespace string, now int64) plan.Reason {
	f := s.Namespaces[namespace].Unloadable
	if !s.avoids(f, now) {
		return plan.Reason{}
	}
	return Unloadable.Because(plan.S("namespace", namespace), plan.S("bundle", f.Bundle),
		plan.S("until", clockTime(f.backoff(firstAvoidance))))
}

func (s *State) strandedCost(namespace string) balance.MoveCost {
	f := s.Namespaces[namespace].Stranded
	cost := balance.MoveCost{Kind: balance.CostAbsentClients, Scope: namespace, At: f.At}
	if i := slices.IndexFunc(s.Absent, func(a Absence) bool { return a.Missing && a.Bundle == f.Bundle }); i >= 0 {
		cost.Topic = s.Absent[i].Topic
	}
	return cost
}

// avoided lists the namespaces that moves avoid at a time in Unix ms, each with the bundle that showed its fault.
func (s *State) avoided(now int64) (out []plan.LeftOut) {
	for _, name := range slices.Sorted(maps.Keys(s.Namespaces)) {
		n := s.Namespaces[name]
		if why := s.cannotLoad(name, now); !why.IsZero() {
			out = append(out, plan.LeftOut{Bundle: n.Unloadable.Bundle, Why: why})
		} else if s.strands(name, now) {
			out = append(out, plan.LeftOut{Bundle: n.Stranded.Bundle, Why: s.strandedCost(name).Reason()})
		}
	}
	return out
}

// WithAvoided returns the snapshot with the namespaces that moves avoid. One that cannot load is pinned. One whose
// clients do not reconnect has a severe cost, so that it moves only if nothing else ends an overload.
func (s *State) WithAvoided(snap *balance.Snapshot) *balance.Snapshot {
	for id, f := range s.Faults {
		// Only another namespace can show whether a broker that keeps failing to load one is at fault.
		name := event.NamespaceOf(f.Bundle)
		if f.Times > 1 && s.Namespaces[name].FailedOn == id && snap.Now < f.until()+firstAvoidance.Milliseconds() {
			snap = snap.WithCosts(balance.MoveCost{Kind: balance.CostSlowLoad, Scope: name, Broker: id, At: f.At,
				Millis: s.Namespaces[name].FailedFor})
		}
	}
	for _, l := range s.avoided(snap.Now) {
		namespace := event.NamespaceOf(l.Bundle)
		if l.Why.Code != Unloadable.ID {
			snap = snap.WithCosts(s.strandedCost(namespace))
			continue
		}
		out := *snap
		out.Pinned = map[string]plan.Reason{}
		maps.Copy(out.Pinned, snap.Pinned)
		out.Pinned[namespace], snap = l.Why, &out
	}
	return snap
}

func (e *Engine) withAvoided(look *cluster.Look) *cluster.Look {
	if look == nil {
		return nil
	}
	out := *look
	out.Snapshot = e.state.WithAvoided(look.Snapshot)
	return &out
}

// avoidedTask returns why a queued task is skipped because of its namespace, or "".
func (e *Engine) avoidedTask(t Task) string {
	d, now := t.Decision, e.now.UnixMilli()
	namespace := event.NamespaceOf(d.Bundle)
	why := e.state.cannotLoad(namespace, now)
	switch {
	case d.Action == plan.Split && !d.UnloadAfter, d.Is(plan.Manual), e.state.hasDeadline(d):
		return ""
	case why.IsZero() && e.state.strands(namespace, now) && e.optional(t):
		why = e.state.strandedCost(namespace).Reason()
	case why.IsZero():
		return ""
	}
	return why.Code + ": " + why.Text
}

// keepUnloadable defers a drain's moves of bundles that no broker could load, because the draining broker still serves
// them. A drain with a deadline moves them anyway.
func (e *Engine) keepUnloadable(made *drain.Plan, now int64) {
	made.Decisions = slices.DeleteFunc(made.Decisions, func(d plan.Decision) bool {
		why := e.state.cannotLoad(event.NamespaceOf(d.Bundle), now)
		if why.IsZero() || e.state.hasDeadline(d) {
			return false
		}
		made.Waiting = append(made.Waiting, plan.LeftOut{Bundle: d.Bundle, Broker: d.Source, Why: why})
		return true
	})
}

// expectedBack returns the absences whose traffic is expected to return to their broker.
func (s *State) expectedBack() Absences {
	if len(s.Namespaces) == 0 {
		return s.Absent
	}
	return slices.DeleteFunc(slices.Clone(s.Absent), func(a Absence) bool {
		namespace := event.NamespaceOf(a.Bundle)
		return !s.cannotLoad(namespace, s.Planned).IsZero() ||
			s.strands(namespace, s.Planned) && s.Planned-a.Since >= writeOffAfter.Milliseconds()
	})
}

// blameNamespace updates what is known about a namespace from an outcome at a time in Unix ms. If its topics fail to
// load on a second broker, the fault is the namespace's and not theirs. It must run after noteFault, whose probation
// it then lifts.
func (s *State) blameNamespace(out *Outcome, at int64) {
	bundle := out.Decision.Bundle
	name := event.NamespaceOf(bundle)
	n := s.Namespaces[name]
	switch waited := out.Millis - out.UnservedMillis; {
	case !event.IsOrdinary(bundle), out.Unreachable:
	case out.Unloadable:
		n.Unloadable = n.Unloadable.again(bundle, at, firstAvoidance)
		s.acquit(name, n.FailedOn)
	case out.Faulty != "" && n.FailedOn != "" && n.FailedOn != out.Faulty:
		n.Unloadable = n.Unloadable.again(bundle, at, firstAvoidance)
		s.acquit(name, n.FailedOn, out.Faulty)
	case out.Faulty != "":
		n.FailedOn, n.FailedFor = out.Faulty, out.UnservedMillis
	case out.Unserved: // an outage, or a slow load
	case out.Unverified:
	case stoppedTraffic(out) && at >= n.Stranded.backoff(firstAvoidance):
		overdue := n.reconnectTime()
		if relieves(out.Decision) {
			overdue = max(overdue, reliefWait)
		}
		if out.Decision.Evacuates() { // the source can hold on to them until it is restarted
			overdue = max(overdue, refillTime)
		}
		n.Stranded, n.Left = n.Stranded.again(bundle, at+overdue.Milliseconds(), firstAvoidance), at-out.Millis
	case out.Moved() && len(out.Loads) > 0:
		n.FailedOn, n.FailedFor = "", 0
		if len(out.Absent) == 0 && waited > promptReconnect.Milliseconds() {
			n.Reconnect = min(max(n.Reconnect, waited), longestReconnect.Milliseconds())
		}
	}
	s.setNamespace(name, n, at)
}

// stoppedTraffic reports whether a move left a subscription without consumers, or left topics without producers that
// had at least a fifth of the bundle's clients. Fewer absent clients than that have probably left by themselves.
func stoppedTraffic(out *Outcome) bool {
	const goodPart = 0.2 // of the bundle's clients
	producers := 0
	for _, a := range out.Absent {
		if a.Now == 0 && a.Subscription != "" {
			return true
		}
		if a.Now == 0 && !a.Silent { // silent ones belong to other bundles
			producers += a.Before
		}
	}
	return producers > 0 && float64(producers) >= goodPart*float64(out.Arrived+CountAbsent(out.Absent))
}

// acquit lifts the probation of some brokers if a namespace's fault has caused it.
func (s *State) acquit(namespace string, brokers ...string) {
	s.Faults = maps.Clone(s.Faults)
	maps.DeleteFunc(s.Faults, func(id string, f Fault) bool {
		return slices.Contains(brokers, id) && !f.Unreachable && event.NamespaceOf(f.Bundle) == namespace
	})
}

// noteReconnects clears the fault of a namespace whose clients were only slow to reconnect, and remembers how long
// they took. changed and at (Unix ms) are from a record that State.Absent already includes.
func (s *State) noteReconnects(changed Absences, at int64) {
	for _, a := range changed {
		name := event.NamespaceOf(a.Bundle)
		n := s.Namespaces[name]
		same := func(o Absence) bool { return o.Bundle == a.Bundle }
		if n.Stranded.Bundle != a.Bundle || a.Dropped || slices.ContainsFunc(s.Absent, same) ||
			at-n.Left > longestReconnect.Milliseconds() {
			continue
		}
		n.Reconnect, n.Stranded, n.Left = max(n.Reconnect, at-n.Left), Fault{}, 0
		s.setNamespace(name, n, at)
	}
}

func (s *State) setNamespace(name string, n Namespace, at int64) {
	if n == s.Namespaces[name] {
		return
	}
	all := map[string]Namespace{}
	maps.Copy(all, s.Namespaces)
	maps.DeleteFunc(all, func(_ string, n Namespace) bool { return at-n.At > faultMemory.Milliseconds() })
	n.At = at
	all[name], s.Namespaces = n, all
}
