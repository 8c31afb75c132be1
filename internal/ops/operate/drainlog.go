package operate

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/pulsar/connect"
	"github.com/ballast-lb/ballast/internal/util/units"
	"github.com/ballast-lb/ballast/topics"
)

// drainLog reads what the leader, or the one after it, does for a drain, from its command on.
type drainLog struct {
	*connect.Cluster
	broker  string
	command string // id
	out     *Result
	told    string // how far it is, as it was said last
	frozen  string // why the leader decides nothing, as it was said last
}

// follow reads until the broker is empty or gone.
func (d *drainLog) follow(ctx context.Context, sub topics.Subscription) error {
	for heard := false; ; {
		r, err := leader.Next(ctx, d.Admin, sub)
		switch {
		case err != nil:
			return err
		case r.Kind == engine.KindCommand && r.Command.ID == d.command:
			heard = true
		case !heard:
		case r.Kind == engine.KindCommand && r.Command.What == engine.CommandUndrain && r.Answer.Done:
			var args engine.DrainArgs
			if json.Unmarshal(r.Command.Args, &args) == nil && args.Broker == d.broker {
				return fmt.Errorf("%s ended the drain of %s before it was empty: %s", r.Command.By, d.broker,
					cmp.Or(r.Command.Reason, "-"))
			}
		case r.Kind == engine.KindOutcome && r.Outcome.Decision.Source == d.broker &&
			r.Outcome.Decision.Why.Code == drain.Leaves.ID:
			x := *r.Outcome
			d.out.Plan, d.out.Outcomes = append(d.out.Plan, x.Decision), append(d.out.Outcomes, x)
			if x.Result != engine.Done {
				d.Logger.Info("a bundle did not leave as planned", "bundle", x.Decision.Bundle, "result", x.Result, "why", x.Why)
			}
		case r.Kind == engine.KindPlan:
			if over, err := d.cycle(r); over || err != nil {
				return err
			}
		}
	}
}

// cycle takes in what a cycle says of the drain, and says whether that is over.
func (d *drainLog) cycle(r engine.Record) (over bool, err error) {
	if now := codes(r.Frozen); now != d.frozen {
		if d.frozen = now; now != "" {
			d.Logger.Warn("the drain waits: the leader decides nothing now", "codes", now, "why", r.Frozen[0].String())
		}
	}
	at := slices.IndexFunc(r.Drains, func(x engine.Drained) bool { return x.Broker == d.broker })
	if at < 0 {
		return false, nil
	}
	d.out.LeftOut = slices.DeleteFunc(r.LeftOut, func(l plan.LeftOut) bool {
		return l.Broker != d.broker ||
			l.Why.Code == engine.DrainStands.ID
	})
	x := r.Drains[at]
	now := fmt.Sprintf("%s moved, %d to go", units.Count(len(d.out.Outcomes), "bundle"), x.Leave+x.Wait)
	if now != d.told {
		d.told = now
		d.Logger.Info(now)
	}
	switch {
	case len(x.Stuck) > 0:
		return false, d.stuck(x.Stuck)
	case x.Gone:
		d.Logger.Info("the broker has left the registry", "broker", d.broker)
	}
	return x.Empty(), nil
}

// stuck says which bundles do not leave, and what may be done about it.
func (d *drainLog) stuck(names []string) error {
	const most = 10 // that are named
	list := strings.Join(names[:min(len(names), most)], ", ")
	if more := len(names) - most; more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return fmt.Errorf("%s is not empty: %d bundles come back or do not leave: %s; what came of each move says why",
		d.broker, len(names), list)
}

// codes are the codes of reasons, in one text.
func codes(reasons []plan.Reason) string {
	var list []string
	for _, r := range reasons {
		list = append(list, r.Code)
	}
	return strings.Join(list, " ")
}
