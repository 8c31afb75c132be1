package terminal

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// PlanDetails prints everything that a cycle saw, plans and leaves out, and why.
func PlanDetails(w io.Writer, cy *status.Plan) {
	if len(cy.Frozen) > 0 {
		if len(cy.Overloaded)+len(cy.Delayed) > 0 {
			fmt.Fprintln(w, Verdict(cy.Load, true))
		}
		fmt.Fprintln(w, "Cannot plan:")
		for _, why := range cy.Frozen {
			fmt.Fprintf(w, "  %s: %s\n", why.Code, why.Readable())
		}
		return
	}
	fmt.Fprintln(w, Verdict(cy.Load, true))
	Advice(w, cy.Load.Culprit())
	fmt.Fprintln(w)
	printLoads(w, cy)
	printTriggers(w, cy.Plan.Triggers)
	fmt.Fprintf(w, "%s: %s\n", cmp.Or(cy.Plan.Strategy, "Outcome"), Outcome(cy.Plan))
	if len(cy.Plan.Decisions) > 0 {
		fmt.Fprintln(w)
		printDecisions(w, cy)
	}
	Reasons(w, "Warnings", engine.Warnings(cy.Verdict.Run, nil))
	Reasons(w, "Skipped", cy.LeftOut)
	Reasons(w, "Advice", cy.Advice)
}

// Utilization is a broker's cell of that name, with its status.Origin.
func Utilization(b *loadreport.Broker) string {
	if b.Utilization == nil {
		return "-"
	}
	age := time.Duration(b.SourceAge) * time.Millisecond
	if note := cmp.Or(status.Outdated(b.Predicted), status.Origin(b.Source, age)); note != "" {
		return units.Percent(*b.Utilization) + " (" + note + ")"
	}
	return units.Percent(*b.Utilization)
}

// Reported says when a broker last reported its load.
func Reported(b *loadreport.Broker) string {
	switch {
	case b.Estimated:
		return "estimated"
	case b.Age == nil:
		return "-"
	}
	return (time.Duration(*b.Age) * time.Millisecond).Round(time.Second).String() + " ago"
}

func printLoads(w io.Writer, cy *status.Plan) {
	t := NewTable(w)
	fmt.Fprintln(t, "BROKER\tUTILIZATION\tSHARE\tMB/S\tMSG/S\tBUNDLES\tREPORTED")
	for _, b := range cy.Load.Rows() {
		if b.Traffic == nil {
			fmt.Fprintf(t, "%s\t\t\t\t\t\tnever\n", b.ID)
			continue
		}
		fmt.Fprintf(t, "%s\t%s\t%.2fx\t%.3f\t%.0f\t%d\t%s\n", b.ID, Utilization(&b), b.Share, *b.Traffic/1e6, *b.Messages,
			*cmp.Or(b.Owned, new(int64)), Reported(&b))
	}
	t.Flush()
	fmt.Fprintln(w)
}

// printTriggers shows what the strategy makes of each broker, and when it will act.
func printTriggers(w io.Writer, triggers []plan.Trigger) {
	if len(triggers) == 0 {
		return
	}
	t := NewTable(w)
	fmt.Fprintln(t, "BROKER\tSTATE\tAVERAGE SHARE\tTHRESHOLD\tACTS")
	triggers = slices.Clone(triggers)
	slices.SortStableFunc(triggers, func(a, b plan.Trigger) int { return Natural(a.Broker, b.Broker) })
	for _, x := range triggers {
		threshold, acts := "-", "-"
		if x.Threshold > 0 {
			threshold = fmt.Sprintf("%.2fx", x.Threshold)
		}
		if x.Wait == 0 {
			acts = "now"
		} else if x.Wait > 0 {
			acts = "in " + units.Duration(max(time.Duration(x.Wait)*time.Millisecond, time.Second))
		}
		fmt.Fprintf(t, "%s\t%s\t%.2fx\t%s\t%s\n", x.Broker, x.State, x.Share, threshold, acts)
	}
	t.Flush()
	fmt.Fprintln(w)
}

func printDecisions(w io.Writer, cy *status.Plan) {
	refused := map[string]plan.Reason{}
	for _, r := range cy.Verdict.Refused {
		refused[r.Decision.Bundle] = r.Why
	}
	t := NewTable(w)
	fmt.Fprintln(t, "ACTION\tBUNDLE\tFROM\tTO\tMB/S\tTOPICS\tWHY")
	for _, d := range cy.Plan.Decisions {
		why := d.Why.Readable()
		if r, no := refused[d.Bundle]; no {
			why = "BLOCKED: " + engine.DescribeRefusal(r)
		}
		to := cmp.Or(d.Destination, "(chosen by Pulsar)")
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%.3f\t%d\t%s\n", d.Action, d.Bundle, d.Source, to, d.Throughput/1e6, d.Topics, why)
	}
	t.Flush()
}

// Reasons prints a list under a title, nothing when it is empty.
func Reasons(w io.Writer, title string, list []plan.LeftOut) {
	if len(list) == 0 {
		return
	}
	fmt.Fprintf(w, "\n%s:\n", title)
	t := NewTable(w)
	for _, l := range list {
		fmt.Fprintf(t, "  %s\t%s\t%s\n", Subject(l), l.Why.Code, l.Why.Readable())
	}
	t.Flush()
}

// Outcome summarizes a plan in one phrase.
func Outcome(p plan.Plan) string {
	if text := p.Outcome.Readable(); text != "" {
		return text
	}
	if len(p.Decisions) == 0 {
		return "nothing to do"
	}
	return units.Count(len(p.Decisions), "decision")
}

// Subject is what a left-out entry is about.
func Subject(l plan.LeftOut) string {
	var parts []string
	for _, part := range []string{l.Bundle, l.Broker, l.Other} {
		if part != "" {
			parts = append(parts, part)
		}
	}
	return strings.Join(parts, " -> ")
}
