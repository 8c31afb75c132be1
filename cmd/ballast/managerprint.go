package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/internal/ops/migrate"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// printManagers says what brokers run, those that run the same together.
func printManagers(w io.Writer, c *migrate.Cluster) {
	type group struct {
		what string
		ids  []string
	}
	var groups []group
	for _, b := range c.Brokers {
		what := fmt.Sprintf("the %s load manager, Pulsar %s", title(b.Runs()), dash(b.Version))
		if set := migrate.OfClass(b.Configured); set != b.Runs() {
			what += fmt.Sprintf("; its configuration says %s (%s)", set, dash(b.Configured))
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
			fmt.Fprintf(w, "  %s\n", someOf(g.ids, 6))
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

// someOf are names, most of them at most.
func someOf(names []string, most int) string {
	if len(names) <= most+1 {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %s", strings.Join(names[:most], ", "), units.Count(len(names)-most, "other"))
}
