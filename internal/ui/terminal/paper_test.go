package terminal

import (
	"fmt"
	"strings"
	"testing"
)

const domain = ".pulsar-broker.pulsar.svc.cluster.local:8080"

// What a command prints is cut and folded as a whole: names in sentences and cells, the last column under itself.
func TestPaper(t *testing.T) {
	var out strings.Builder
	p := NewPaper(&out, 40, false)
	p.Brokers([]string{"broker-0" + domain, "broker-1" + domain})
	fmt.Fprintf(p, "broker-0%s carries more than the mean of all brokers.\n\n", domain)
	table := NewTable(p)
	fmt.Fprintf(table, "BROKER\tUSED\tWHY\nbroker-0%s\t85 %%\tit has most of the bundles of them "+
		"all\nbroker-1%s\t5 %%\tidle\n", domain, domain)
	if err := table.Flush(); err != nil {
		t.Fatal(err)
	}
	fmt.Fprint(p, "no end")
	if err := p.End(); err != nil {
		t.Fatal(err)
	}
	want := `broker-0 carries more than the mean of
all brokers.

BROKER    USED  WHY
broker-0  85 %  it has most of the
                bundles of them all
broker-1   5 %  idle
no end
Full broker IDs end in ` + domain + "\n"
	if out.String() != want {
		t.Errorf("got\n%s\nwant\n%s", out.String(), want)
	}
}

// A port that all share may be what a sentence is about; in a pipe lines stay whole.
func TestPaperOfPorts(t *testing.T) {
	var out strings.Builder
	p := NewPaper(&out, 0, false)
	p.Brokers([]string{"b1:8080", "b2:8080"})
	long := strings.Repeat("long ", 40)
	fmt.Fprintf(p, "the policy names b1:8080\n%s\n", long)
	table := NewTable(p)
	fmt.Fprintf(table, "BROKER\tWHY\nb1:8080\t%s\n", long)
	if err := table.Flush(); err != nil {
		t.Fatal(err)
	}
	if err := p.End(); err != nil {
		t.Fatal(err)
	}
	want := "the policy names b1:8080\n" + long + "\nBROKER  WHY\nb1      " + strings.TrimSpace(long) +
		"\nFull broker IDs end in :8080\n"
	if out.String() != want {
		t.Errorf("got\n%s\nwant\n%s", out.String(), want)
	}
}

// Names are data: none moves the cursor, or turns the text round.
func TestPaperOfHostileNames(t *testing.T) {
	var out strings.Builder
	p := NewPaper(&out, 0, false)
	fmt.Fprintln(p, "t/n\x1b[2J\u202e/0x0")
	if err := p.End(); err != nil {
		t.Fatal(err)
	}
	if out.String() != "t/n?[2J?/0x0\n" {
		t.Errorf("it prints %q", out.String())
	}
}
