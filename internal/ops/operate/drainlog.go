package operate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// drainLog reads what the leader, or the one after it, does for a drain, from its command on.
type drainLog struct {
	Logger  *slog.Logger
	next    func(context.Context) (engine.Record, error)
	broker  string
	command string // its ID; "" = the first order to drain the broker
	out     *Result
	report  func(DrainProgress)

	progress DrainProgress // as last reported
	reported int64         // Unix ms of that, by the leader's clock
	now      DrainProgress
	frozen   string // why the leader decides nothing, as it was said last

	overload  []Harm // for which the drain is holding still
	heldSince int64  // Unix ms, by the leader's clock
	refusals  refusals
}

// follow reads until the broker is empty or gone.
func (d *drainLog) follow(ctx context.Context) error {
	d.refusals = refusals{}
	for heard := false; ; {
		r, err := d.next(ctx)
		switch {
		case err != nil:
			return err
		case r.Kind == engine.KindCommand && d.ordered(r.Command):
			heard = r.Answer.Done
		case !heard:
		case r.Kind == engine.KindCommand && r.Command.What == engine.CommandUndrain && r.Answer.Done:
			var args engine.DrainArgs
			if json.Unmarshal(r.Command.Args, &args) == nil && args.Broker == d.broker {
				if args.Decommission {
					d.out.Gone = true
					return nil
				}
				return fmt.Errorf("%s ended the drain of %s before it was empty: %s", r.Command.By, d.broker,
					cmp.Or(r.Command.Reason, "-"))
			}
		case r.Kind == engine.KindOutcome && r.Outcome.Decision.Source == d.broker &&
			r.Outcome.Decision.Is(plan.Drain):
			x := *r.Outcome
			d.out.Plan, d.out.Outcomes = append(d.out.Plan, x.Decision), append(d.out.Outcomes, x)
			if x.Moved() {
				d.now = DrainProgress{Moved: d.now.Moved + 1, Remaining: max(d.now.Remaining-1, 0)}
				d.show(r.At)
			}
			if x.Result != engine.Done {
				d.Logger.Info("a bundle did not leave as planned", "bundle", x.Decision.Bundle, "result", x.Result, "why", x.Why)
			}
			if len(x.Absent) > 0 {
				d.Logger.Warn(engine.DescribeAbsent(x.Absent), "bundle", x.Decision.Bundle)
			}
			if d.refusals.note(x, r.At) {
				return d.refused(x)
			}
		case r.Kind == engine.KindOutcome && r.Outcome.Moved() && r.Outcome.Decision.Action != plan.Split:
			d.out.Meanwhile = append(d.out.Meanwhile, r.Outcome.Decision)
		case r.Kind == engine.KindPlan:
			if over, err := d.cycle(r); over || err != nil {
				return cmp.Or(err, d.unserved())
			}
		}
	}
}

// ordered reports whether a command is the one that began the drain.
func (d *drainLog) ordered(k *engine.Command) bool {
	var args engine.DrainArgs
	if d.command == "" && k.What == engine.CommandDrain && json.Unmarshal(k.Args, &args) == nil &&
		args.Broker == d.broker {
		d.command = k.ID
	}
	return k.ID == d.command
}

// ErrUnserved is wrapped by the error of a drain that emptied its broker, but left bundles unserved.
var ErrUnserved = errors.New("not served after the drain")

// unserved returns an error if the last move of some bundle left it unserved.
func (d *drainLog) unserved() error {
	last := map[string]engine.Outcome{}
	for _, x := range d.out.Outcomes {
		if x.Moved() || x.Unserved {
			last[x.Decision.Bundle] = x
		}
	}
	maps.DeleteFunc(last, func(_ string, x engine.Outcome) bool { return !x.Unserved })
	if len(last) == 0 {
		return nil
	}
	first := slices.Min(slices.Collect(maps.Keys(last)))
	return fmt.Errorf("%s %w, first %s: %s; run ballast doctor, then ballast move", units.Count(len(last), "bundle"),
		ErrUnserved, first, last[first].Why)
}

// cycle takes in what a cycle says of the drain, and says whether that is over.
func (d *drainLog) cycle(r engine.Record) (over bool, err error) {
	causes := r.Frozen
	if r.Plan != nil && placement.IsOutage(r.Plan.Outcome.Code) {
		causes = []plan.Reason{r.Plan.Outcome}
	}
	if len(causes) > 0 {
		clear(d.refusals)
	}
	if now := codes(causes); now != d.frozen {
		if d.frozen = now; now != "" {
			d.Logger.Warn("the drain is waiting: the leader cannot plan moves now", "codes", now, "why", causes[0].String())
		}
	}
	at := slices.IndexFunc(r.Drains, func(x engine.Drained) bool { return x.Broker == d.broker })
	if at < 0 || r.Unchanged {
		return false, d.awaitHeadroom(r.At)
	}
	listed := map[string]bool{} // the strategy lists the bundles that it must not move, too
	d.out.LeftOut = slices.DeleteFunc(r.LeftOut, func(l plan.LeftOut) bool {
		if l.Broker != d.broker || l.Why.Code == engine.DrainStands.ID || listed[l.Bundle+l.Why.Code] {
			return true
		}
		listed[l.Bundle+l.Why.Code] = true
		return false
	})
	d.warn(r.Plan)
	x := r.Drains[at]
	d.now.Remaining = x.Leave + x.Wait
	d.show(r.At)
	d.noteHeadroom(r.At)
	switch {
	case len(x.Stuck) > 0:
		return false, d.stuck(x.Stuck)
	case x.Gone:
		d.out.Gone = true
	}
	return x.Empty(), d.awaitHeadroom(r.At)
}

// headroomPatience is how long a drain is followed while it holds still. Clients that reconnect cause a brief peak.
const headroomPatience = 2 * time.Minute

// noteHeadroom notes whether the drain is holding still for lack of headroom, at a time in Unix ms.
func (d *drainLog) noteHeadroom(at int64) {
	i := slices.IndexFunc(d.out.LeftOut, func(l plan.LeftOut) bool { return l.Why.Code == drain.Hot.ID })
	if i < 0 {
		d.overload = nil
		return
	}
	why := d.out.LeftOut[i].Why
	if d.overload == nil {
		d.heldSince = at
		d.Logger.Warn("the drain is waiting for headroom; --accept overload continues it", "code", why.Code,
			"why", why.String())
	}
	d.overload = []Harm{{Accept: plan.Overload, Why: why}}
}

// awaitHeadroom returns an error once the drain has held still for too long.
func (d *drainLog) awaitHeadroom(at int64) error {
	if d.overload == nil || at-d.heldSince < headroomPatience.Milliseconds() {
		return nil
	}
	return d.stop(d.overload...)
}

// stop returns an error if bundles stay for lack of consent. It names them, with their harms and some more.
func (d *drainLog) stop(harms ...Harm) error {
	var stay []string
	for _, l := range d.out.LeftOut {
		harm := engine.HarmOf(l.Why)
		if harm != "" {
			harms = append(harms, Harm{Accept: harm, Topic: topicOf(l.Why), Bundle: l.Bundle, Why: l.Why})
		}
		if harm != "" || l.Why.Code == drain.Hot.ID {
			stay = append(stay, l.Bundle)
		}
	}
	d.out.Harms = harms
	return Stop(fmt.Sprintf("%s is not empty: %s cannot leave", d.broker, someOf(stay)), harms)
}

// topicOf returns the topic that a reason is about, or "".
func topicOf(why plan.Reason) string {
	if i := slices.IndexFunc(why.Numbers, func(n plan.Number) bool { return n.Name == "topic" }); i >= 0 {
		return why.Numbers[i].Text
	}
	return ""
}

// warn reports each broker that the drain overloads, that it avoids or that has unexplained usage, and what
// its moves cost their clients, once.
func (d *drainLog) warn(p *plan.Plan) {
	if p == nil {
		return
	}
	leaving := slices.DeleteFunc(slices.Clone(p.Decisions), func(x plan.Decision) bool { return x.Source != d.broker })
	for _, l := range engine.Warnings(leaving, d.out.Advice) {
		d.out.Advice = append(d.out.Advice, l)
		d.Logger.Warn(l.Why.String(), "code", l.Why.Code, "bundle", l.Bundle)
	}
	for _, hot := range p.Advice {
		known := slices.ContainsFunc(d.out.Advice, func(l plan.LeftOut) bool {
			return l.Broker == hot.Broker && l.Why.Code == hot.Why.Code
		})
		code := hot.Why.Code
		if (code == drain.Hot.ID || code == loadmodel.AssumedToMove.ID || placement.IsFault(code)) && !known {
			d.out.Advice = append(d.out.Advice, hot)
			d.Logger.Warn(hot.Why.String(), "code", hot.Why.Code)
		}
	}
}

// progressEvery is the least time between two progress reports.
const progressEvery = 2 * time.Second

// show reports new progress at a time in Unix ms.
func (d *drainLog) show(at int64) {
	if d.report != nil && d.now.Remaining > 0 && d.now != d.progress && at-d.reported >= progressEvery.Milliseconds() {
		d.progress, d.reported = d.now, at
		d.report(d.now)
	}
}

// stuck says which bundles do not leave, and what may be done about it.
func (d *drainLog) stuck(names []string) error {
	if err := d.stop(); err != nil {
		return err
	}
	list := someOf(names)
	for _, l := range d.out.LeftOut {
		if l.Why.Code == drain.NoHealthyBroker.ID || l.Why.Code == engine.Unloadable.ID {
			return fmt.Errorf("%s is not empty: %s cannot leave: %s", d.broker, list, l.Why)
		}
	}
	return fmt.Errorf("%s is not empty: %s repeatedly failed to move: %s; see ballast explain",
		d.broker, units.Count(len(names), "bundle"), list)
}

// codes are the codes of reasons, in one text.
func codes(reasons []plan.Reason) string {
	var list []string
	for _, r := range reasons {
		list = append(list, r.Code)
	}
	return strings.Join(list, " ")
}
