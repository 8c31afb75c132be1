package backend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/ui/dashboard"
	"github.com/ballast-lb/ballast/internal/ui/logtext"
	"github.com/ballast-lb/ballast/topics/event"
)

// pageWait is how long a page waits for the leader's answer.
const pageWait = 15 * time.Second

// Send implements dashboard.Engine.
func (e *Engine) Send(ctx context.Context, c dashboard.Command) (engine.Answer, error) {
	by := cmp.Or(c.By, e.user) + " (API)"
	if c.Bundle != "" {
		return e.order(ctx, c, by)
	}
	if cy := e.hub.Last(); c.What == engine.CommandDrain && cy != nil {
		l := &operate.Live{Session: e.Session, Look: &cluster.Look{Snapshot: cy.Snapshot},
			Orders: engine.State{Drains: map[string]engine.DrainOrder{}}}
		for _, x := range cy.Drains {
			l.Orders.Drains[x.Broker] = engine.DrainOrder{}
		}
		if err := l.CheckDrain(ctx, operate.Drain{Broker: operate.BrokerID(c.Broker), Accept: c.Accept}); err != nil {
			return engine.Answer{}, err
		}
	}
	k := engine.NewCommand(c.What, by, time.Now(), pageWait)
	k.Reason, k.Plan, k.For = c.Reason, c.Plan, c.For
	if c.Broker != "" {
		k = engine.With(k, engine.DrainArgs{Broker: operate.BrokerID(c.Broker), Accept: c.Accept})
	}
	r, err := leader.Send(ctx, e.Topics, e.Admin, k)
	if err != nil {
		return engine.Answer{}, err
	}
	return *r.Answer, operate.NeedsConsent(r.Answer)
}

// order moves, unloads or splits a bundle as the commands of these names do, and tells what came of it.
func (e *Engine) order(ctx context.Context, c dashboard.Command, by string) (engine.Answer, error) {
	cy := e.hub.Last()
	if cy == nil {
		return engine.Answer{}, errors.New("no cluster data yet: try again in a few seconds")
	}
	l := &operate.Live{Session: e.Session, Views: e.views, Look: &cluster.Look{Snapshot: cy.Snapshot, Frozen: cy.Frozen}}
	bundle := c.Bundle
	if topic, _ := e.Admin.TopicNamed(ctx, c.Bundle); topic != "" {
		bundle, _ = e.Admin.BundleOf(ctx, topic) // the plan reports a failure
	}
	if cy.Snapshot.BundleIndex(bundle) >= 0 { // it may have moved since the last cycle
		now, err := e.views.Owner(ctx, bundle, c.Broker)
		if err != nil {
			return engine.Answer{}, err
		}
		if now.Owner == "" || now.State == event.Owned {
			l.Look.Snapshot = cy.Snapshot.WithOwners(map[string]string{bundle: now.Owner})
		}
	}
	o := operate.Order{Execute: true, By: by, Reason: c.Reason, Wait: pageWait / 3, Accept: c.Accept}
	done, err := l.Do(ctx, o, func(l *operate.Live) (ds []plan.Decision, left []plan.LeftOut, err error) {
		switch c.What {
		case dashboard.CommandUnload:
			if _, err := event.ParseBundle(c.Bundle); err != nil { // a namespace has many
				return nil, nil, err
			}
			ds, left, err = l.Unload(ctx, c.Bundle, o.Why())
		case dashboard.CommandSplit:
			ds, left, err = l.Split(ctx, c.Bundle, "", nil, o.Why())
		default:
			ds, left, err = l.Move(ctx, c.Bundle, "to", c.To, o.Why())
		}
		if err == nil && len(ds) > 0 && c.Broker != "" && ds[0].Source != c.Broker {
			err = fmt.Errorf("the bundle is on %s now, not on %s as displayed: nothing was changed",
				ds[0].Source, c.Broker)
		}
		return ds, left, err
	})
	switch {
	case err != nil && ctx.Err() != nil && done == nil:
		return engine.Answer{}, fmt.Errorf("the cluster did not respond in time, so nothing was changed: %w", err)
	case err != nil && ctx.Err() != nil:
		return engine.Answer{Done: true, Begun: true, Text: "Still in flight. The decision log will show the outcome."}, nil
	case err != nil:
		return engine.Answer{}, err
	}
	return answer(done), done.Err()
}

// answer says what came of an order for one bundle, in the words of the decision log.
func answer(o *operate.Result) (a engine.Answer) {
	switch {
	case len(o.Refused) > 0:
		a.Text = fmt.Sprintf("Refused: %s (%s).", o.Refused[0].Why.Readable(), o.Refused[0].Why.Code)
	case len(o.Outcomes) > 0:
		a.Done = o.Outcomes[0].Result == engine.Done
		a.Text = logtext.Line(engine.Record{Kind: engine.KindOutcome, Outcome: &o.Outcomes[0]}) + "."
	default:
		a.Text = "Nothing was done."
	}
	for _, l := range o.LeftOut {
		a.Text += " Note: " + l.Why.Readable() + "."
	}
	if o.Paused {
		a.Text += " " + engine.AllTheSame
	}
	return a
}
