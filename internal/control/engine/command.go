package engine

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/util/units"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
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

// OperatorStrategy is the strategy of a plan that an operator made.
const OperatorStrategy = "operator"

// asked obeys a command at once or, when it depends on what the cluster looks like, after the next look.
func (e *Engine) asked(k Asked) {
	if err := e.late(k); err != nil {
		e.answer(k.Command, Answer{}, err)
		return
	}
	var a Answer
	var err error
	switch k.What {
	case CommandPause:
		a.Text, err = e.pause(k.Command)
	case CommandResume:
		a.Text, err = e.resume(k.Command)
	case CommandDiscard:
		a.Text, err = e.discard(k.Command)
	case CommandForgetLimit:
		a.Text, err = e.forgetLimit(&k.Command)
	case CommandExpect:
		a, err = e.expect(k.Command)
	case CommandUndrain:
		if e.drainIsWaiting() {
			e.waiting = append(e.waiting, k) // it may be about the one that waits
			return
		}
		a, err = e.undrain(k.Command)
	case CommandDrain, CommandApprove, CommandMove, CommandUnloadTopic, CommandSplitSegment:
		e.waiting = append(e.waiting, k)
		return
	default:
		err = fmt.Errorf("the leader %s does not support the command %q: upgrade it", e.o.Instance, k.What)
	}
	e.answer(k.Command, a, err)
	e.halt()
}

// late is why a command is refused whose sender does not wait for the answer any more, nil if it may be obeyed. What
// stops something is never too late.
func (e *Engine) late(k Asked) error {
	wait := time.Duration(k.Wait) * time.Millisecond
	switch {
	case Halts(k.What):
	case k.Received.IsZero():
		return errors.New("the command was sent before this leader started: send it again")
	case wait > 0 && e.now.Sub(k.Received) > wait:
		return fmt.Errorf("the command expired after %v: send it again", wait)
	}
	return nil
}

// judge obeys a command that waited for a look.
func (e *Engine) judge(k Asked, x Looked) {
	var a Answer
	err := e.late(k) // the look may have taken its time
	frozen, snap := x.Look.Frozen, x.Look.Snapshot
	backsOff := guard.BacksOff(e.state.Guard, e.now.UnixMilli(), e.o.Limits)
	switch {
	case err != nil:
	case k.What == CommandUndrain:
		a, err = e.undrain(k.Command)
	case k.What == CommandDrain:
		a, err = e.startDrain(k.Command)
	case len(frozen) > 0:
		err = fmt.Errorf("cannot execute the command now: %s", frozen[0])
	case !backsOff.IsZero():
		err = fmt.Errorf("%s; %s", backsOff, endsBackOff)
	case k.What == CommandApprove:
		a.Text, err = e.approve(k.Command, snap)
	default:
		a.Text, err = e.move(k.Command, x)
	}
	e.answer(k.Command, a, err)
	if k.What == CommandDrain || k.What == CommandUndrain {
		e.halt()
	}
}

const endsBackOff = "ballast resume ends the backoff"

// answer records the final answer to a command, or the error that refused it.
func (e *Engine) answer(k Command, a Answer, refused error) {
	if a.Done = true; refused != nil {
		a = Answer{Text: refused.Error()}
		if overload, ok := errors.AsType[overloadError](refused); ok {
			a.Overload = &overload.hot
		}
	}
	e.emit(Record{Kind: KindCommand, Cycle: e.state.Cycle, Command: &k, Answer: &a})
	e.out.Forget = append(e.out.Forget, k.ID)
}

func (e *Engine) pause(k Command) (string, error) {
	p := Pause{On: true, Reason: cmp.Or(strings.TrimSpace(k.Reason), "no reason given"), By: k.By, At: e.now.UnixMilli()}
	until := "you resume"
	if k.For > 0 {
		p.Until = p.At + k.For
		until = clockTime(p.Until)
	}
	e.emit(Record{Kind: KindPause, Cycle: e.state.Cycle, Pause: &p})
	return "All moves are paused until " + until + "; manual operations (drain, move, unload, split) still run", nil
}

// resume ends a pause, and all that follows from moves that ended badly: the backoff, the probation of brokers, the
// avoidance of namespaces and the wait for absent clients.
func (e *Engine) resume(k Command) (string, error) {
	var ended []string
	if why := guard.BacksOff(e.state.Guard, e.now.UnixMilli(), e.o.Limits); why.Code != "" {
		ended = append(ended, "the backoff has ended ("+why.Text+")")
	}
	for _, id := range slices.Sorted(maps.Keys(e.state.Faults)) {
		if e.now.UnixMilli() < e.state.Faults[id].until() {
			ended = append(ended, "the probation of "+id+" has ended")
		}
	}
	for _, l := range e.state.avoided(e.now.UnixMilli()) {
		ended = append(ended, "the bundles of "+event.NamespaceOf(l.Bundle)+" can move again")
	}
	if n := CountAbsent(e.state.Absent.Clients()); n > 0 {
		ended = append(ended, "no longer waiting for "+units.Count(n, "absent client"))
		e.dismissAbsent()
	}
	p, text := e.state.Pause, strings.Join(ended, "; ")
	switch {
	case p == nil && text == "":
		return "", errors.New("nothing to resume: moves are not paused or backing off")
	case p == nil:
		return strings.ToUpper(text[:1]) + text[1:], nil
	case text != "":
		text = "; " + text
	}
	e.emit(Record{Kind: KindPause, Cycle: e.state.Cycle, Pause: &Pause{Reason: k.Reason, By: k.By, At: e.now.UnixMilli()}})
	return fmt.Sprintf("Resumed; it was paused since %s: %s%s", clockTime(p.At), p.Reason, text), nil
}

// endPause ends a pause whose time is over.
func (e *Engine) endPause() {
	if p := e.state.Pause; p != nil && p.Until > 0 && e.now.UnixMilli() >= p.Until {
		e.emit(Record{Kind: KindPause, Cycle: e.state.Cycle, Pause: &Pause{Reason: "the pause expired",
			At: e.now.UnixMilli()}})
	}
}

// move has carried out what an operator decided. Cool-downs and budgets are for what Ballast decides by itself; the
// pace holds for everybody.
func (e *Engine) move(k Command, x Looked) (string, error) {
	var args MoveArgs
	if err := json.Unmarshal(k.Args, &args); err != nil {
		return "", fmt.Errorf("%s: args are %q: %w", k.What, k.Args, err)
	}
	// Load reports list a new owner late. The sender has asked the brokers, and so will the mover.
	snap, owners := WithHarms(x.Look.Snapshot), map[string]string{}
	for i, d := range args.Decisions {
		accepted := slices.DeleteFunc(plan.Harms(), func(harm plan.Waiver) bool { return !d.Waives(harm) })
		args.Decisions[i].PulsarReason, args.Decisions[i].Intent = plan.Admin, plan.Intent{Kind: plan.Manual}
		args.Decisions[i] = args.Decisions[i].Waiving(accepted...) // a sender cannot grant the engine's waivers
		if k := snap.BundleIndex(d.Bundle); k >= 0 && snap.Bundles[k].State == event.Init {
			owners[d.Bundle] = d.Source
		}
	}
	if len(owners) > 0 {
		snap = snap.WithOwners(owners)
	}
	Warn(snap, args.Decisions)
	v := e.holdStill(e.holdBack(e.state.CheckManual(snap, args.Decisions)))
	if len(v.Run) == 0 {
		if len(v.Refused) == 0 {
			return "", errors.New("the command names no bundle")
		}
		return "", fmt.Errorf("%s cannot move: %s (%s)", v.Refused[0].Decision.Bundle, v.Refused[0].Why,
			v.Refused[0].Why.Code)
	}
	due := e.due
	e.finish(&Cycle{At: snap.Now, Snapshot: snap, Verdict: v, Plan: plan.Plan{Strategy: OperatorStrategy, At: snap.Now,
		Decisions: args.Decisions}})
	e.due = due
	return fmt.Sprintf("%d of %s will be executed now", len(v.Run), units.Count(len(args.Decisions), "decision")) +
		e.allTheSame(), nil
}

// AllTheSame is said of an order that is carried out during a pause.
const AllTheSame = "Balancing is paused; manual operations still run."

func (e *Engine) allTheSame() string {
	if e.state.Pause == nil {
		return ""
	}
	return ". " + AllTheSame
}

// ackAfter is how long a command waits for a fresh observation before its sender hears from the leader.
const ackAfter = 750 * time.Millisecond

// hurry answers the commands that have waited at least so long for an observation. A drain is checked again in
// each cycle, so the last one will do. Moves need current ownership: they are acknowledged and keep waiting.
func (e *Engine) hurry(waited time.Duration) {
	waiting := e.waiting
	e.waiting = nil
	for _, k := range waiting {
		if e.now.Sub(k.Received) >= waited {
			if e.answerUnobserved(k) {
				e.halt()
				continue
			}
			if k.Ack {
				k.Ack = false
				e.emit(Record{Kind: KindCommand, Cycle: e.state.Cycle, Command: &k.Command,
					Answer: &Answer{Begun: true, Text: "received; waiting for the current state of the cluster"}})
			}
		}
		e.waiting = append(e.waiting, k)
	}
}

// answerUnobserved gives a command its final answer without a fresh observation, if it can.
func (e *Engine) answerUnobserved(k Asked) bool {
	var a Answer
	err := e.late(k)
	switch {
	case err != nil:
	case k.What == CommandUndrain && !e.drainIsWaiting():
		a, err = e.undrain(k.Command)
	case k.What == CommandDrain && !e.drainIsWaiting():
		if a, err = e.startDrain(k.Command); err != nil {
			return false // the broker may have joined since, or the load may have fallen
		}
	default:
		return false
	}
	e.answer(k.Command, a, err)
	return true
}

func (e *Engine) drainIsWaiting() bool {
	return slices.ContainsFunc(e.waiting, func(k Asked) bool { return k.What == CommandDrain })
}
