package engine

import (
	"errors"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/splitplan"
)

// Event is an input of Engine.Step: one of the types below.
type Event interface{ isEvent() }

// Tick means that time has passed.
type Tick struct {
	BrokerDied bool // since the last tick, so a cycle is due at once
}

// Elected means that this process has become the leader. Replay holds the decision log so far.
type Elected struct {
	Epoch  int64
	Seq    int64 // of the newest record that was written in this epoch
	Replay *Replay
	// Idle is a lower bound on the time since an earlier leader last confirmed its lock to send a request. It shortens
	// the wait for the requests of inherited moves.
	Idle time.Duration
}

// Looked delivers an observation of the cluster, in answer to Effects.Look.
type Looked struct {
	Began  time.Time // when the observation began
	Look   *cluster.Look
	Config map[string]string // the brokers' runtime configuration; nil = it could not be read
	Owned  map[string]Told   // by broker id, what the draining brokers still own
	Err    error             // why the observation failed; Look is then nil
	// Yielded means that a fallback had restored the cluster's own shedding setting when the observation began.
	Yielded bool
	// Expiring names the credential whose expiry requires a fallback; "" = none.
	Expiring string
	// Topics answers Engine.TopicsWanted; nil if nothing was read.
	Topics *splitplan.Topics
}

// Told lists the bundles that a draining broker still owns, checked with the cluster independently of the snapshot. On
// Modular and Simple, it includes those whose owner could not be confirmed (see source.Holdings).
type Told struct {
	Bundles []string
	Err     error
}

// Asked delivers an operator's command.
type Asked struct {
	Command
	Received time.Time // zero = it was sent before this process began to read commands
}

// Ended delivers the outcome of a move from Effects.Begin.
type Ended struct {
	Key     string // of its intent
	Outcome Outcome
}

// Recounted answers Effects.Recount.
type Recounted struct {
	Asked  []Absent // the Effects.Recount that this answers
	Absent []Absent // those that are still absent, with their current counts
}

// Stopping means that this process is exiting or losing the leadership. No further move starts, but those in flight
// can still end.
type Stopping struct {
	Why     string
	Deposed bool // another process leads or will, and inherits the queue
}

// Left means that this process's term as leader has ended.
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

// Effects are the output of a step. The caller executes them in the order of the fields.
type Effects struct {
	// Store has the records to append to the decision log. They must be stored before any other effect is executed, so
	// that the next leader knows of every move. A leader that cannot store them must step down.
	Store   []Record
	Planned []*Cycle  // cycles planned in this step
	Begin   []Move    // moves to start, or to follow
	Stop    []Halt    // moves in flight that must send no further request
	Forget  []string  // ids of answered commands, to be removed from their topic
	Ended   []*Cycle  // cycles whose decisions have all ended
	Look    *Wanted   // requests an observation; nil = none
	Recount []Absent  // absent clients to count again
	Next    time.Time // when the next Tick is due, at the latest
	Fail    error     // why this process cannot continue; with ErrStepDown, another one can take over
}

// Move is a decision for the mover to execute.
type Move struct {
	Key      string // of its intent
	Decision plan.Decision
	// Until is zero for a new move. For one that an earlier leader started, it is the time until which that leader's
	// request can still take effect. The mover then only finds out the outcome.
	Until time.Time
	Begun time.Time // when that leader started it
	// Together means that it unloads at the same moment as the other such moves of this step that leave its source.
	Together bool
}

// Halt names a move in flight, by the key of its intent, that must send no further request.
type Halt struct{ Key, Why string }

// Wanted says what an observation must include.
type Wanted struct {
	Owned []string // brokers that need an entry in Looked.Owned
}

// ErrStepDown is wrapped by the error of a leader that gives up the leadership so that another process can take over.
var ErrStepDown = errors.New("this process steps down")
