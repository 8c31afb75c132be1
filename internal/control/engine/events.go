package engine

import (
	"errors"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/culprit"
	"github.com/ballast-lb/ballast/internal/model/splitplan"
)

// Event is what an engine is told: one of the types below.
type Event interface{ isEvent() }

// Tick: time has passed.
type Tick struct {
	BrokerDied bool // since the last tick, so a cycle is due at once
}

// Elected: this process leads, and this is the log before its first record.
type Elected struct {
	Epoch  int64
	Seq    int64 // of the newest record that was written in this epoch
	Replay *Replay
	// Idle is how long no earlier leader has confirmed the lock for a request, at least.
	Idle time.Duration
}

// Looked: the cluster was looked at.
type Looked struct {
	Began  time.Time
	Look   *cluster.Look
	Config map[string]string // the brokers' runtime configuration; nil = it could not be read
	Owned  map[string]Told   // what drained brokers say themselves, by broker id
	Err    error             // why it could not be looked at; the other fields are empty then
	// Yielded means that a fallback had restored the cluster's own shedding setting when the observation began.
	Yielded bool
	// Expiring names the credential whose expiry requires a fallback; "" = none.
	Expiring string
	// Topics answers Engine.TopicsWanted; nil if nothing was read.
	Topics *splitplan.Topics
	// Segments is culprit.HotSegments of the snapshot, whose attributions no recording of inputs holds.
	Segments map[string]culprit.Contributor
}

// Told is what a broker says that it owns.
type Told struct {
	Bundles []string
	Err     error
}

// Asked: an operator's command has come.
type Asked struct {
	Command
	Received time.Time // zero = before this process listened
}

// Ended: a move has ended.
type Ended struct {
	Key     string // of its intent
	Outcome Outcome
}

// Recounted answers Effects.Recount.
type Recounted struct {
	Asked  []Absent
	Absent []Absent // those that still are, with their current number
}

// Stopping: this process ends, or leads no longer. Nothing further is begun; what is under way may still end.
type Stopping struct {
	Why     string
	Deposed bool // another process leads, or will: what is left is for that one
}

// Left: this process has ended its lead.
type Left struct {
	What   string // Stops or StepsDown
	Why    string
	Failed bool // an error ended it, so the state may be incomplete
}

func (Tick) isEvent()      {}
func (Elected) isEvent()   {}
func (Looked) isEvent()    {}
func (Asked) isEvent()     {}
func (Ended) isEvent()     {}
func (Recounted) isEvent() {}
func (Stopping) isEvent()  {}
func (Left) isEvent()      {}

// Effects are what is to be done after a step, in the order of the fields.
type Effects struct {
	// first of all: what follows may be done only when they are stored. Who cannot store them leads no longer.
	Store   []Record
	Planned []*Cycle // that were made
	Begin   []Move
	Stop    []Halt
	Forget  []string // ids of commands that were answered
	Ended   []*Cycle // whose decisions have all ended
	Look    *Wanted  // the cluster is to be looked at; nil = not now
	Recount []Absent // clients that are to be counted again
	Next    time.Time
	Fail    error // why this process cannot go on; ErrStepDown: another one may try
}

// Move is a decision to be carried out.
type Move struct {
	Key      string // of its intent
	Decision plan.Decision
	// Until is for how long an earlier leader's request may have an effect: it is only looked what comes of it. Zero: it
	// is asked for.
	Until time.Time
	Begun time.Time // by that leader
	// Together means that it unloads at the same moment as the other such moves of this step that leave its source.
	Together bool
}

// Halt is a move about which nothing further may be asked, and why.
type Halt struct{ Key, Why string }

// Wanted is what a look is to tell.
type Wanted struct {
	Owned []string // brokers that are to say themselves what they own
}

// ErrStepDown is wrapped by the error of a leader that can lead no longer, so that another one may try.
var ErrStepDown = errors.New("this process steps down")
