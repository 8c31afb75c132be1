package engine

import (
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/incident"
)

// Replay rebuilds a leader's State from the decision log, record by record in the order of the log.
//
// A record with a lower epoch than an earlier one comes from a deposed leader, and does not change the state. That is
// safe because a leader confirms its lock after storing an intent and before acting on it: such an intent was never
// executed. If the record is an outcome, the next leader finds that out again.
type Replay struct {
	Epoch int64 // the highest so far
	State State
	Last  string // key of the newest record
	// Progress is the latest progress of each drain since its command. It is replaced, never modified.
	Progress []Drained

	limits  guard.Limits
	entries []entry          // of the log, oldest first
	keys    map[string]bool  // exactly the keys of entries
	newer   map[string]error // records of a newer version, by key
	needed  string           // key of the newest checkpoint; it and all later records must be kept
	covered int64            // its Seq if it is from the highest epoch, else 0

	incidents map[string]openIncident // by ID
}

// entry is what pruning and Answered need to know about a record.
type entry struct {
	key     string
	at      int64 // Unix ms
	size    int   // bytes
	class   class
	command string // id of the command that it answers
}

// NewReplay returns the replay of an empty log. lim are the limits of the leader that will continue from it.
func NewReplay(lim guard.Limits) *Replay {
	return &Replay{limits: lim, keys: map[string]bool{}, newer: map[string]error{},
		incidents: map[string]openIncident{}}
}

// Apply applies one message of the decision log. An empty payload is a tombstone, which removes the key's record from
// the index without changing State. A duplicate counts once, and a malformed record is skipped. For records of a newer
// version, see Err.
func (p *Replay) Apply(key string, payload []byte) {
	if len(payload) == 0 {
		p.remove(key)
		return
	}
	r, err := DecodeRecord(payload)
	if IsNewer(err) {
		p.newer[key] = err
	}
	if err != nil || p.keys[key] {
		return
	}
	p.entries = append(p.entries, entry{key: key, at: r.At, size: len(payload), class: classOf(&r)})
	p.keys[key], p.Last = true, key
	if r.Kind == KindIncident {
		p.noteIncident(key, &r)
		return
	}
	if r.Epoch == 0 || r.Epoch < p.Epoch {
		return
	}
	if r.Epoch > p.Epoch {
		p.Epoch, p.covered = r.Epoch, 0
	}
	if r.Kind == KindCommand && !r.Answer.Begun {
		p.entries[len(p.entries)-1].command = r.Command.ID
	}
	if r.Seq < p.covered {
		return // compaction kept only a late copy of it
	}
	p.trackDrains(&r)
	switch {
	case r.Version == 1:
		p.State.applyV1(key, &r, payload, p.limits)
	case r.State != nil:
		p.State.restore(*r.State)
		p.needed, p.covered = key, r.Seq
	case p.needed == "" && r.Kind == KindOutcome && p.State.Planned == 0:
		// Its plan was pruned, so a checkpoint follows. Learning from a week of such moves would delay the start.
		p.State.Begun = slices.DeleteFunc(slices.Clone(p.State.Begun), func(t Task) bool { return t.Key == r.Of })
	default:
		p.State.apply(key, &r, p.limits)
	}
	if r.Kind == KindPlan {
		if p.State.resting = nil; r.Plan != nil && len(r.Plan.Decisions)+r.DecisionsMore == 0 && len(r.Frozen) == 0 {
			p.State.resting = r.Plan
		}
	}
}

// Err wraps cluster.NewerFormatError if the log holds a record of a newer version. State is incomplete then.
func (p *Replay) Err() error {
	if len(p.newer) == 0 {
		return nil
	}
	return p.newer[slices.Min(slices.Collect(maps.Keys(p.newer)))]
}

func (p *Replay) trackDrains(r *Record) {
	switch {
	case r.Kind == KindPlan && r.Plan.Strategy != OperatorStrategy:
		p.Progress = r.Drains
	case r.Kind == KindCommand && r.Answer.Done:
		if args, err := r.Command.drain(); err == nil {
			p.Progress = slices.DeleteFunc(slices.Clone(p.Progress), func(d Drained) bool { return d.Broker == args.Broker })
		}
	}
}

// Answered says whether the log has a leader's answer to a command.
func (p *Replay) Answered(id string) bool {
	return slices.ContainsFunc(p.entries, func(e entry) bool { return e.command == id })
}

// remove forgets a record.
func (p *Replay) remove(key string) {
	delete(p.newer, key)
	if !p.keys[key] {
		return
	}
	delete(p.keys, key)
	i := slices.IndexFunc(p.entries, func(e entry) bool { return e.key == key })
	p.entries = slices.Delete(p.entries, i, i+1)
}

// recordV1 has the fields of a version 1 record that version 2 replaced.
type recordV1 struct {
	Memory *struct {
		Strategy string
		State    json.RawMessage
		TooLarge int
		Guard    guard.State
		Seed     uint64 `json:",string"`
		Draws    int64
		Pause    *Pause
		Review   *Review
		Orders   struct{ Drain map[string]DrainOrder }
	}
}

// applyV1 applies a version 1 record. Its memory is a checkpoint without the queue, which every plan replaces.
func (s *State) applyV1(key string, r *Record, payload []byte, lim guard.Limits) {
	if r.Kind == KindPlan {
		s.Queue = nil
	}
	s.apply(key, r, lim)
	var old recordV1
	if json.Unmarshal(payload, &old) != nil || old.Memory == nil {
		return
	}
	m := old.Memory
	s.Strategy, s.Memory, s.TooLarge, s.Moved = m.Strategy, m.State, m.TooLarge, nil
	s.Seed, s.Draws, s.Pause, s.Review = m.Seed, m.Draws, m.Pause, m.Review
	s.setGuard(m.Guard)
	s.Drains = m.Orders.Drain
}

// restore replaces the state with a checkpoint. Those of earlier releases lack the move costs, which then carry over
// from the records before it.
func (s *State) restore(checkpoint State) {
	if checkpoint.Costs == nil {
		checkpoint.Costs = s.Costs.Current(checkpoint.Planned)
	}
	*s = checkpoint
	s.setGuard(s.Guard)
}

// openIncident is the latest version of an incident that is not closed, and the key of its record.
type openIncident struct {
	key string
	incident.Incident
}

// noteIncident handles the newest entry, which is a version of an incident. It marks the previous version for pruning,
// or this one if a deposed leader wrote it.
func (p *Replay) noteIncident(key string, r *Record) {
	id, obsolete := r.Incident.ID, key
	if r.Epoch >= p.Epoch {
		obsolete = p.incidents[id].key
		if p.incidents[id] = (openIncident{key, *r.Incident}); r.Incident.Closed {
			delete(p.incidents, id)
		}
	}
	for i := len(p.entries) - 1; i >= 0 && obsolete != ""; i-- {
		if p.entries[i].key == obsolete {
			p.entries[i].class = classHeartbeat
			return
		}
	}
}

// OpenIncidents returns the incidents that the next leader continues, in the order of their IDs.
func (p *Replay) OpenIncidents() (open []incident.Incident) {
	for _, id := range slices.Sorted(maps.Keys(p.incidents)) {
		if x := p.incidents[id]; p.keys[x.key] {
			open = append(open, x.Incident)
		}
	}
	return open
}

// Retention bounds the decision log. A limit of 0 is no limit.
type Retention struct {
	Age     time.Duration
	Records int
	Bytes   int
}

// DefaultRetention limits how much a process has to read when it starts.
var DefaultRetention = Retention{Age: 7 * 24 * time.Hour, Records: 100_000, Bytes: 64 << 20}

// incidentAge is how many times Retention.Age incidents are kept. By default, that is as long as the load history.
const incidentAge = 5

// class ranks records for pruning: the lowest goes first.
type class int

const (
	classHeartbeat  class = iota // worthless once a checkpoint follows
	classCheckpoint              // large; the outcomes repeat what was executed, and why
	classIntent                  // its outcome repeats it
	classHistory                 // outcomes, commands, pauses, reviews and elections
	classIncident                // the latest version of each; earlier ones count as heartbeats
	classes
)

func classOf(r *Record) class {
	switch {
	case r.Unchanged:
		return classHeartbeat
	case r.Kind == KindPlan || r.State != nil:
		return classCheckpoint
	case r.Kind == KindIntent:
		return classIntent
	case r.Kind == KindIncident:
		return classIncident
	}
	return classHistory
}

// Excess returns the keys of the records to remove, at most most: expired ones, then by class and age until the log
// fits. Checkpoints and incidents each get a quarter of the bytes at most. The newest checkpoint and everything after
// it always stay.
func (p *Replay) Excess(now time.Time, r Retention, most int) (keys []string) {
	var sizes [classes]int
	records, size, superseded := len(p.entries), 0, 0
	for i, e := range p.entries {
		sizes[e.class] += e.size
		if size += e.size; e.key == p.needed {
			superseded = i
		}
	}
	drop := func(wanted func(*entry) bool) {
		for i := range superseded {
			if e := &p.entries[i]; len(keys) < most && wanted(e) {
				keys = append(keys, e.key)
				records, size, sizes[e.class] = records-1, size-e.size, sizes[e.class]-e.size
			}
		}
	}
	expired := func(e *entry) bool {
		age := r.Age.Milliseconds()
		if e.class == classIncident {
			age *= incidentAge
		}
		return e.class == classHeartbeat || r.Age > 0 && now.UnixMilli()-e.at > age
	}
	drop(expired)
	for c := classCheckpoint; c < classes; c++ {
		full := func() bool {
			return r.Records > 0 && records > r.Records ||
				r.Bytes > 0 && (size > r.Bytes || (c == classCheckpoint || c == classIncident) && sizes[c] > r.Bytes/4)
		}
		if full() {
			drop(func(e *entry) bool { return e.class == c && !expired(e) && full() })
		}
	}
	return keys
}
