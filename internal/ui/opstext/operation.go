// Package opstext prints the results of the commands in internal/ops as tables and sentences.
package opstext

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/drain"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Operation prints the plan or the outcomes of a manual operation. all includes the bundles that never move.
func Operation(w io.Writer, o *operate.Result, all bool) {
	if o.Topic != nil {
		fmt.Fprintf(w, "Topic %s is in bundle %s.\n\n", o.Topic.Name, o.Topic.Bundle)
	}
	t := terminal.NewTable(w)
	dryRun := !o.Executed && len(o.Harms) == 0 // the error about harms says that nothing was changed
	planned, result := o.Plan, ""
	if o.Executed || len(o.Refused) > 0 {
		result = "RESULT"
	}
	if len(planned) > 12 && !o.Executed {
		terminal.Moves(w, terminal.Names{}, planned, 12)
		if dryRun {
			fmt.Fprintln(w, "\nDry run: nothing was changed. Add --execute to proceed, or -o json to list each bundle.")
		}
		planned = nil
	}
	if len(planned)+len(o.Refused) > 0 {
		fmt.Fprintln(t, "ACTION\tBUNDLE\tFROM\tTO\tTRAFFIC\tTOPICS\t"+result)
	}
	row := func(d plan.Decision, what string) {
		to := cmp.Or(d.Destination, "(the cluster chooses)")
		if d.Topic != "" {
			d.Bundle, to = d.Topic, "(stays)"
		}
		if d.Action == plan.Split {
			to = strings.Join(slices.Concat(d.Boundaries, d.Receivers), " ")
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%d\t%s\n", d.Action, d.Bundle, cmp.Or(d.Source, "-"), cmp.Or(to, "-"),
			units.Rate(d.Throughput), d.Topics, what)
	}
	for i, d := range planned {
		what := ""
		switch {
		case i < len(o.Outcomes):
			x := o.Outcomes[i]
			what = strings.TrimSpace(fmt.Sprintf("%s after %s %s", x.Result,
				units.Duration(time.Duration(x.Millis)*time.Millisecond), x.Why))
		case o.Executed:
			what = "no result"
		}
		row(d, what)
	}
	for _, r := range o.Refused {
		if harm := engine.HarmOf(r.Why); harm != "" && len(o.Harms) > 0 { // the error has the details
			row(r.Decision, "REFUSED: needs --accept "+string(harm))
		} else {
			row(r.Decision, "REFUSED: "+r.Why.Code+" "+r.Why.Readable())
		}
	}
	t.Flush()
	if len(planned) > 0 && dryRun {
		fmt.Fprintln(w, "\nDry run: nothing was changed. Add --execute to proceed.")
	}
	if o.Paused {
		fmt.Fprintln(w, "\n"+engine.AllTheSame)
	}
	switch stuck := slices.IndexFunc(o.LeftOut, operate.Nowhere); {
	case len(o.Plan)+len(o.Refused) > 0:
	case stuck >= 0:
		fmt.Fprintf(w, "No bundle can move: %s.\n", o.LeftOut[stuck].Why.Readable())
	case slices.ContainsFunc(o.LeftOut, drain.Waits):
		fmt.Fprintln(w, "No move can be planned yet, but bundles may remain.")
	default:
		fmt.Fprintln(w, "Nothing to do.")
	}
	terminal.Reasons(w, "Skipped", skipped(o.LeftOut, all))
	terminal.Reasons(w, "Advice", o.Advice)
}
