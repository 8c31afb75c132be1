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
	CommandMove    = "move"           // manual moves, unloads and splits: Args are MoveArgs
	CommandExpect  = "expect-brokers" // Args are ExpectArgs

	CommandForgetLimit  = "forget-limit"  // Args are ForgetArgs
	CommandUnloadTopic  = "unload-topic"  // like CommandMove; a leader that lacks it would unload the whole bundle
	CommandSplitSegment = "split-segment" // likewise
)

// CommandSwitchManager appears only in the decision log: ballast manager switch executes it without the leader. Its
// Args are a ManagerSwitch.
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
	// Wait is how long the sender waits for the answer, in ms. After that the command is refused, unless Halts applies.
	Wait int64           `json:"wait"`
	For  int64           `json:"for,omitempty"`  // pause: ms until it ends by itself
	Plan string          `json:"plan,omitempty"` // approve, discard: which plan
	Args json.RawMessage `json:"args,omitempty"` // of other commands
	// Ack asks for an interim answer (Begun) if the final one is delayed. Earlier senders take that for a refusal.
	Ack bool `json:"ack,omitempty"`
}

// DrainArgs are the arguments of a drain or an undrain.
type DrainArgs struct {
	Broker string   `json:"broker"`
	Also   []string `json:"also,omitempty"` // other brokers that must not receive its bundles
	// Prefer lists brokers that will not be drained soon, such as those that a rollout has restarted.
	Prefer []string `json:"prefer,omitempty"`
	// More is how many brokers are drained after this one. Balancing stays deferred between the drains.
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

// MoveArgs are the decisions of a manual operation. The Source of each is its bundle's current owner.
type MoveArgs struct {
	Decisions []plan.Decision `json:"decisions"`
}

// ManagerSwitch describes a change of the cluster's load manager.
type ManagerSwitch struct {
	From  []string `json:"from"`  // what the brokers run before: simple, modular
	To    string   `json:"to"`    // simple or modular
	Class string   `json:"class"` // the value of loadManagerClassName
}

// Halts reports whether a command stops something. Such a command is executed even if its sender is no longer waiting
// for the answer.
func Halts(what string) bool {
	return what == CommandPause || what == CommandDiscard || what == CommandUndrain
}

// Answer is the leader's reply to a command. One with neither Done nor Begun is a refusal.
type Answer struct {
	Done     bool   `json:"done"`               // the command was accepted; its moves may still be queued
	Begun    bool   `json:"begun,omitempty"`    // an acknowledgment; the final answer follows
	Text     string `json:"text"`               // what was done, or why it was refused
	Expected int    `json:"expected,omitempty"` // the new expected broker count, if the command sets it

	// Overload is set if a drain was refused because it would overload this broker.
	Overload *plan.LeftOut `json:"overload,omitempty"`
}

// CommandVersion is the version of the commands' schema.
const CommandVersion = 1

// NewCommand returns a command with a random id. It is for senders: the engine's own steps use no such randomness.
func NewCommand(what, by string, at time.Time, wait time.Duration) Command {
	var id [6]byte
	_, _ = rand.Read(id[:]) // it never fails
	return Command{Version: CommandVersion, ID: hex.EncodeToString(id[:]), What: what, At: at.UnixMilli(), By: by,
		Wait: wait.Milliseconds()}
}

// EncodeCommand encodes a command, and returns an error if it exceeds the size that a leader reads.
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

// drain decodes the arguments of a drain or an undrain.
func (k *Command) drain() (args DrainArgs, err error) {
	if err := json.Unmarshal(k.Args, &args); err != nil {
		return args, fmt.Errorf("%s: args are %q: %w", k.What, k.Args, err)
	}
	return args, nil
}

// OperatorStrategy is the Plan.Strategy of a manual operation.
const OperatorStrategy = "operator"

// asked executes a command at once or, if it depends on the cluster's state, holds it for the next observation.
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
			e.waiting = append(e.waiting, k) // it may refer to the drain that is waiting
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

// late returns an error if a command's sender may no longer be waiting for the answer. A command that stops something
// never expires.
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

// judge executes or refuses a command that was waiting for an observation.
func (e *Engine) judge(k Asked, x Looked) {
	var a Answer
	err := e.late(k) // it can have expired during the observation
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

// resume ends a pause and the consequences of failed moves: the backoff, the probation of brokers, the avoidance of
// namespaces and the wait for absent clients.
func (e *Engine) resume(k Command) (string, error) {
	var ended []string
	if why := guard.BacksOff(e.state.Guard, e.now.UnixMilli(), e.o.Limits); why.Code != "" {
		ended = append(ended, "the backoff has ended ("+why.Text+")")
	} else if !guard.DefersBalancing(e.state.Guard, e.now.UnixMilli()).IsZero() {
		ended = append(ended, "the backoff after slow moves has ended")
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

// move queues the decisions of a manual operation as a cycle of their own. Cooldowns and budgets do not apply to them,
// but the queue's concurrency and rate limits do.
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

// AllTheSame is added to the answer to a drain or a manual operation during a pause.
const AllTheSame = "Balancing is paused; manual operations still run."

func (e *Engine) allTheSame() string {
	if e.state.Pause == nil {
		return ""
	}
	return ". " + AllTheSame
}

// ackAfter is how long a command waits for a fresh observation before its sender hears from the leader.
const ackAfter = 750 * time.Millisecond

// hurry replies to the commands that have been waiting for an observation for at least the given time. A drain can be
// accepted on the previous observation, because every cycle checks it again. Moves need current ownership, so they are
// only acknowledged and keep waiting.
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
