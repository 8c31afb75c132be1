package replayreport

import (
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/ballast-lb/ballast/internal/sim/replay"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Text is the report for a terminal, the verdict first.
func (r Report) Text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n%s\n\n", r.Verdict, r.scope())
	for _, x := range append([]row{{"MEASURE", "RECORDED", "SIMULATED"}}, r.rows()...) {
		fmt.Fprintf(&b, "%-31s %10s %10s\n", x.Measure, x.Recorded, x.Simulated)
	}
	b.WriteString("\n")
	for _, warning := range r.Warnings {
		fmt.Fprintln(&b, "Warning:", warning)
	}
	for _, assumption := range r.Assumptions {
		fmt.Fprintln(&b, assumption)
	}
	fmt.Fprintln(&b, strings.Join(r.Notes, "\n"))
	return printable(b.String())
}

// Verification is the result of a verification for a terminal. program is the version that replayed.
func Verification(v *replay.Verification, program string) string {
	var b strings.Builder
	if d := v.Difference; d != nil {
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

// printable keeps names from a shared recording from sending escape sequences to the terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if r != '\n' && unicode.IsControl(r) {
			return unicode.ReplacementChar
		}
		return r
	}, text)
}
