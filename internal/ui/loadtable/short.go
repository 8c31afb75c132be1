package loadtable

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/internal/status/loadreport"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/jsonfloat"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// ShortBrokers writes what matters of brokers, the answer first: WriteBrokers has all columns.
func ShortBrokers(w io.Writer, list []loadreport.Broker) error {
	var sum, most float64
	busiest, unknown := "", 0
	for i := range list {
		if list[i].Now == nil {
			unknown++
			continue
		}
		load := float64(list[i].Now.MsgThroughputIn + list[i].Now.MsgThroughputOut)
		if sum += load; load > most {
			most, busiest = load, list[i].ID
		}
	}
	answer := fmt.Sprintf("%s: no traffic.", units.Count(len(list), "broker"))
	if known := len(list) - unknown; sum > 0 {
		answer = fmt.Sprintf("%s with %s: %s carries %.1f times the mean.", units.Count(len(list), "broker"),
			units.Rate(sum), busiest, most*float64(known)/sum)
	}
	fmt.Fprintf(w, "%s%s\n\n", silent(list), answer)
	list = slices.Clone(list)
	slices.SortStableFunc(list, func(a, b loadreport.Broker) int { return terminal.Natural(a.ID, b.ID) })
	t := terminal.NewTable(w)
	fmt.Fprintln(t, "BROKER\tUSED\tOF ITS\tTRAFFIC\tMESSAGES\tBUNDLES\tTOPICS\tHEARD\t")
	for i := range list {
		b := &list[i]
		used, of := highest(b.Usage)
		role := ""
		if b.Leads {
			role = "leads"
		}
		if b.Drained {
			role = strings.TrimPrefix(role+", drained", ", ")
		}
		if b.Error != "" {
			role = "does not answer"
		}
		heard := "-"
		if age(b) != "" {
			heard = age(b) + " ago"
		}
		if b.Estimated {
			heard = "estimated"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", b.ID, used, of, traffic(b.Now), messagesOf(b.Now),
			cmp.Or(count(b.Bundles), "-"), cmp.Or(count(b.Topics), "-"), heard, role)
	}
	return t.Flush()
}

// silent names the brokers that do not answer, in a line.
func silent(list []loadreport.Broker) string {
	var ids []string
	for i := range list {
		if list[i].Error != "" {
			ids = append(ids, list[i].ID)
		}
	}
	switch len(ids) {
	case 0:
		return ""
	case 1:
		return ids[0] + " does not answer, it may be dead.\n"
	}
	return fmt.Sprintf("%d of %d brokers do not answer, %s among them.\n", len(ids), len(list), ids[0])
}

// ShortBundles writes what matters of bundles: WriteBundles has all columns. of is how many there are in all.
func ShortBundles(w io.Writer, list []loadreport.Bundle, of int) error {
	t := terminal.NewTable(w)
	fmt.Fprintln(t, "BUNDLE\tOWNER\tTRAFFIC\tMESSAGES\tTOPICS\tCLIENTS\t")
	for i := range list {
		b := &list[i]
		state, clients := "", "-"
		if b.State != "" && b.State != "Owned" {
			state = b.State
		}
		if b.Producers != nil && b.Consumers != nil {
			clients = fmt.Sprint(*b.Producers + *b.Consumers)
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", b.Name, cmp.Or(b.Owner, "-"), traffic(b.Now), messagesOf(b.Now),
			cmp.Or(count(b.Topics), "-"), clients, state)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if of > len(list) {
		fmt.Fprintf(w, "and %s: --limit 0 shows all\n", units.Count(of-len(list), "other"))
	}
	return nil
}

// highest is the most used resource, and its name.
func highest(u *loadreport.Usage) (percent, name string) {
	if u == nil || u.Max == nil {
		return "-", ""
	}
	for _, x := range []struct {
		name string
		of   *jsonfloat.Float
	}{{"CPU", u.CPU}, {"direct memory", u.DirectMemory}, {"network in", u.BandwidthIn}, {"network out", u.BandwidthOut}} {
		if x.of != nil && *x.of == *u.Max {
			return units.Percent(float64(*x.of) / 100), x.name
		}
	}
	return units.Percent(float64(*u.Max) / 100), ""
}

func traffic(r *loadreport.Rates) string {
	if r == nil {
		return "-"
	}
	return units.Rate(float64(r.MsgThroughputIn + r.MsgThroughputOut))
}

func messagesOf(r *loadreport.Rates) string {
	if r == nil {
		return "-"
	}
	return units.Digits(float64(r.MsgRateIn+r.MsgRateOut)) + "/s"
}
