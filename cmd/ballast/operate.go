package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// operation is how an operator's command is carried out.
type operation struct {
	operate.Order
	output string
	needs  func(broker string) bool // whether to wait for a slow broker before executing; nil = for all
}

func (o *operation) flags(cmd *cobra.Command) {
	o.By, o.Wait = operator(), operateWait
	f := cmd.Flags()
	f.BoolVar(&o.Execute, "execute", false, "execute the plan; the default is a dry run")
	f.StringVar(&o.Reason, "reason", "", reasonUsage)
	outputFlag(f, &o.output)
	cmd.PreRunE = func(*cobra.Command, []string) error { return checkOutput(o.output) }
}

const operationExit = `
Without --execute this is a dry run. Exit code: 0 done or nothing to do, 2 a plan was not executed,
1 refused or failed.`

// unanswered is the error of a command whose exit code is an answer, and 0 the good one: stopped by the user before its
// end it has not given it.
func unanswered(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return exitCode(exitError)
	}
	return err
}

// operateWait is how long an operator's command waits until the cluster may be judged.
const operateWait = 15 * time.Second

// operate plans with build, checks the plan as the guard does, and carries it out with --execute.
func (a *app) operate(ctx context.Context, o operation,
	build func(*operate.Live) ([]plan.Decision, []plan.LeftOut, error)) error {
	if !o.Execute {
		o.needs = nil // a dry run should be complete rather than quick
	}
	l, end, err := a.live(ctx, o.needs)
	if err != nil {
		return unanswered(ctx, err)
	}
	defer end()
	out, err := l.Do(ctx, o.Order, build)
	if out == nil {
		return unanswered(ctx, err)
	}
	if o.output != "table" {
		err = errors.Join(err, a.encode(o.output, out))
	} else {
		printOperated(a.stdout, out)
	}
	switch failed := slices.ContainsFunc(out.Outcomes, func(x engine.Outcome) bool { return x.Result != engine.Done }); {
	case err != nil:
		return unanswered(ctx, err)
	case len(out.Refused) > 0 || failed:
		return exitCode(exitError)
	case len(out.Plan) > 0 && !out.Executed:
		return exitCode(exitPlanned)
	}
	return nil
}

func printOperated(w io.Writer, o *operate.Result) {
	t := terminal.NewTable(w)
	planned, result := o.Plan, ""
	if o.Executed || len(o.Refused) > 0 {
		result = "RESULT"
	}
	if len(planned) > 12 && !o.Executed {
		terminal.Moves(w, terminal.Names{}, planned, 12)
		fmt.Fprintln(w, "\nNothing was changed: --execute does it, -o json lists each bundle.")
		planned = nil
	}
	if len(planned)+len(o.Refused) > 0 {
		fmt.Fprintln(t, "ACTION\tBUNDLE\tFROM\tTO\tTRAFFIC\tTOPICS\t"+result)
	}
	row := func(d plan.Decision, what string) {
		to := cmp.Or(d.Destination, "(the cluster chooses)")
		if d.Action == plan.Split {
			to = strings.Join(d.Boundaries, " ")
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%d\t%s\n", d.Action, d.Bundle, dash(d.Source), dash(to), units.Rate(d.Throughput),
			d.Topics, what)
	}
	for i, d := range planned {
		what := ""
		switch {
		case i < len(o.Outcomes):
			x := o.Outcomes[i]
			what = strings.TrimSpace(fmt.Sprintf("%s after %s %s", x.Result,
				units.Duration(time.Duration(x.Millis)*time.Millisecond), x.Why))
		case o.Executed:
			what = "not begun"
		}
		row(d, what)
	}
	for _, r := range o.Refused {
		row(r.Decision, "REFUSED: "+r.Why.Code+" "+r.Why.Readable())
	}
	t.Flush()
	if len(planned) > 0 && !o.Executed {
		fmt.Fprintln(w, "\nNothing was changed: --execute does it.")
	}
	if o.Paused {
		fmt.Fprintln(w, "\n"+engine.AllTheSame)
	}
	switch stuck := slices.IndexFunc(o.LeftOut, nowhere); {
	case len(o.Plan)+len(o.Refused) > 0:
	case stuck >= 0:
		fmt.Fprintf(w, "Nothing can leave: %s.\n", o.LeftOut[stuck].Why.Readable())
	default:
		fmt.Fprintln(w, "Nothing to do.")
	}
	terminal.Reasons(w, "Left out", o.LeftOut)
	terminal.Reasons(w, "Advice", o.Advice)
}
