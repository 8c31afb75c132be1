package engine

import (
	"slices"
	"time"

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
	entries []entry // of the log, oldest first
	bytes   int
	needed  string // key of the newest record with a state: from it on the log is needed
}

type entry struct {
	key     string
	at      int64  // Unix ms
	size    int    // bytes
	command string // id of the command that it answers
}

// NewReplay is that of an empty log. The limits are those of the leader that goes on from it.
func NewReplay(lim guard.Limits) *Replay {
	return &Replay{limits: lim, State: State{Guard: guard.State{}}}
}

// Apply takes in one message of the decision log; an empty payload removes the record of the key. What cannot be read
// is passed over.
func (p *Replay) Apply(key string, payload []byte) {
	if len(payload) == 0 {
		p.remove(key)
		return
	}
	r, err := DecodeRecord(payload)
	if err != nil {
		return
	}
	p.entries = append(p.entries, entry{key: key, at: r.At, size: len(payload)})
	p.bytes += len(payload)
	p.Last = key
	if r.Epoch == 0 || r.Epoch < p.Epoch {
		return
	}
	p.Epoch = r.Epoch
	p.trackDrains(&r)
	if r.State != nil {
		p.State, p.needed = *r.State, key
		return
	}
	p.State.apply(key, &r, p.limits)
	if r.Kind == KindCommand {
		p.entries[len(p.entries)-1].command = r.Command.ID
	}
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

// remove forgets a record. Records go from the oldest on, so it is among the first.
func (p *Replay) remove(key string) {
	i := slices.IndexFunc(p.entries, func(e entry) bool { return e.key == key })
	if i < 0 {
		return
	}
	p.bytes -= p.entries[i].size
	p.entries = slices.Delete(p.entries, i, i+1)
}

// Retention bounds the decision log. A limit of 0 is no limit.
type Retention struct {
	Age     time.Duration
	Records int
	Bytes   int
}

// DefaultRetention bounds what a process that starts has to read.
var DefaultRetention = Retention{Age: 7 * 24 * time.Hour, Records: 100_000, Bytes: 64 << 20}

// Excess are the keys of the oldest records that need not be kept any more, at most so many. What a next leader needs
// stays.
func (p *Replay) Excess(now time.Time, r Retention, most int) []string {
	var out []string
	records, bytes := len(p.entries), p.bytes
	for _, e := range p.entries {
		old := r.Age > 0 && now.UnixMilli()-e.at > r.Age.Milliseconds()
		many := r.Records > 0 && records > r.Records || r.Bytes > 0 && bytes > r.Bytes
		if len(out) == most || e.key == p.needed || p.needed == "" || !old && !many {
			break
		}
		out = append(out, e.key)
		records, bytes = records-1, bytes-e.size
	}
	return out
}
