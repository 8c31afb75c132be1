package chaos

import (
	"context"
	"encoding/json"
	"math"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
)

const (
	// answerTime is how long a command waits for the leader.
	answerTime = 15 * time.Second
	// orderLife is how long a manual move can wait in the leader's queue.
	orderLife = 2 * time.Minute

	never = time.Duration(math.MaxInt64)
)

// order is a command as its operator has experienced it. A time that has not come is never.
type order struct {
	what    string // an engine command
	subject string // a drain's broker, or a move's bundle

	sent, confirmed   time.Duration
	revoking, revoked time.Duration // when the opposite command was first sent, and when it was answered
}

// These functions play the events in which an operator gives a command.

func (r *run) pause(ctx context.Context, e Event) {
	o := r.order(ctx, engine.CommandPause, "", nil)
	r.revoke(ctx, o, e.end(), engine.CommandResume, nil)
}

func (r *run) drain(ctx context.Context, e Event) {
	args := engine.DrainArgs{Broker: r.conditions.Load().ids[e.Broker-1], Accept: r.schedule.Cluster.accepted()}
	o := r.order(ctx, engine.CommandDrain, args.Broker, args)
	r.revoke(ctx, o, e.end(), engine.CommandUndrain, args)
}

func (r *run) move(ctx context.Context, e Event) {
	ids := r.conditions.Load().ids
	d := plan.Decision{Action: plan.Transfer, Source: ids[e.Broker-1], Destination: ids[e.Broker%len(ids)],
		Label: "Success", PulsarReason: plan.Admin, Why: plan.Code{ID: "ASKED", Template: "an operator asked"}.Because()}
	err := r.cluster.With(ctx, func(c *simulate.Cluster) {
		for _, b := range c.BundleTruths() {
			if b.Owner == d.Source && 2*b.Demand > d.MsgRate {
				d.Bundle, d.Topics, d.MsgRate = b.Name, int64(len(b.Topics)), 2*b.Demand
			}
		}
	})
	if err != nil || d.Bundle == "" {
		return
	}
	d.Throughput = d.MsgRate * messageBytes
	d = d.Waiving(r.schedule.Cluster.accepted()...)
	o := r.order(ctx, engine.CommandMove, d.Bundle, engine.MoveArgs{Decisions: []plan.Decision{d}})
	r.record(func(*trace) { o.revoking, o.revoked = now(), now()+orderLife })
}

// order sends a command once. It first waits for the end of an equal order, whose retried opposite would end this one.
func (r *run) order(ctx context.Context, what, subject string, args any) *order {
	stands := func() (found bool) {
		r.record(func(t *trace) {
			found = slices.ContainsFunc(t.orders, func(o *order) bool {
				return o.what == what && o.subject == subject && o.revoked == never
			})
		})
		return found
	}
	for stands() && sleep(ctx, time.Second) == nil {
	}
	o := &order{what: what, subject: subject, sent: now(), confirmed: never, revoking: never, revoked: never}
	r.record(func(t *trace) { t.orders = append(t.orders, o) })
	if answer := r.send(ctx, what, args); answer != nil && answer.Done {
		r.record(func(*trace) { o.confirmed = now() })
	}
	return o
}

// revoke sends an order's opposite from a time on, until a leader answers it.
func (r *run) revoke(ctx context.Context, o *order, at time.Duration, opposite string, args any) {
	for pause := at - now(); sleep(ctx, pause) == nil; pause = answerTime {
		r.record(func(*trace) { o.revoking = min(o.revoking, now()) })
		if r.send(ctx, opposite, args) != nil {
			r.record(func(*trace) { o.revoked = now() })
			return
		}
	}
}

// send returns the leader's answer to a command, or nil if there is none. args may be nil.
func (r *run) send(ctx context.Context, what string, args any) *engine.Answer {
	command := engine.NewCommand(what, "operator", time.Now(), answerTime)
	if args != nil {
		command.Args, _ = json.Marshal(args) // the engine's own types always encode
	}
	record, err := leader.Send(ctx, eventLog{r.operator}, r.cluster, command)
	if err != nil {
		r.note("the operator's %s fails: %v", what, err)
		return nil
	}
	r.note("the leader answers the operator's %s: %s", what, record.Answer.Text)
	return record.Answer
}
