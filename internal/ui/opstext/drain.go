package opstext

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/pulsar/precheck"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/units"
	"github.com/ballast-lb/ballast/topics/event"
)

// Drained prints the result of a drain: the moves that did not go as planned (every move with all), the bundles
// that stay, and a summary. Of the advice, which the drain has logged as it arose, it repeats the roles that stay.
// finished means that the drain was followed to its end.
func Drained(w io.Writer, broker string, out *operate.Result, finished, all bool) {
	listed := operate.Result{Executed: true}
	var moved []plan.Decision
	received := map[string]int{}
	for _, x := range out.Outcomes {
		if all || x.Result != engine.Done && x.Result != engine.Skipped {
			listed.Plan, listed.Outcomes = append(listed.Plan, x.Decision), append(listed.Outcomes, x)
		}
		if x.Moved() {
			moved = append(moved, x.Decision)
			received[cmp.Or(x.Owner, "(no owner yet)")]++
		}
	}
	if len(listed.Plan) > 0 {
		Operation(w, &listed, all)
	}
	terminal.Reasons(w, "Skipped", skipped(out.LeftOut, all))
	if !out.Gone {
		terminal.Reasons(w, "Elected roles", slices.DeleteFunc(slices.Clone(out.Advice), func(l plan.LeftOut) bool {
			return l.Why.Code != precheck.ControllersStay.ID && l.Why.Code != precheck.ElectedCoordinatorsStay.ID
		}))
	}
	if len(received) > 0 {
		fmt.Fprintln(w)
		t := terminal.NewTable(w)
		fmt.Fprintln(t, "DESTINATION\tBUNDLES")
		for _, id := range slices.Sorted(maps.Keys(received)) {
			fmt.Fprintf(t, "%s\t%d\n", id, received[id])
		}
		t.Flush()
	}
	state := "is empty"
	switch {
	case out.Gone:
		state = "left the cluster"
	case !finished || slices.ContainsFunc(out.LeftOut, operate.Nowhere):
		state = "is not empty"
	}
	fmt.Fprintf(w, "\n%s %s: moved %s (%s) in %s.\n", broker, state, units.Count(len(moved), "bundle"),
		terminal.Total(moved), units.Duration(time.Duration(out.Millis)*time.Millisecond))
	if len(out.Meanwhile) > 0 {
		fmt.Fprintf(w, "Meanwhile the leader moved %s (%s); see ballast log.\n",
			units.Count(len(out.Meanwhile), "other bundle"), terminal.Total(out.Meanwhile))
	}
}

// skipped returns the entries worth showing. Unless all is set, it omits the heartbeat, SLA and system bundles that
// every drain leaves on its broker.
func skipped(list []plan.LeftOut, all bool) []plan.LeftOut {
	return slices.DeleteFunc(slices.Clone(list), func(l plan.LeftOut) bool {
		return !all && l.Bundle != "" && l.Why.Code == policy.Unmanaged(event.NamespaceOf(l.Bundle), nil).Code
	})
}
