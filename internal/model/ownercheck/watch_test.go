package ownercheck_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/ballast-lb/ballast/internal/model/ownercheck"
	"github.com/ballast-lb/ballast/tableview/ownership"
	"github.com/ballast-lb/ballast/topics/event"
)

// TestDialogues shows what a watcher says. Times are in seconds; brokers are a, b, c at addresses 10.0.0.a and so on,
// with producers pa, pb, pc.
func TestDialogues(t *testing.T) {
	datadriven.Walk(t, "testdata/dialogues", func(t *testing.T, path string) {
		d := &dialogue{fold: ownership.NewFold(), watcher: ownercheck.New(ownercheck.Limits{Shown: 3})}
		datadriven.RunTest(t, path, func(t *testing.T, td *datadriven.TestData) string { return d.command(t, td) })
	})
}

type dialogue struct {
	fold    *ownership.Fold
	watcher *ownercheck.Watcher
	n       int64
	backlog int64
	last    []ownercheck.Anomaly
}

func (d *dialogue) command(t *testing.T, td *datadriven.TestData) string {
	var out strings.Builder
	switch td.Cmd {
	case "backlog", "hear":
		for line := range strings.Lines(td.Input) {
			d.hear(t, strings.Fields(line), td.Cmd == "hear")
		}
	case "look":
		d.last = d.watcher.Look(d.facts(t, td))
		for _, a := range d.last {
			fmt.Fprintf(&out, "%s %s: %s since %d\n  %s\n", a.Severity, a.Why.Code, strings.Join(subjects(a), " "),
				a.Since/1000, a.Why)
			for _, e := range a.Evidence {
				fmt.Fprintf(&out, "    at %d %s v%d %s->%s by %s (%s)\n", e.At/1000, e.State, e.Version, e.Source, e.Destination,
					e.Producer, e.Rule)
			}
		}
		if len(d.last) == 0 {
			return "nothing\n"
		}
	default:
		t.Fatalf("unknown command %q", td.Cmd)
	}
	return out.String()
}

func subjects(a ownercheck.Anomaly) []string {
	return slices.DeleteFunc([]string{a.Bundle, a.Broker, a.Producer}, func(s string) bool { return s == "" })
}

// hear reads "at bundle state|tombstone v1 dst= src= by= force ts=".
func (d *dialogue) hear(t *testing.T, words []string, live bool) {
	d.n++
	at := number(t, words[0]) * 1000
	if !live {
		d.backlog = max(d.backlog, at)
	}
	m := ownership.Message{Bundle: words[1], At: at, ID: ownership.ID{Ledger: 1, Entry: d.n, Batch: -1}}
	e := ownercheck.Event{ID: m.ID, At: at, Continuous: live}
	data := &event.ServiceUnitStateData{State: event.ServiceUnitState(words[2]), Timestamp: at}
	for _, word := range words[3:] {
		key, value, _ := strings.Cut(word, "=")
		switch {
		case key == "dst":
			data.DstBroker = value
		case key == "src":
			data.SourceBroker = value
		case key == "by":
			e.Producer = value
		case key == "force":
			data.Force = true
		case key == "ts":
			data.Timestamp = number(t, value) * 1000
		default:
			data.VersionID = number(t, strings.TrimPrefix(key, "v"))
		}
	}
	if words[2] != "tombstone" {
		m.Data, e.Data = data, data
	}
	e.Outcome = d.fold.Apply(m)
	d.watcher.Hear(e)
}

func number(t *testing.T, text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// facts reads now= brokers=a,b producers=pa,pb,name@address last=ledger:entry
// read=ledger:entry load=broker:bundle blind= lost=.
func (d *dialogue) facts(t *testing.T, td *datadriven.TestData) ownercheck.Facts {
	p := ownercheck.Facts{Owners: d.fold.Snapshot(), Backlog: d.backlog}
	c := ownercheck.Channel{Connected: true, CaughtUp: true, Last: ownership.ID{Ledger: 1, Entry: d.n}}
	topic := ownercheck.Topic{Hosts: map[string][]string{}, Last: c.Last}
	for _, arg := range td.CmdArgs {
		for _, v := range arg.Vals {
			switch arg.Key {
			case "now":
				p.Now = number(t, v) * 1000
			case "brokers":
				p.Brokers = append(p.Brokers, v)
				topic.Hosts[v] = []string{"10.0.0." + v}
			case "producers":
				name, address, foreign := strings.Cut(v, "@")
				if !foreign {
					address = "10.0.0." + strings.TrimPrefix(name, "p")
				}
				topic.Producers = append(topic.Producers, ownercheck.Producer{Name: name, Address: address, Own: name == "ours"})
			case "last":
				topic.Last.Entry = number(t, v)
			case "read":
				c.Last.Entry = number(t, v)
			case "load":
				broker, bundle, _ := strings.Cut(v, ":")
				p.Loaded = []ownercheck.Loaded{{Broker: broker, Heard: p.Now, Bundles: []string{bundle}}}
			case "blind":
				c.Connected, c.BlindSince, c.Error = false, number(t, v)*1000, "no connection"
			case "lost":
				c.Lost = number(t, v)
			}
		}
	}
	p.Channel = &c
	if len(topic.Producers) > 0 {
		p.Topic = &topic
	}
	return p
}

// The producers of brokers that share a host have one address.
func TestBrokersOnOneHost(t *testing.T) {
	w := ownercheck.New(ownercheck.Limits{Events: 16, Shown: 2, Most: 5, Gone: 1000})
	p := ownercheck.Facts{Brokers: []string{"h:1", "h:2"}, Owners: ownership.NewFold().Snapshot(),
		Channel: &ownercheck.Channel{Connected: true, CaughtUp: true},
		Topic: &ownercheck.Topic{
			Producers: []ownercheck.Producer{{Name: "pa", Address: "h"}, {Name: "pb", Address: "h"}},
			Hosts:     map[string][]string{"h:1": {"h"}, "h:2": {"h"}},
		}}
	for p.Now = 1; p.Now < 10_000; p.Now += 3000 {
		for _, a := range w.Look(p) {
			t.Errorf("at %d: %s %s", p.Now, a.Why.Code, a.Broker)
		}
	}
}
