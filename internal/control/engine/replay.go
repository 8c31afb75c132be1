package engine

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/internal/control/guard"
)

// Replay folds the decision log for a next leader, record by record in the order of the log.
//
// A record of a lower epoch than one before it comes from a leader that had lost the lock by then. It counts for
// nothing: its intent was not acted on, as acting needs the lock after the intent is stored, and what came of an
// earlier one the next leader finds out.
type Replay struct {
	Epoch int64 // the highest so far
	State State
	Last  string // key of the newest record
	// Progress is the latest progress of each drain since its command. It is replaced, never modified.
	Progress []Drained

	limits  guard.Limits
	entries []entry          // of the log, oldest first
	keys    map[string]bool  // of the entries
	newer   map[string]error // records of a newer version, by key
	needed  string           // key of the newest checkpoint: from it on the log is needed
	covered int64            // its sequence number, if it is of the highest epoch

	incidents map[string]openIncident // by ID
}

type entry struct {
	key     string
	at      int64 // Unix ms
	size    int   // bytes
	class   class
	command string // id of the command that it answers
}

// NewReplay is that of an empty log. The limits are those of the leader that goes on from it.
func NewReplay(lim guard.Limits) *Replay {
	return &Replay{limits: lim, keys: map[string]bool{}, newer: map[string]error{},
		incidents: map[string]openIncident{}}
}

// Apply takes in one message of the decision log; an empty payload removes the record of the key. A record that was
// stored twice counts once. Malformed ones are skipped; for those of a newer version see Err.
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
