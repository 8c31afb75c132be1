package engine

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/topics"
)

// The commands that a leader knows.
const (
	CommandPause   = "pause"
	CommandResume  = "resume"
	CommandApprove = "approve"
	CommandDiscard = "discard"
	CommandDrain   = "drain"          // Args are DrainArgs
	CommandUndrain = "undrain"        // likewise
	CommandMove    = "move"           // moves, unloads and splits that an operator decided: Args are MoveArgs
	CommandExpect  = "expect-brokers" // Args are ExpectArgs

	CommandForgetLimit  = "forget-limit"  // Args are ForgetArgs
	CommandUnloadTopic  = "unload-topic"  // like CommandMove; a leader that lacks it would unload the whole bundle
	CommandSplitSegment = "split-segment" // likewise
)

// CommandSwitchManager is in the decision log only: ballast manager switch carries it out itself. Its Args are a
// ManagerSwitch.
const CommandSwitchManager = "switch-manager"

// Command is what an operator asks of the leader: JSON on topics.Commands under its id. The leader answers in the
// decision log.
type Command struct {
	Version int    `json:"version"`
	ID      string `json:"id"`
	What    string `json:"what"` // one of the Command constants
	At      int64  `json:"at"`   // Unix ms by the sender's clock
	By      string `json:"by,omitempty"`
	Reason  string `json:"reason,omitempty"`
	// ms for which the sender waits; later only what stops something is carried out
	Wait int64           `json:"wait"`
	For  int64           `json:"for,omitempty"`  // pause: ms until it ends by itself
	Plan string          `json:"plan,omitempty"` // approve, discard: which plan
	Args json.RawMessage `json:"args,omitempty"` // of other commands
	// Ack asks for an interim answer (Begun) if the final one is delayed. Earlier senders take that for a refusal.
	Ack bool `json:"ack,omitempty"`
}

// DrainArgs say what is drained.
type DrainArgs struct {
	Broker string   `json:"broker"`
	Also   []string `json:"also,omitempty"` // other brokers that receive nothing of it
	// Prefer lists brokers that will not be drained soon, such as those that a rollout has restarted.
	Prefer []string `json:"prefer,omitempty"`
	// brokers that are drained after it: until then the rest of the cluster stays as it is
	More int `json:"more,omitempty"`
	// Owner identifies the automation that sends the command, for example a pod UID; "" is an operator. An owner never
	// replaces an operator's drain, and ends only its own.
	Owner string `json:"owner,omitempty"`
	// Decommission means that the broker will not return, so balancing does not wait for it. An operator's drain with
	// it also lowers the expected broker count, and ends when the broker leaves the registry.
	Decommission bool `json:"decommission,omitempty"`
	// Brokers is the expected broker count before a decommission, if the sender knows it.
	Brokers int `json:"brokers,omitempty"`
	// AllowTopicLoss also moves the bundles whose non-persistent topics are not created again.
	AllowTopicLoss bool `json:"allowTopicLoss,omitempty"`
	// Accept lists the harms that the operator accepts.
	Accept []plan.Waiver `json:"accept,omitempty"`
}

// ExpectArgs set the expected broker count.
type ExpectArgs struct {
	Brokers int `json:"brokers"`
}

// With returns the command with its arguments set.
func With[T DrainArgs | ExpectArgs | ForgetArgs](k Command, args T) Command {
	k.Args, _ = json.Marshal(args) // strings, integers and booleans always encode
	return k
}

// MoveArgs are what an operator decided. Each decision says where its bundle is now.
type MoveArgs struct {
	Decisions []plan.Decision `json:"decisions"`
}

// ManagerSwitch is what becomes of a cluster's load manager.
type ManagerSwitch struct {
	From  []string `json:"from"`  // what the brokers run before: simple, modular
	To    string   `json:"to"`    // simple or modular
	Class string   `json:"class"` // the value of loadManagerClassName
}

// Halts says whether a command stops something. Such a one is carried out also when its sender does not wait for the
// answer any more.
func Halts(what string) bool {
	return what == CommandPause || what == CommandDiscard || what == CommandUndrain
}

// Answer is what became of a command.
type Answer struct {
	Done     bool   `json:"done"`
	Begun    bool   `json:"begun,omitempty"`    // it is being done; another answer comes
	Text     string `json:"text"`               // what was done, or why nothing
	Expected int    `json:"expected,omitempty"` // the new expected broker count, if the command sets it

	// Overload is set if a drain was refused because it would overload this broker.
	Overload *plan.LeftOut `json:"overload,omitempty"`
}

// CommandVersion is the version of the commands' schema.
const CommandVersion = 1

// NewCommand makes a command with an id of its own.
func NewCommand(what, by string, at time.Time, wait time.Duration) Command {
	var id [6]byte
	_, _ = rand.Read(id[:]) // it never fails
	return Command{Version: CommandVersion, ID: hex.EncodeToString(id[:]), What: what, At: at.UnixMilli(), By: by,
		Wait: wait.Milliseconds()}
}

// EncodeCommand writes a command, unless it is longer than a leader reads.
func EncodeCommand(k Command) ([]byte, error) {
	b, err := json.Marshal(k)
	if err == nil && len(b) > maxCommand {
		err = fmt.Errorf("%s: the command has %d bytes, the limit is %d: shorten the reason, or name fewer bundles", k.What,
			len(b), maxCommand)
	}
	return b, err
}

// DecodeCommand reads a command.
func DecodeCommand(b []byte) (Command, error) {
	var k Command
	if len(b) > maxCommand {
		return Command{}, fmt.Errorf("command: it has %d bytes, at most %d are read", len(b), maxCommand)
	}
	if err := DecodeVersioned(topics.Commands, b, &k, &k.Version, CommandVersion); err != nil {
		return Command{}, fmt.Errorf("command: %w", err)
	}
	if k.ID == "" || k.What == "" {
		return Command{}, fmt.Errorf("command: id is %q, what is %q: neither may be empty", k.ID, k.What)
	}
	return k, nil
}

// drain are the arguments of a drain or an undrain.
func (k *Command) drain() (args DrainArgs, err error) {
	if err := json.Unmarshal(k.Args, &args); err != nil {
		return args, fmt.Errorf("%s: args are %q: %w", k.What, k.Args, err)
	}
	return args, nil
}
