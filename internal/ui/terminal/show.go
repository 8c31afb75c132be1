// Package terminal prints clusters and what would move in them for people: the answer first, few lines, short names.
// What stands in a pipe is the same text.
package terminal

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/util/brokername"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Width is how many columns a line has at most, where its names allow that.
const Width = 100

// Names shortens broker IDs for display.
type Names = brokername.Names

// NamesOf are the names of the brokers of a snapshot.
func NamesOf(snap *balance.Snapshot) Names { return brokername.Of(snap.BrokerIDs()) }

// Natural compares names as people count: -2 before -10.
func Natural(a, b string) int { return brokername.Natural(a, b) }

// Line writes a text behind a label, in lines of Width.
func Line(w io.Writer, label, text string) {
	if p, ok := w.(*Paper); ok {
		text = p.names.In(text)
	}
	label = fmt.Sprintf("%-9s", label)
	line(w, "%s", hang(label+strings.Join(strings.Fields(text), " "), len(label), Width))
}

// Total is what moves in all.
func Total(decisions []plan.Decision) string { return status.Sum(decisions).Weight() }

// Moves writes what moves, a line for each pair of brokers and most lines at most, and then what is split.
func Moves(w io.Writer, n Names, decisions []plan.Decision, most int) {
	for _, g := range status.Largest(status.Groups(decisions, n), most) {
		between := g.From + " -> " + cmp.Or(g.To, "brokers chosen by Pulsar")
		if g.From == "" {
			between = "to " + cmp.Or(g.To, "other brokers")
		}
		fmt.Fprintf(w, "  %s: %s (%s)\n", between, units.Count(g.Bundles, "bundle"), g.Weight())
	}
	splits := slices.DeleteFunc(slices.Clone(decisions), func(d plan.Decision) bool { return d.Action != plan.Split })
	for _, d := range splits[:min(len(splits), most)] {
		fmt.Fprintf(w, "  %s: split %s (%s)\n", n.Short(d.Source), cmp.Or(d.Topic, d.Bundle), Total([]plan.Decision{d}))
	}
}

// row is a broker, or several that are much alike.
type row struct {
	name       string
	now, then  float64
	predicted  float64 // see status.Broker
	gives, has int
	unknown    bool
}

// Brokers writes how full each broker is and would be after the decisions, most lines at most: those that give and
// those that take most, and the others together.
func Brokers(w io.Writer, n Names, snap *balance.Snapshot, decisions []plan.Decision, most int) {
	cy := &engine.Cycle{Snapshot: snap}
	cy.Verdict.Run = decisions
	rows := make([]row, len(snap.Brokers))
	for i, b := range status.LoadOf(cy).Brokers {
		rows[i] = row{name: n.Short(b.Name), unknown: !b.Measured, now: b.Usage, then: b.UsageAfter,
			predicted: b.Predicted}
	}
	for i := range decisions {
		if decisions[i].Action == plan.Split {
			continue
		}
		if at := snap.BrokerIndex(decisions[i].Source); at >= 0 {
			rows[at].gives++
		}
		if at := snap.BrokerIndex(decisions[i].Destination); at >= 0 {
			rows[at].has++
		}
	}
	// Unknown ones first, then the largest changes, then the fullest.
	rank := func(x row) float64 {
		if x.unknown {
			return -1e9
		}
		return -max(x.now-x.then, x.then-x.now)*100 - x.now
	}
	slices.SortStableFunc(rows, func(a, b row) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), Natural(a.name, b.name))
	})
	var others []row
	if len(rows) > most {
		rows, others = rows[:most-1], rows[most-1:]
	}
	slices.SortStableFunc(rows, func(a, b row) int { return Natural(a.name, b.name) })
	if len(others) > 0 {
		sum := row{name: units.Count(len(others), "other")}
		for _, o := range others {
			sum.now, sum.then = sum.now+o.now/float64(len(others)), sum.then+o.then/float64(len(others))
			sum.gives, sum.has = sum.gives+o.gives, sum.has+o.has
		}
		rows = append(rows, sum)
	}
	width := len("BROKER")
	for _, x := range rows {
		width = max(width, len(x.name))
	}
	after := ""
	if len(decisions) > 0 {
		after = "AFTER"
	}
	line(w, "%-*s  %-23s%s", width, "BROKER", "UTILIZATION", after)
	for _, x := range rows {
		switch {
		case x.unknown:
			line(w, "%-*s  %-23s%s", width, x.name, "unknown", x.moves())
		case after == "":
			line(w, "%-*s  %s  %s", width, x.name, bar(x.now), x.moves())
		default:
			line(w, "%-*s  %s  %s  %s", width, x.name, bar(x.now), bar(x.then), x.moves())
		}
	}
}

func line(w io.Writer, format string, args ...any) {
	fmt.Fprintln(w, strings.TrimRight(fmt.Sprintf(format, args...), " "))
}

func (x row) moves() string {
	var parts []string
	if x.predicted != 0 {
		parts = append(parts, "measured "+status.Outdated(x.predicted))
	}
	if x.gives > 0 {
		parts = append(parts, "sheds "+units.Count(x.gives, "bundle"))
	}
	if x.has > 0 {
		parts = append(parts, "receives "+units.Count(x.has, "bundle"))
	}
	return strings.Join(parts, ", ")
}

// bar is a usage as figure and bar, 21 columns wide.
func bar(usage float64) string {
	return fmt.Sprintf("%5s %-15s", units.Percent(usage), strings.Repeat("#", min(int(usage*15+0.5), 15)))
}
