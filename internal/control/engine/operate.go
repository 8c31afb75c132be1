package engine

import (
	"cmp"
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
	"github.com/ballast-lb/ballast/topics/event"
)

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
