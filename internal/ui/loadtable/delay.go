package loadtable

import (
	"fmt"
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/internal/status/loadreport"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// delayColumns returns the header and the cells of the delay and limit columns, each after a tab. A column is left out
// unless it has something to say about a broker: with every probe, or else only with a suspected delay.
func delayColumns(list []loadreport.Broker, probes bool) (header string, cells func(*loadreport.Broker) string) {
	delays := slices.ContainsFunc(list, func(b loadreport.Broker) bool {
		return b.Delay != nil && (probes || b.Delay.State != "" || b.Delay.Cause != "")
	})
	limits := slices.ContainsFunc(list, func(b loadreport.Broker) bool { return b.ObservedLimit != nil })
	if delays {
		header += "\tDELAY"
	}
	if limits {
		header += "\tOBSERVED LIMIT"
	}
	return header, func(b *loadreport.Broker) (text string) {
		if delays {
			text += "\t" + delayCell(b.Delay)
		}
		if limits {
			text += "\t" + limitCell(b.ObservedLimit)
		}
		return text
	}
}

func delayCell(d *loadreport.Delay) string {
	switch {
	case d == nil:
		return "-"
	case d.Confirmed() && d.Cause != "":
		return fmt.Sprintf("%.1fs %s (%s)", d.Wait/1000, d.State, d.Cause)
	case d.Confirmed():
		return fmt.Sprintf("%.1fs %s", d.Wait/1000, d.State)
	case d.Cause != "":
		return string(d.Cause)
	case d.State != "":
		return fmt.Sprintf("probe %.0fms, %s", d.Probe, d.State)
	}
	return fmt.Sprintf("probe %.0fms", d.Probe)
}

func limitCell(l *loadreport.ObservedLimit) string {
	if l == nil {
		return "-"
	}
	return fmt.Sprintf("%s (%s)", l.Amount(l.Value), l.Kind)
}

// LimitOrigins returns lines that say where the observed limits came from, and how to forget one. The limits that are
// presumed from one broker share a line.
func LimitOrigins(list []loadreport.Broker) (lines []string) {
	presumed := map[string]int{}
	for _, b := range list {
		switch l := b.ObservedLimit; {
		case l == nil:
		case l.From != "":
			presumed[l.From]++
		default:
			lines = append(lines, fmt.Sprintf("Limit of %s: %s", b.ID, l.Origin))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(presumed)) {
		lines = append(lines, fmt.Sprintf("The limit of %s is presumed for %s with the same reported capacity.", id,
			units.Count(presumed[id], "broker")))
	}
	if len(lines) > 0 {
		lines = append(lines, "If a limit is wrong, run: ballast resume --forget-limit BROKER")
	}
	return lines
}
