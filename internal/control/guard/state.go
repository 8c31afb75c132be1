package guard

import (
	"cmp"
	"maps"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
)

// State is what the guard remembers. It is plain data that goes in and comes out; what goes in is never changed. The
// zero value is good to begin with.
type State struct {
	Moved   map[string]int64 `json:"moved,omitempty"`   // bundle -> Unix ms
	Failed  map[string]int64 `json:"failed,omitempty"`  // bundle -> Unix ms of the last move that failed
	Brokers map[string]int64 `json:"brokers,omitempty"` // broker id -> Unix ms when it last gave or took a bundle

	Failures map[string]int      `json:"failures,omitempty"` // bundle -> moves that failed in a row
	Unserved map[string]int64    `json:"unserved,omitempty"` // bundle -> ms unserved after its last failed move
	Round    int64               `json:"round,omitempty"`    // Unix ms of the look that was last observed
	Seen     map[string]Sighting `json:"seen,omitempty"`     // broker id -> since when it is there
	Lost     map[string]Loss     `json:"lost,omitempty"`     // broker id -> its losses in the last hour
	Trails   map[string][]Hop    `json:"trails,omitempty"`   // bundle -> where it was, oldest first
	Swings   map[string][]Swing  `json:"swings,omitempty"`   // broker id -> what rounds brought and took, oldest first
	Rests    map[string]Rest     `json:"holds,omitempty"`    // bundle or broker id -> left alone, as it was flapping
	Draining map[string]int64    `json:"draining,omitempty"` // broker id -> Unix ms since when it receives nothing
	Back     map[string]int64    `json:"back,omitempty"`     // broker id -> Unix ms when its drain was ended
	More     int                 `json:"more,omitempty"`     // brokers that are drained after those so far
	Paused   *Pause              `json:"paused,omitempty"`   // nothing is moved for balance
	Pace     Pace                `json:"pace"`               // how many moves at once
	Clients  map[string]Clients  `json:"clients,omitempty"`  // broker id -> what its clients see when nothing moves

	// Reassigned is when a bundle was taken from a dead broker, in Unix ms.
	Reassigned map[string]int64 `json:"reassigned,omitempty"`

	// Absent is when clients last failed to reconnect to a broker, in Unix ms by broker id. The caller keeps it.
	Absent map[string]int64 `json:"-"`
	// Refills is until when a broker that was evacuated is refilled in steps, likewise.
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

// Sighting is when a broker was first seen, and with which start time.
type Sighting struct {
	Since   int64 `json:"since,omitempty"`   // Unix ms; 0 = it was there when the guard began to look
	Started int64 `json:"started,omitempty"` // Unix ms, as it says itself
}

// Observe returns the state at the beginning of a cycle: who is there since when, and whether clients are hurt.
// harm may be nil: then nothing is known of clients.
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
	st.suffer(withoutDelayed(harm, snap), lim) // asks for the movement that is then forgotten
	st.Clients = maps.Clone(st.Clients)
	maps.DeleteFunc(st.Clients, func(id string, _ Clients) bool { return snap.BrokerIndex(id) < 0 })
	st.forgetTurns(snap.Now, lim)
	st.forgetVanished(snap, lim)
	return st
}

// Outcome is what came of a decision that was tried.
type Outcome struct {
	Decision plan.Decision
	Moved    bool   // the source has given the bundle away, or the split was made
	Owner    string // who has it now; "" = the decision's destination
	Millis   int64  // from the request to the end; 0 = not known
	At       int64  // Unix ms of the end
	Unserved int64  // ms for which the bundle was not served
	Absent   bool   // some clients did not reconnect
}

// Learn returns the state after a decision was tried. Entries that no rule asks for any more are dropped. The state
// that goes in is not changed.
func Learn(st State, o Outcome, lim Limits) State {
	d, now := o.Decision, o.At
	st.Moved, st.Brokers = fresh(st.Moved, now-lim.BundleCoolDown), fresh(st.Brokers, now-lim.BrokerCoolDown)
	st.forgetFailures(now, lim)
	st.noteReassigned(o)
	// A bundle that keeps failing has its own cooldown and says nothing new about the cluster, nor does a failing source.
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
		delete(st.Moved, d.Bundle) // nor does it rest after a move before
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

func fresh(m map[string]int64, after int64) map[string]int64 {
	out := maps.Clone(m)
	if out == nil {
		out = map[string]int64{}
	}
	maps.DeleteFunc(out, func(_ string, at int64) bool { return at <= after })
	return out
}

// with is the map with one entry more, or another; m itself is not changed.
func with[V any](m map[string]V, key string, v V) map[string]V {
	out := make(map[string]V, len(m)+1)
	maps.Copy(out, m)
	out[key] = v
	return out
}

// without is the map with one entry less; m itself is not changed.
func without[V any](m map[string]V, key string) map[string]V {
	out := maps.Clone(m)
	delete(out, key)
	return out
}
