package loadtable

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/topicrank"
	"github.com/ballast-lb/ballast/internal/ui/terminal"
	"github.com/ballast-lb/ballast/internal/util/plaintext"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// TopicTables prints the documents of `ballast topics`.
type TopicTables struct {
	W     io.Writer
	Wide  bool // names are printed in full, with all their brokers
	Limit int  // the most rows of each table about one topic; 0 = all
}

const loadColumns = "IN\tOUT\tMESSAGES\tENTRIES\tBACKLOG\tCLIENTS\tGROWTH"

func loadCells(l *topicrank.Load) string {
	entries, growth := perSecond(l.Entries), "-"
	if l.EntriesAtMost {
		entries = "<=" + entries
	}
	if l.GrowthKnown {
		growth = units.Rate(l.Growth)
	}
	if l.Growth > 0 {
		growth = "+" + growth
	}
	return fmt.Sprintf("%s\t%s\t%s\t%s\t%s\t%d\t%s", units.Rate(l.BytesIn), units.Rate(l.BytesOut),
		perSecond(l.Messages()), entries, strings.TrimSuffix(units.Rate(l.Backlog), "/s"), l.Producers+l.Consumers, growth)
}

func perSecond(x float64) string { return units.Digits(x) + "/s" }

func (p TopicTables) name(text string) string {
	if p.Wide {
		return plaintext.Name(text)
	}
	return plaintext.Abridged(cmp.Or(strings.TrimPrefix(text, "persistent://"), "-"))
}

// List prints a ranking, the brokers that it lacks, and the command that leads to the first topic's clients.
func (p TopicTables) List(list *topicrank.List) {
	if list.Total == 0 {
		fmt.Fprintln(p.W, "No loaded topic matches. Brokers list a topic from their next statistics update.")
		p.missing(list.Missing)
		return
	}
	t := terminal.NewTable(p.W)
	fmt.Fprintln(t, "TOPIC\tPARTITIONS\t"+loadColumns+"\tBROKER")
	for i := range list.Topics {
		x := &list.Topics[i]
		partitions, brokers := "-", strings.Join(x.Brokers, ",")
		if x.Partitions > 0 {
			partitions = fmt.Sprint(x.Partitions)
		}
		if len(x.Brokers) > 1 && !p.Wide {
			brokers = units.Count(len(x.Brokers), "broker")
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", p.name(x.Name), partitions, loadCells(&x.Load), plaintext.Name(brokers))
	}
	t.Flush()
	p.omitted(list.Total - len(list.Topics))
	p.missing(list.Missing)
	terminal.Command(p.W, "Clients of the first: ballast topics "+plaintext.ShellWord(list.Topics[0].Name))
}

// Detail prints a topic's load, its producers, its subscriptions with their consumers, and its partitions.
func (p TopicTables) Detail(d *topicrank.Detail) {
	x := &d.Topic
	fmt.Fprintf(p.W, "%s receives %s from %s, and delivers %s to %s.\n", p.name(x.Name), units.Rate(x.BytesIn),
		units.Count(x.Producers, "producer"), units.Rate(x.BytesOut), units.Count(x.Consumers, "consumer"))
	var producers, subscriptions, consumers, partitions []string
	for _, c := range d.Producers {
		producers = append(producers, fmt.Sprintf("%s\t%s\t%s\t%s\t%s", p.name(c.Name), p.name(c.Address),
			units.Rate(c.Bytes), perSecond(c.Messages), p.name(c.Version)))
	}
	for _, s := range d.Subscriptions {
		subscriptions = append(subscriptions, fmt.Sprintf("%s\t%s\t%s\t%s\t%.0f\t%d", p.name(s.Name), p.name(s.Type),
			units.Rate(s.Bytes), perSecond(s.Messages), s.Backlog, len(s.Consumers)))
		for _, c := range s.Consumers {
			consumers = append(consumers, fmt.Sprintf("%s\t%s\t%s\t%s\t%s", p.name(c.Name), p.name(c.Address),
				units.Rate(c.Bytes), perSecond(c.Messages), p.name(s.Name)))
		}
	}
	for i := range d.Partitions {
		part := &d.Partitions[i]
		index := cmp.Or(cluster.PartName(part.Name), "-")
		if part.Sealed {
			index += " (sealed)"
		}
		partitions = append(partitions, fmt.Sprintf("%s\t%s\t%s\t%s", index, loadCells(&part.Load),
			plaintext.Name(part.Broker), plaintext.Name(part.Bundle)))
	}
	noun := cluster.PartNoun(x.Name)
	p.table("PRODUCER\tADDRESS\tTRAFFIC\tMESSAGES\tVERSION", producers)
	p.table("SUBSCRIPTION\tTYPE\tTRAFFIC\tMESSAGES\tBACKLOG ENTRIES\tCONSUMERS", subscriptions)
	p.table("CONSUMER\tADDRESS\tTRAFFIC\tMESSAGES\tSUBSCRIPTION", consumers)
	p.table(strings.ToUpper(noun)+"\t"+loadColumns+"\tBROKER\tBUNDLE", partitions)
	if d.Inspected < len(d.Partitions) {
		fmt.Fprintf(p.W, "The clients are those of %d of its %s.\n", d.Inspected, units.Count(len(d.Partitions), noun))
	}
	p.missing(d.Missing)
}

func (p TopicTables) table(header string, rows []string) {
	if len(rows) == 0 {
		return
	}
	shown := min(len(rows), cmp.Or(p.Limit, len(rows)))
	fmt.Fprintln(p.W)
	t := terminal.NewTable(p.W)
	fmt.Fprintln(t, header+"\n"+strings.Join(rows[:shown], "\n"))
	t.Flush()
	p.omitted(len(rows) - shown)
}

func (p TopicTables) omitted(rows int) {
	if rows > 0 {
		fmt.Fprintf(p.W, "and %s: --limit 0 shows all\n", units.Count(rows, "other"))
	}
}

func (p TopicTables) missing(gaps []topicrank.Gap) {
	for _, g := range gaps {
		fmt.Fprintln(p.W, plaintext.Name("Incomplete: "+g.Broker+" did not answer: "+g.Error))
	}
}
