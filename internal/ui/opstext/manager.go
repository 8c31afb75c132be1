package opstext

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/internal/ops/migrate"
	"github.com/ballast-lb/ballast/internal/ops/operate"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Managers prints the load managers in use, grouping identical brokers.
func Managers(w io.Writer, c *migrate.Cluster) {
	type group struct {
		what string
		ids  []string
	}
	var groups []group
	for _, b := range c.Brokers {
		what := fmt.Sprintf("the %s load manager, Pulsar %s", title(b.Runs()), cmp.Or(b.Version, "-"))
		if set := migrate.OfClass(b.Configured); set != b.Runs() {
			what += fmt.Sprintf("; its configuration says %s (%s)", set, cmp.Or(b.Configured, "-"))
		}
		if b.Runs() == migrate.Unknown {
			what = "an unknown load manager: " + b.Error
		}
		at := slices.IndexFunc(groups, func(g group) bool { return g.what == what })
		if at < 0 {
			at = len(groups)
			groups = append(groups, group{what: what})
		}
		groups[at].ids = append(groups[at].ids, b.ID)
	}
	for _, g := range groups {
		slices.SortFunc(g.ids, terminal.Natural)
		fmt.Fprintf(w, "%s %s %s\n", units.Count(len(g.ids), "broker"), runs(len(g.ids)), g.what)
		if len(groups) > 1 {
			fmt.Fprintf(w, "  %s\n", units.SomeOf(g.ids, 6))
		}
	}
	if c.Leader != "" {
		fmt.Fprintf(w, "The leader broker is %s.\n", c.Leader)
	}
}

func title(k migrate.Kind) string {
	name := k.String()
	return strings.ToUpper(name[:1]) + name[1:]
}

func runs(n int) string {
	if n == 1 {
		return "runs"
	}
	return "run"
}

// AllManagers prints the load manager of each broker.
func AllManagers(w io.Writer, c *migrate.Cluster) {
	t := terminal.NewTable(w)
	fmt.Fprintln(t, "BROKER\tLEADER\tVERSION\tRUNS\tLOAD REPORT\tCONFIGURED")
	for _, b := range c.Brokers {
		leads, report := "", string(b.Report)
		if b.ID == c.Leader {
			leads = "*"
		}
		if report == "" {
			report = "none"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\n", b.ID, leads, b.Version, b.Runs(), report, b.Configured)
	}
	t.Flush()
}

// SwitchCheck prints whether a load manager switch is safe, and its steps.
func SwitchCheck(w io.Writer, c migrate.Check) {
	var from []string
	for _, k := range c.From {
		from = append(from, k.String())
	}
	verdict := "would work"
	switch {
	case c.Refused:
		verdict = "is refused"
	case c.Done:
		verdict = "is not needed"
	}
	fmt.Fprintf(w, "A switch from %s to %s %s.\n", strings.Join(from, ", "), c.Name, verdict)
	Findings(w, c.Findings)
	if len(c.Steps) > 0 {
		fmt.Fprintln(w, "\nSteps:")
		for i, step := range c.Steps {
			fmt.Fprintf(w, "  %d. %s\n", i+1, step)
		}
	}
}

// Findings prints findings as a table, nothing when there are none.
func Findings(w io.Writer, findings []migrate.Finding) {
	if len(findings) == 0 {
		return
	}
	fmt.Fprintln(w, "\nFindings:")
	t := terminal.NewTable(w)
	for _, f := range findings {
		text := f.Why.String()
		if f.Broker != "" {
			text = f.Broker + ": " + text
		}
		fmt.Fprintf(t, "  %s\t%s\t%s\n", f.Severity, f.Why.Code, text)
	}
	t.Flush()
}

// Switched prints the result of a load manager switch.
func Switched(w io.Writer, out *operate.Switched) {
	SwitchCheck(w, out.Check)
	switch {
	case out.Verified:
		fmt.Fprintf(w, "\nDone: every broker runs %s, after %.1f s; %d topics were looked up and found.\n", out.To,
			float64(out.Millis)/1000, out.Looked)
	case out.Executed:
		fmt.Fprintf(w, "\nThe value was set, but verification failed:")
		Findings(w, out.Left)
		fmt.Fprintf(w, "\nTo roll back: %s\n", out.Back)
	case !out.Refused && !out.Done:
		fmt.Fprintln(w, "\nDry run: add --execute to apply the change.")
	}
}
