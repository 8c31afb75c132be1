package main

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/ui/opstext"
)

// operation is how an operator's command is carried out.
type operation struct {
	operate.Order
	needs func(broker string) bool // whether to wait for a slow broker before executing; nil = for all
}

func (o *operation) flags(cmd *cobra.Command) {
	o.By, o.Wait = operator(), operateWait
	f := cmd.Flags()
	f.BoolVar(&o.Execute, "execute", false, "execute the plan; the default is a dry run")
	f.StringVar(&o.Reason, "reason", "", reasonUsage)
	if cmd.Name() != "place" { // it only assigns bundles that have no owner
		acceptFlags(f, &o.Accept)
	}
	outputFlag(cmd)
}

const operationExit = `
Without --execute this is a dry run. Exit code: 0 done or nothing to do, 2 a plan was not executed,
1 refused or failed.`

const harmsNote = `
It stops before its first move if that would harm clients in a way that --accept does not name.
`

// operateWait is how long an operator's command waits until the cluster may be judged.
const operateWait = 15 * time.Second

// operate plans with build, checks the plan as the guard does, and carries it out with --execute.
func (a *app) operate(ctx context.Context, o operation,
	build func(*operate.Live) ([]plan.Decision, []plan.LeftOut, error)) error {
	if !o.Execute {
		o.needs = nil // a dry run should be complete rather than quick
	}
	s, err := a.connect(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	l, err := s.LiveFor(ctx, o.needs)
	if err != nil {
		return err
	}
	defer l.End()
	out, err := l.Do(ctx, o.Order, build)
	if out == nil {
		return err
	}
	err = errors.Join(err, a.print(out, func() { opstext.Operation(a.stdout, out, a.wide || l.Draining == "") }))
	failed := slices.ContainsFunc(out.Outcomes, func(x engine.Outcome) bool { return x.Result != engine.Done })
	return cmp.Or(err, out.Err(), operate.Silenced(out), exitIf(len(out.Refused) > 0 || failed, exitError),
		exitIf(len(out.Plan) > 0 && !out.Executed, exitPlanned))
}
