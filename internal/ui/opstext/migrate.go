package opstext

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/internal/ops/migrate"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Migration prints a migration plan. Identical restarts are collapsed unless all is set.
func Migration(w io.Writer, m migrate.Migration, all bool) {
	switch {
	case m.Done && !m.Ready:
		fmt.Fprintln(w, "\nThe cluster runs the Extensible load manager, but needs cleanup.")
	case m.Done:
		fmt.Fprintln(w, "\nThe cluster runs the Extensible load manager: nothing is left to do.")
	case m.Ready:
		fmt.Fprintln(w, "\nThe cluster is ready to migrate to the Extensible load manager.")
	default:
		fmt.Fprintln(w, "\nThe cluster is not ready to migrate: some prerequisites are not met.")
	}
	Findings(w, m.Findings)
	for i := 0; i < len(m.Steps); i++ {
		step := m.Steps[i]
		fmt.Fprintf(w, "\n%d. %s\n", i+1, step.Title)
		for _, do := range step.Do {
			fmt.Fprintf(w, "     %s\n", strings.ReplaceAll(do, "\n", " "))
		}
		for _, watch := range step.Watch {
			fmt.Fprintf(w, "   watch: %s\n", watch)
		}
		if step.Stop != "" {
			fmt.Fprintf(w, "   stop:  %s\n", step.Stop)
		}
		var alike []string
		for !all && i+1 < len(m.Steps) && sameRestart(step, m.Steps[i+1]) {
			i++
			alike = append(alike, m.Steps[i].Restarts)
		}
		if len(alike) > 0 {
			slices.SortFunc(alike, terminal.Natural)
			fmt.Fprintf(w, "\n   Repeat, one broker at a time, for %s\n", units.SomeOf(alike, 6))
		}
	}
}

// sameRestart says whether two steps restart a broker each, in the same way.
func sameRestart(a, b migrate.MigrationStep) bool {
	of := func(s migrate.MigrationStep) string {
		text := strings.Join(slices.Concat(s.Do, s.Watch, []string{s.Stop}), "\n")
		return strings.ReplaceAll(text, s.Restarts, "BROKER")
	}
	return a.Restarts != "" && b.Restarts != "" && of(a) == of(b)
}
