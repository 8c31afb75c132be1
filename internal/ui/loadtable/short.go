package loadtable

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/internal/status/loadreport"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Brokers writes the brokers' table, and below it what delays applications and where observed limits came from.
func Brokers(w io.Writer, list []loadreport.Broker, wide bool) error {
	write := ShortBrokers
	if wide {
		write = WriteBrokers
	}
	err := write(w, list)
	for _, b := range list {
		if b.Delay != nil && b.Delay.Text != "" {
			fmt.Fprintln(w, b.Delay.Text)
		}
	}
	for _, line := range LimitOrigins(list) {
		fmt.Fprintln(w, line)
	}
	return err
}

// ShortBrokers writes the load model's view of each broker. WriteBrokers has the raw values.
func ShortBrokers(w io.Writer, list []loadreport.Broker) error {
	t := terminal.NewTable(w)
	header, zone := zoneColumn(list)
	delayHeader, delay := delayColumns(list, false)
	fmt.Fprintln(t, "BROKER"+header+"\tUTIL\tRESOURCE"+delayHeader+"\tTRAFFIC\tMESSAGES\tBUNDLES\tTOPICS\tREPORTED\t")
	for i := range list {
		b := &list[i]
		throughput, rate := traffic(b.Now), messagesOf(b.Now)
		if b.Traffic != nil {
			throughput, rate = units.Rate(*b.Traffic), units.Digits(*b.Messages)+"/s"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", b.ID+zone(b), terminal.Utilization(b),
			b.Bottleneck+delay(b), throughput, rate, cmp.Or(count(b.Owned), "-"), cmp.Or(count(b.Topics), "-"),
			terminal.Reported(b), role(b))
	}
	return t.Flush()
}

// zoneColumn returns the header and the cells of the zone column, each after a tab. Without zones they are empty.
func zoneColumn(list []loadreport.Broker) (header string, cell func(*loadreport.Broker) string) {
	if !slices.ContainsFunc(list, func(b loadreport.Broker) bool { return b.Zone != "" }) {
		return "", func(*loadreport.Broker) string { return "" }
	}
	return "\tZONE", func(b *loadreport.Broker) string { return "\t" + cmp.Or(b.Zone, "-") }
}

func role(b *loadreport.Broker) string {
	if b.Error != "" {
		return "not reporting"
	}
	var roles []string
	if b.Overloaded {
		roles = append(roles, "overloaded")
	}
	if b.Leads {
		roles = append(roles, "leader")
	}
	if b.Drained {
		roles = append(roles, "drain active")
	}
	return strings.Join(roles, ", ")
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
