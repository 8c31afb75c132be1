package guard

import (
	"cmp"
	"maps"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
)

// State is the guard's memory between cycles. It is plain data, stored in the engine's checkpoints, and its zero value
// is valid. Its maps and slices are copied on write, so a State that a caller holds never changes.
type State struct {
	// Moved is when each bundle's cooldown began, in Unix ms. A drain, an evacuation or a move that misses its
	// destination starts none, and removes the entry.
	Moved map[string]int64 `json:"moved,omitempty"`
	// Failed is when each bundle's last move failed or ended on another broker than its destination, in Unix ms. A
	// successful move removes the bundle from Failed, Failures and Unserved.
	Failed  map[string]int64 `json:"failed,omitempty"`
	Brokers map[string]int64 `json:"brokers,omitempty"` // broker id -> Unix ms when it last shed or received a bundle

	Failures map[string]int      `json:"failures,omitempty"` // bundle -> consecutive failed moves; keys as in Failed
	Unserved map[string]int64    `json:"unserved,omitempty"` // bundle -> ms unserved after its last failed move
	Round    int64               `json:"round,omitempty"`    // Unix ms of the last Observe; 0 = none yet
	Seen     map[string]Sighting `json:"seen,omitempty"`     // the brokers registered at Round, by id
	Lost     map[string]Loss     `json:"lost,omitempty"`     // broker id -> its recent unplanned departures
	// Trails (by bundle) and Swings (by broker id) are the move histories that reveal flapping. Each is ordered oldest
	// first, has at most maxHistory entries, and omits drains, evacuations and splits.
	Trails   map[string][]Hop   `json:"trails,omitempty"`
	Swings   map[string][]Swing `json:"swings,omitempty"`
	Rests    map[string]Rest    `json:"holds,omitempty"`    // bundle or broker id -> its latest flapping hold
	Draining map[string]int64   `json:"draining,omitempty"` // broker id -> Unix ms when its drain began
	Back     map[string]int64   `json:"back,omitempty"`     // broker id -> Unix ms when its drain was ended
	More     int                `json:"more,omitempty"`     // drains announced but not begun; never negative
	Paused   *Pause             `json:"paused,omitempty"`   // can have expired, so read it with paused
	Pace     Pace               `json:"pace"`               // adaptive concurrency
	Clients  map[string]Clients `json:"clients,omitempty"`  // broker id -> baseline of its client impact

	// Reassigned is when a bundle was taken from a dead broker, in Unix ms.
	Reassigned map[string]int64 `json:"reassigned,omitempty"`

	// Absent is when clients last failed to reconnect to a broker, in Unix ms by broker id. The caller supplies it.
	Absent map[string]int64 `json:"-"`
	// Refills is until when an evacuated broker is refilled in steps, in Unix ms by broker id. The caller supplies it.
	Refills map[string]int64 `json:"-"`

	// Recent is read from the records of earlier releases and dropped in the next cycle.
	Recent []Move `json:"recent,omitempty"`
}

// Move is an entry of State.Recent.
type Move struct {
	At          int64   `json:"at"` // Unix ms
	Source      string  `json:"source"`
	Destination string  `json:"destination,omitempty"`
	Throughput  float64 `json:"throughput,omitempty"` // bytes/s
	MsgRate     float64 `json:"msgRate,omitempty"`
}

// Sighting is when the guard saw a broker join or restart, and the broker's own start time.
type Sighting struct {
	Since   int64 `json:"since,omitempty"`   // Unix ms; 0 = it has been running since the first Observe
	Started int64 `json:"started,omitempty"` // Unix ms, as in the snapshot
}

// Observe returns the state at the start of a cycle. It records the brokers that have joined, left or restarted,
// reduces concurrency if moves have had a client impact, and drops expired entries. harm is nil if there are no client
// metrics.
func Observe(st State, snap *balance.Snapshot, harm *Harm, lim Limits) State {
	first := st.Round == 0
	st.noteLosses(snap)
	st.Round, st.Recent = snap.Now, nil
	seen := make(map[string]Sighting, len(snap.Brokers))
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		s, ok := st.Seen[b.ID]
		switch {
		case !ok && !first, ok && s.Started != b.StartedAt:
			s.Since = snap.Now
		}
		s.Started = b.StartedAt
		seen[b.ID] = s
	}
	st.Seen = seen
	st.Back = maps.Clone(st.Back)
	maps.DeleteFunc(st.Back, func(_ string, at int64) bool { return snap.Now-at >= backFor })
	if p := st.Paused; p != nil && p.Until > 0 && snap.Now >= p.Until {
		st.Paused = nil
	}
	st.suffer(withoutDelayed(harm, snap), lim) // reads Swings, so it precedes forgetTurns
	st.Clients = maps.Clone(st.Clients)
	maps.DeleteFunc(st.Clients, func(id string, _ Clients) bool { return snap.BrokerIndex(id) < 0 })
	st.forgetTurns(snap.Now, lim)
	st.forgetVanished(snap, lim)
	return st
}

// Outcome is the result of a decision that was attempted.
type Outcome struct {
	Decision plan.Decision
	Moved    bool   // the bundle has left its source, or was split
	Owner    string // its owner now; "" = the decision's destination
	Millis   int64  // from the request to the end; 0 = not known
	At       int64  // Unix ms of the end
	Unserved int64  // ms for which the bundle was not served
	Absent   bool   // some clients did not reconnect
}

// Learn returns the state after a decision was attempted: it updates the cooldowns, the concurrency and the flapping
// history, and drops expired entries. st is not modified.
func Learn(st State, o Outcome, lim Limits) State {
	d, now := o.Decision, o.At
	st.Moved, st.Brokers = fresh(st.Moved, now-lim.BundleCoolDown), fresh(st.Brokers, now-lim.BrokerCoolDown)
	st.forgetFailures(now, lim)
	st.noteReassigned(o)
	// A repeated failure of one bundle says nothing new about the cluster, nor does a move off a failing or dead broker.
	if lim.MovesAtOnce > 0 && !d.Evacuates() && (o.Moved || st.Failures[d.Bundle] == 0) {
		st.Pace = o.pace(st.Pace, lim)
	}
	to := cmp.Or(o.Owner, d.Destination)
	missed := !o.Moved || d.Destination != "" && to != d.Destination
	if missed {
		st.Failed[d.Bundle] = now
		st.Failures[d.Bundle]++
	} else {
		delete(st.Failed, d.Bundle)
		delete(st.Failures, d.Bundle)
	}
	if delete(st.Unserved, d.Bundle); missed && o.Unserved > 0 {
		st.Unserved = with(st.Unserved, d.Bundle, o.Unserved)
	}
	if !o.Moved {
		return st
	}
	if missed || d.Is(plan.Drain) || d.Evacuates() {
		delete(st.Moved, d.Bundle) // the cooldown of an earlier move ends too
	} else {
		st.Moved[d.Bundle] = now
	}
	for _, id := range []string{d.Source, to} {
		if id != "" && lim.BrokerCoolDown > 0 {
			st.Brokers[id] = now
		}
	}
	if d.Action == plan.Split {
		return st
	}
	if !d.Is(plan.Drain) && !d.Evacuates() {
		st.follow(d, to, now, lim)
	}
	return st
}

// Placed returns the state after a bundle has got new clients at a time in Unix ms. It rests as after a move.
func Placed(st State, bundle string, at int64) State {
	st.Moved = with(st.Moved, bundle, at)
	return st
}

// fresh returns a copy of m, never nil, with only the times later than after.
func fresh(m map[string]int64, after int64) map[string]int64 {
	out := maps.Clone(m)
	if out == nil {
		out = map[string]int64{}
	}
	maps.DeleteFunc(out, func(_ string, at int64) bool { return at <= after })
	return out
}

// with returns a copy of m in which key is set to v.
func with[V any](m map[string]V, key string, v V) map[string]V {
	out := make(map[string]V, len(m)+1)
	maps.Copy(out, m)
	out[key] = v
	return out
}

// without returns a copy of m without key.
func without[V any](m map[string]V, key string) map[string]V {
	out := maps.Clone(m)
	delete(out, key)
	return out
}
