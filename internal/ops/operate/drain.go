package operate

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/ops/inspect"
	"github.com/ballast-lb/ballast/internal/util/brokername"
	"github.com/ballast-lb/ballast/internal/util/units"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// Drain is the order to empty a broker, and how that is followed.
type Drain struct {
	Broker     string
	Also       []string // other brokers that are drained: nothing is moved to them
	Prefer     []string // see engine.DrainArgs
	More       int      // brokers that are drained after this one
	By, Reason string
	Wait       time.Duration // for the leader's answer
	Follow     time.Duration // how long the drain is followed; 0 = until the broker is empty
	Hold       time.Duration // how long to stay after the broker is empty
	Stands     bool          // the order outlives its sender also while nobody governs

	Owner        string        // see engine.DrainArgs
	Decommission bool          // likewise
	Accept       []plan.Waiver // likewise
	// Progress is called every few seconds while bundles leave; nil logs it.
	Progress func(DrainProgress)
}

// DrainProgress counts the bundles of a drain.
type DrainProgress struct{ Moved, Remaining int }

// String returns the progress as a phrase.
func (p DrainProgress) String() string {
	return fmt.Sprintf("%d of %s moved", p.Moved, units.Count(p.Moved+p.Remaining, "bundle"))
}

// Tell checks the drain for harms and gives the leader the order. It does not wait until the broker is empty.
func (d *Drain) Tell(ctx context.Context, s *Session) (engine.Record, *Result, error) {
	out := &Result{Plan: []plan.Decision{}}
	if err := s.checkDrains(ctx, []Drain{*d}, []*Result{out}); err != nil {
		return engine.Record{}, out, err
	}
	r, err := d.start(ctx, s, out)
	return r, out, err
}

// start gives the leader the order, and notes in the result whether it has refused for lack of consent.
func (d *Drain) start(ctx context.Context, s *Session, out *Result) (engine.Record, error) {
	if d.Decommission && !strings.Contains(d.Broker, ":") { // a short name that the registry no longer has
		orders, err := s.Ordered(ctx)
		if err != nil {
			return engine.Record{}, err
		}
		if d.Broker, err = brokername.Resolve("BROKER", d.Broker, slices.Sorted(maps.Keys(orders.Drains))); err != nil {
			return engine.Record{}, err
		}
	}
	r, err := d.tell(ctx, s, engine.CommandDrain)
	if stop, ok := errors.AsType[*HarmError](NeedsConsent(r.Answer)); ok {
		out.Harms, err = stop.Harms, stop
	}
	out.Executed = len(out.Harms) == 0
	return r, err
}

// tell gives the leader a command about the drain.
func (d *Drain) tell(ctx context.Context, s *Session, what string) (engine.Record, error) {
	args := engine.DrainArgs{Broker: BrokerID(d.Broker), More: d.More, Owner: d.Owner, Decommission: d.Decommission,
		Prefer: d.Prefer, Accept: d.Accept,
		AllowTopicLoss: slices.Contains(d.Accept, plan.TopicLoss)} // for a leader of release 1.4
	for _, id := range d.Also {
		args.Also = append(args.Also, BrokerID(id))
	}
	lowers := what == engine.CommandDrain && d.Decommission && d.Owner == ""
	if lowers {
		var err error
		if args.Brokers, err = Kept(ctx, s, "the expected broker count is unknown", inspect.Wanted); err != nil {
			return engine.Record{}, err
		}
	}
	k := command(what, d.By, d.Reason, d.Wait, args)
	r, err := s.Tell(ctx, k)
	if err == nil && lowers && r.Answer.Expected == 0 {
		err = fmt.Errorf("%s is draining, but the leader %s is too old for --decommission: upgrade it and retry",
			args.Broker, r.Instance)
	}
	return r, err
}

// ExpectBrokers sets the expected broker count, also while no process is leading, and returns the leader's answer.
func (s *Session) ExpectBrokers(ctx context.Context, count int, o Order) (text string, err error) {
	err = s.led(ctx, nil, func(ctx context.Context, _ bool) error {
		k := command(engine.CommandExpect, o.By, o.Reason, o.Wait, engine.ExpectArgs{Brokers: count})
		r, err := s.Tell(ctx, k)
		if err == nil {
			text = r.Answer.Text
		}
		return err
	})
	return text, err
}

// Drain has the leader empty a broker, and follows that in the decision log until nothing is left that may leave it.
// Where this process has to lead for it, the drain ends with it, unless it stands. There is a result beside an error,
// too.
func (s *Session) Drain(ctx context.Context, d Drain) (*Result, error) {
	out, err := s.DrainTogether(ctx, d)
	return out[0], err
}

// DrainTogether is Drain for several brokers at once. None starts if one would harm clients without consent. It stops
// following them at the first error.
func (s *Session) DrainTogether(ctx context.Context, drains ...Drain) ([]*Result, error) {
	out := make([]*Result, len(drains))
	for i := range out {
		out[i] = &Result{Plan: []plan.Decision{}}
	}
	if err := s.checkDrains(ctx, drains, out); err != nil {
		return out, err
	}
	return out, s.led(ctx, nil, func(ctx context.Context, alone bool) error {
		g, ctx := errgroup.WithContext(ctx)
		for i, d := range drains {
			g.Go(func() error { return s.drainLed(ctx, alone, d, out[i]) })
		}
		return g.Wait()
	})
}

// drainLed is one drain under a leader. alone means that this process is the leader.
func (s *Session) drainLed(ctx context.Context, alone bool, d Drain, out *Result) error {
	if config, err := s.Admin.RuntimeConfig(ctx); alone && err == nil && engine.BuiltInShedding(config) {
		s.Logger.Warn("built-in shedding is enabled: it can move bundles to the draining broker", "broker", d.Broker)
	}
	ordered, err := s.drain(ctx, &d, out)
	id := BrokerID(d.Broker)
	switch {
	case !ordered:
		return err
	case !alone:
		return interrupted(ctx, err, false, "%s is not empty yet; the leader continues the drain until "+
			"ballast undrain %[1]s", id)
	case d.Stands || d.Decommission:
		return interrupted(ctx, err, false, "%s is not empty; the next leader continues the drain until "+
			"ballast undrain %[1]s", id)
	}
	d.Reason = "the command that drained it has ended"
	r, failed := d.tell(context.WithoutCancel(ctx), s, engine.CommandUndrain)
	if failed != nil && r.Answer == nil { // a refusal means that the drain never started
		err = errors.Join(err, failed)
		return interrupted(ctx, err, false, "%s is not empty, and may stay drained until ballast undrain %[1]s", id)
	}
	return interrupted(ctx, err, false, "%s is not empty; the drain has ended, so it can receive bundles again", id)
}

// drain gives the leader the order, and follows it. ordered says whether the leader may have taken it.
func (s *Session) drain(ctx context.Context, d *Drain, out *Result) (ordered bool, err error) {
	sub, err := s.Topics.Subscribe(ctx, topics.Decisions, topics.SubscribeOptions{From: topics.Latest})
	if err != nil {
		return false, fmt.Errorf("read %s: %w", topics.Decisions, err)
	}
	defer sub.Close()
	answer, err := d.start(ctx, s, out)
	if err != nil {
		return errors.Is(err, leader.ErrNoAnswer) || ctx.Err() != nil, err
	}
	s.Logger.Info(answer.Answer.Text)
	id := BrokerID(d.Broker)
	log := &drainLog{Logger: s.Logger, command: answer.Command.ID, out: out,
		next: func(ctx context.Context) (engine.Record, error) { return leader.Next(ctx, s.Admin, sub) }}
	if err := d.await(ctx, log); err != nil {
		return true, err
	}
	for _, l := range s.BrokerBound(ctx, id) {
		if !slices.ContainsFunc(out.LeftOut, func(known plan.LeftOut) bool { return known.Bundle == l.Bundle }) {
			out.LeftOut = append(out.LeftOut, l)
		}
	}
	if d.Hold > 0 {
		s.Logger.Info(id+" is empty", "held for", d.Hold)
		_ = cluster.SystemClock{}.Sleep(ctx, d.Hold) // stopped by the user, it has held for long enough
	}
	return true, nil
}

// Observe follows a drain that was ordered by other means. next returns the decision log's records, from before that
// order on. There is a result beside an error, too.
func (d *Drain) Observe(ctx context.Context, next func(context.Context) (leader.Stored, error),
	logger *slog.Logger) (*Result, error) {
	out := &Result{Executed: true, Plan: []plan.Decision{}}
	err := d.await(ctx, &drainLog{Logger: logger, out: out, next: func(ctx context.Context) (engine.Record, error) {
		r, err := next(ctx)
		if err != nil {
			return r.Record, fmt.Errorf("the drain continues, but cannot be followed: %w", err)
		}
		cluster.Progressed(ctx)
		return r.Record, nil
	}})
	return out, interrupted(ctx, err, true, "%s is not empty yet; the leader continues the drain until "+
		"ballast undrain %[1]s", BrokerID(d.Broker))
}

// await follows the decision log until the broker is empty, for at most d.Follow.
func (d *Drain) await(ctx context.Context, log *drainLog) error {
	following, cancel := ctx, context.CancelFunc(func() {})
	if d.Follow > 0 {
		following, cancel = context.WithTimeout(ctx, d.Follow)
	}
	defer cancel()
	if log.broker, log.report = BrokerID(d.Broker), d.Progress; log.report == nil {
		log.report = func(p DrainProgress) { log.Logger.Info(log.broker + " is draining: " + p.String()) }
	}
	began := time.Now()
	err := log.follow(following)
	log.out.Millis = time.Since(began).Milliseconds()
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil && following.Err() != nil:
		return fmt.Errorf("%s is not empty after %v (--follow): the drain continues; ballast undrain ends it",
			log.broker, d.Follow)
	}
	return err
}

// BrokerBound returns the broker's own namespaces, which are on no ownership log and never leave it.
func (s *Session) BrokerBound(ctx context.Context, id string) (out []plan.LeftOut) {
	names, err := inspect.Served(ctx, s.Cluster, id)
	if err != nil {
		return nil // they are named for completeness
	}
	for _, name := range names {
		if event.IsBrokerBound(name) {
			out = append(out, plan.LeftOut{Bundle: name, Broker: id, Why: policy.BrokerNamespace.Because(plan.S("namespace",
				event.NamespaceOf(name)))})
		}
	}
	return out
}

// Undrain ends a drain, also while nobody governs, and says what became of it.
func (s *Session) Undrain(ctx context.Context, d Drain) (text string, err error) {
	there, err := s.leads(ctx)
	if err != nil {
		return "", err
	}
	d.Broker = BrokerID(d.Broker)
	orders, err := inspect.Orders(ctx, s.Topics)
	if err != nil {
		return "", err
	}
	drained := slices.Sorted(maps.Keys(orders.Drains)) // one that is away is in no registry
	if d.Broker, err = brokername.Resolve("BROKER", d.Broker, drained); err != nil {
		return "", err
	}
	if !slices.Contains(drained, d.Broker) {
		ids, err := s.Admin.BrokerIDs(ctx)
		if err != nil {
			return "", err
		}
		if d.Broker, err = brokername.Resolve("BROKER", d.Broker, ids); err != nil {
			return "", err
		}
		if !slices.Contains(ids, d.Broker) {
			return "", inspect.NotRegistered("BROKER", d.Broker, ids)
		}
		if !there { // a leader may have an order that it has not written down yet
			return d.Broker + " is not drained: it can already receive bundles", nil
		}
	}
	err = s.led(ctx, nil, func(ctx context.Context, alone bool) error {
		r, err := d.tell(ctx, s, engine.CommandUndrain)
		if err != nil {
			return err
		}
		text = r.Answer.Text
		if alone {
			text += "; recorded for the next leader"
		}
		return nil
	})
	return text, err
}
