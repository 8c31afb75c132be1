package replayreport

import (
	"fmt"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	"github.com/ballast-lb/ballast/internal/sim/replay"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Text is the report for a terminal, the verdict first.
func (r Report) Text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n%s\n", r.Verdict, r.scope())
	for _, warning := range r.Warnings {
		fmt.Fprintln(&b, "Warning:", name(warning))
	}
	b.WriteString("\n")
	for _, x := range append([]row{{"MEASURE", "RECORDED", "SIMULATED"}}, r.rows()...) {
		fmt.Fprintf(&b, "%-29s %10s %18s\n", x.Measure, x.Recorded, x.Simulated)
	}
	section := func(title, summary string, all []episode) {
		if summary != "" {
			fmt.Fprintf(&b, "\n%s: %s\n", title, summary)
		}
		for _, e := range all {
			fmt.Fprintf(&b, "\n%s: %s\n  %s\n", e.When, e.What,
				strings.Join(append([]string{e.Label + ". " + e.Advice}, e.Causes...), "\n  "))
		}
	}
	section("Waiting clients", r.delaySummary(), r.delayEpisodes())
	if all := r.episodes(); len(all) > 0 {
		for i := range all {
			all[i].Label = "Remedy: " + strings.ToLower(all[i].Label)
		}
		section("What would have helped", r.remedies(), all)
	}
	section("Publish latency", r.latencySummary(), r.latencyEpisodes())
	if rows := r.brokerRows(); len(rows) > 0 {
		table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
		fmt.Fprintln(table, "\nBUSIEST BROKERS\tMEAN\tPEAK\tRESOURCE\tPEAK AT (UTC)\tOVERLOAD")
		for _, x := range rows {
			fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\n", x.Name, x.Mean, x.Peak, x.Resource, x.When, x.Overload)
		}
		_ = table.Flush() // a strings.Builder does not fail
	}
	b.WriteString("\n")
	for _, assumption := range r.Assumptions {
		fmt.Fprintln(&b, name(assumption))
	}
	fmt.Fprintln(&b, strings.Join(r.Notes, "\n"))
	return printable(b.String())
}

// Verification is the result of a verification for a terminal. program is the version that replayed.
func Verification(v *replay.Verification, program string) string {
	var b strings.Builder
	if d := v.Difference; d != nil {
		if d.Program != program {
			fmt.Fprintf(&b, "Ballast %s made this recording, and this is %s. Another version can decide differently, so "+
				"verify it with %[1]s.\n", name(d.Program), program)
		}
		fmt.Fprintf(&b, "Different: step %d (%s at %s) in %s.\n%s\n"+
			"\"want\" was recorded by Ballast %s, \"got\" was replayed by %s. -o json shows both decisions in full.\n",
			v.Steps, d.Event, d.At.Format(time.RFC3339), d.File, d.Summary, d.Program, program)
	} else {
		fmt.Fprintf(&b, "Identical: the engine reproduced %s with %s and %s.\n", units.Count(v.Steps, "step"),
			units.Count(v.Cycles, "cycle"), units.Count(v.Moves, "move"))
	}
	if len(v.UnknownFields) > 0 {
		fmt.Fprintf(&b, "Warning: This version ignores the recorded fields %s.\n", strings.Join(v.UnknownFields, ", "))
	}
	for _, gap := range v.Gaps {
		fmt.Fprintf(&b, "Warning: Gap in %s.\n", gap)
	}
	return printable(b.String())
}

// printable keeps names from a shared recording from sending escape sequences to the terminal, and from reversing the
// text that follows them.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if r != '\n' && unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp) {
			return unicode.ReplacementChar
		}
		return r
	}, text)
}

// abridged shortens a long name in the middle.
func abridged(text string) string {
	const head, tail = 50, 29
	if runes := []rune(text); len(runes) > head+1+tail {
		return string(runes[:head]) + "…" + string(runes[len(runes)-tail:])
	}
	return text
}

// name keeps a name from the cluster on one line.
func name(text string) string { return strings.ReplaceAll(printable(text), "\n", "\ufffd") }
