package engine

import "time"

// Retention bounds the decision log. A limit of 0 is no limit.
type Retention struct {
	Age     time.Duration
	Records int
	Bytes   int
}

// DefaultRetention bounds what a process that starts has to read.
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

// Excess returns the keys of at most so many records to remove: expired ones, then by class and age until the log fits.
// Checkpoints and incidents each get a quarter of the bytes at most. The newest checkpoint and everything after it
// always stay.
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
