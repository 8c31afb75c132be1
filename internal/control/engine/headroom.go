package engine

import (
	"fmt"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/topics/event"
)

// The guard checks the loads at the end of a plan, but the order of its moves can overload a broker on the way. A
// queued move therefore waits until its destination has headroom: with the bundle, it must stay within the overload
// threshold, or within the utilization at which the plan leaves it, if that is higher.

// ceilingSlack is how far a broker may exceed its planned utilization, because measurements vary.
const ceilingSlack = 0.02

// Room tracks the load of the queue's destinations: the latest observation, adjusted for the moves since. A bundle in
// flight counts on both of its brokers, because it may not have left yet, and can be returned.
type Room struct {
	Limit   float64                     `json:"limit,omitempty"`   // the overload threshold, as a fraction
	Brokers map[string]Usage            `json:"brokers,omitempty"` // by id; a destination with unknown load is absent
	Bundles map[string]loadmodel.Vector `json:"bundles,omitempty"` // the resource cost of each moving bundle that is not idle
}

// Usage is the load of one broker, in fractions of its capacity.
type Usage struct {
	Used    loadmodel.Vector `json:"used"`
	PerUnit loadmodel.Vector `json:"perUnit"`           // what one unit of a bundle's cost adds to Used
	Planned float64          `json:"planned,omitempty"` // the utilization at the end of this leader's plan
}

func (u Usage) with(cost loadmodel.Vector, sign float64) Usage {
	for r := range cost {
		u.Used[r] += sign * cost[r] * u.PerUnit[r]
	}
	return u
}

func (u Usage) peak() float64 { return slices.Max(u.Used[:]) }

// book adds a bundle to a broker, or with sign -1 removes it.
func (r *Room) book(broker, bundle string, sign float64) {
	if u, tracked := r.Brokers[broker]; tracked {
		r.Brokers[broker] = u.with(r.Bundles[bundle], sign)
	}
}

// settle assigns the bundle of a move that has ended to its final owner alone.
func (r *Room) settle(out *Outcome) {
	d, owner := out.Decision, out.Owner
	if owner == "" && out.Moved() {
		owner = d.Destination
	} else if owner == "" {
		owner = d.Source
	}
	r.book(d.Source, d.Bundle, -1)
	r.book(d.Destination, d.Bundle, -1)
	r.book(owner, d.Bundle, 1)
}

// after returns the utilization of a move's destination with its bundle.
func (r *Room) after(d plan.Decision) float64 {
	return r.Brokers[d.Destination].with(r.Bundles[d.Bundle], 1).peak()
}

// trackRoom rebuilds Local.Room from an observation, after its cycle has been planned.
func (e *Engine) trackRoom(x Looked) {
	before, snap := e.local.Room, x.Look.Snapshot
	if len(x.Look.Frozen) > 0 && len(e.state.Queue) > 0 {
		return
	}
	e.local.Room = Room{}
	if !slices.ContainsFunc(e.state.Queue, func(t Task) bool { return t.Decision.Destination != "" }) {
		return
	}
	m := loadmodel.Of(snap).Apply(e.lateOutcomes(x.Began))
	if !m.Measured || math.IsInf(m.Threshold, 1) {
		return
	}
	r := Room{Limit: m.Threshold, Brokers: map[string]Usage{}, Bundles: map[string]loadmodel.Vector{}}
	for _, t := range slices.Concat(e.state.Queue, e.state.Begun) {
		d, i := t.Decision, snap.BundleIndex(t.Decision.Bundle)
		if i < 0 || d.Action == plan.Split {
			continue
		}
		traffic := m.Bundle(i)
		if t.Key != "" {
			m.Move(i, -1)
			if traffic.Bytes() < d.Throughput { // its clients have not arrived
				traffic.BytesIn, traffic.BytesOut, traffic.Messages = d.Throughput/2, d.Throughput/2, d.MsgRate
			}
		}
		if !traffic.Idle() {
			r.Bundles[d.Bundle] = m.Cost(traffic)
		}
	}
	for _, t := range e.state.Queue {
		if to := snap.BrokerIndex(t.Decision.Destination); to >= 0 && m.Known(to) {
			u := Usage{Planned: before.Brokers[t.Decision.Destination].Planned}
			for resource, capacity := range m.Capacity[to] {
				u.PerUnit[resource] = m.Weight[resource] / capacity
			}
			r.Brokers[t.Decision.Destination] = u.with(m.Fixed[to], 1).with(m.Cost(m.AllTraffic(to)), 1)
		}
	}
	for _, t := range e.state.Begun {
		r.book(t.Decision.Source, t.Decision.Bundle, 1)
		r.book(t.Decision.Destination, t.Decision.Bundle, 1)
	}
	e.local.Room = r
	e.notePlanned()
}

// notePlanned sets Usage.Planned for the destinations of the moves that were queued in this step.
func (e *Engine) notePlanned() {
	r := &e.local.Room
	end := Room{Brokers: map[string]Usage{}, Bundles: r.Bundles}
	for _, t := range e.state.Queue {
		if u, tracked := r.Brokers[t.Decision.Destination]; tracked && t.Made == e.now.UnixMilli() {
			end.Brokers[t.Decision.Destination] = u
		}
	}
	for _, t := range slices.Concat(e.state.Queue, e.state.Begun) {
		if end.book(t.Decision.Source, t.Decision.Bundle, -1); t.Key == "" {
			end.book(t.Decision.Destination, t.Decision.Bundle, 1)
		}
	}
	for id, planned := range end.Brokers {
		u := r.Brokers[id]
		u.Planned = planned.peak()
		r.Brokers[id] = u
	}
}

// lacksRoom reports whether a task would overload its destination now. An operator's move does not wait, and neither
// does a bundle whose broker is dead, stops soon, or cannot be reached by its clients.
func (e *Engine) lacksRoom(t Task) bool {
	d, r := t.Decision, &e.local.Room
	u, tracked := r.Brokers[d.Destination]
	if _, moves := r.Bundles[d.Bundle]; !tracked || !moves || r.after(d) <= max(r.Limit, u.Planned+ceilingSlack) {
		return false
	}
	return !d.Is(plan.Manual) && !reassigns(t) && !e.state.hasDeadline(d) && !d.Is(plan.Rescue)
}

// awaitsRoom reports whether a task depends on other moves: for headroom, in its group, or for anti-affinity.
func (e *Engine) awaitsRoom(t Task) bool {
	return e.lacksRoom(t) || e.awaitsGroup(t) || e.awaitsRival(t)
}

// dropRoomless skips the queued moves whose destination lacks headroom and has no move leaving it. Skipping one can
// leave another in that position, so it repeats until the queue is stable.
func (e *Engine) dropRoomless() {
	for queued := 0; queued != len(e.state.Queue); {
		queued = len(e.state.Queue)
		sheds := map[string]bool{}
		for _, t := range slices.Concat(e.state.Queue, e.state.Begun) {
			sheds[t.Decision.Source] = true
		}
		for _, t := range slices.Clone(e.state.Queue) {
			if d := t.Decision; !sheds[d.Destination] && e.lacksRoom(t) && e.queued(t) {
				e.conclude(t, Outcome{Decision: d, Result: Skipped, Why: fmt.Sprintf(
					"not started: it would bring %s to %.0f%% utilization", d.Destination, 100*e.local.Room.after(d))})
			}
		}
	}
}

// deadlocked returns the index of a queued task that must start without headroom, or -1. Moves can wait for each
// other's headroom, as in a swap between two fully loaded brokers. The one that overloads its destination least then
// starts first.
func (e *Engine) deadlocked(allowed func(Task) bool) int {
	if !slices.ContainsFunc(e.state.Queue, e.lacksRoom) {
		return -1
	}
	sheds, expects := map[string]bool{}, map[string]bool{} // by broker: a move off it is queued; one can complete
	for _, t := range e.state.Begun {
		expects[t.Decision.Source] = true
	}
	for _, t := range e.state.Queue {
		sheds[t.Decision.Source] = true
		if !e.awaitsRoom(t) {
			expects[t.Decision.Source] = true
		}
	}
	for known := 0; known != len(expects); {
		known = len(expects)
		for _, t := range e.state.Queue {
			if expects[t.Decision.Destination] {
				expects[t.Decision.Source] = true
			}
		}
	}
	best, room := -1, &e.local.Room
	for i, t := range e.state.Queue {
		d := t.Decision
		if sheds[d.Destination] && !expects[d.Destination] && e.lacksRoom(t) && !e.awaitsGroup(t) && allowed(t) &&
			!e.awaitsRival(t) && (best < 0 || room.after(d) < room.after(e.state.Queue[best].Decision)) {
			best = i
		}
	}
	return best
}

// grouped reports whether another task is of the same group.
func (t Task) grouped(o Task) bool {
	return t.Decision.Group != "" && o.Decision.Group == t.Decision.Group && o.Cycle == t.Cycle &&
		o.Decision.Bundle != t.Decision.Bundle
}

// awaitsGroup reports whether a task is the last of a group whose other moves have yet to end.
func (e *Engine) awaitsGroup(t Task) bool {
	return t.Decision.Group == t.Decision.Bundle &&
		(slices.ContainsFunc(e.state.Queue, t.grouped) || slices.ContainsFunc(e.state.Begun, t.grouped))
}

// A plan can send a bundle to a broker from which an earlier move removes another namespace of the same anti-affinity
// group. That earlier bundle is its rival. The queue can reorder moves, so the bundle waits for its rivals to leave,
// and its move is skipped if one of them stays.

// trackRivals notes the rivals of the queued moves. A bundle that must leave its broker has none.
func (e *Engine) trackRivals(snap *balance.Snapshot) {
	e.local.Rivals = nil
	earlier := slices.Clone(e.state.Begun)
	for _, t := range e.state.Queue {
		d, namespace := t.Decision, event.NamespaceOf(t.Decision.Bundle)
		group := snap.Policies.Group(namespace)
		if group == "" {
			continue
		}
		optional := !d.Ordered() && !d.Evacuates() && !reassigns(t)
		for i := 0; optional && i < len(earlier); i++ {
			o := earlier[i].Decision
			other := event.NamespaceOf(o.Bundle)
			if o.Source == d.Destination && other != namespace && snap.Policies.Group(other) == group {
				if e.local.Rivals == nil {
					e.local.Rivals = map[string][]string{}
				}
				e.local.Rivals[d.Bundle] = append(e.local.Rivals[d.Bundle], o.Bundle)
			}
		}
		earlier = append(earlier, t)
	}
}

// yieldsTo reports whether another task moves a rival of a task's bundle.
func (e *Engine) yieldsTo(t, other Task) bool {
	return slices.Contains(e.local.Rivals[t.Decision.Bundle], other.Decision.Bundle)
}

// awaitsRival reports whether a rival of a task's bundle has yet to leave its destination.
func (e *Engine) awaitsRival(t Task) bool {
	rival := func(o Task) bool { return e.yieldsTo(t, o) }
	return len(e.local.Rivals[t.Decision.Bundle]) > 0 &&
		(slices.ContainsFunc(e.state.Queue, rival) || slices.ContainsFunc(e.state.Begun, rival))
}

// dropYielding skips the queued tasks whose rival has not moved.
func (e *Engine) dropYielding(stays Task) {
	for {
		i := slices.IndexFunc(e.state.Queue, func(t Task) bool { return e.yieldsTo(t, stays) })
		if i < 0 {
			return
		}
		t := e.state.Queue[i]
		delete(e.local.Rivals, t.Decision.Bundle)
		e.conclude(t, Outcome{Decision: t.Decision, Result: Skipped,
			Why: "not started: " + stays.Decision.Bundle + " of its anti-affinity group has not left the destination"})
	}
}
