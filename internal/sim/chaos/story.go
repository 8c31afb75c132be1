package chaos

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// tell returns a trace as a story: the cluster, and then a line for each thing that happened.
func tell(t *trace, violations []Violation) string {
	lines := slices.Concat(t.eventLines(), t.waitLines(), t.verdictLines(), t.moveLines())
	for _, e := range t.elections {
		lines = append(lines, line{e.at, "ballast", e.instance + " leads"})
	}
	for _, x := range t.incidents {
		lines = append(lines, line{startOf(x), "verdict", fmt.Sprintf("Incident of kind %s until %s: %s %s", x.Kind,
			clock(endOf(x)), x.Detail, x.Culprit.Headline())})
	}
	for _, n := range t.notes {
		lines = append(lines, line{n.at, "ballast", n.text})
	}
	for _, v := range violations {
		lines = append(lines, line{v.At, "BROKEN", v.Check + ": " + v.Text})
	}
	slices.SortStableFunc(lines, func(a, b line) int { return cmp.Compare(a.at, b.at) })
	var story strings.Builder
	story.WriteString(t.Cluster.String() + "\n")
	for _, l := range lines {
		fmt.Fprintf(&story, "%7s  %-7s  %s\n", clock(l.at), l.voice, strings.ReplaceAll(l.text, ":8080", ""))
	}
	return story.String()
}

type line struct {
	at          time.Duration
	voice, text string
}

// clock formats a time of a run as minutes and seconds.
func clock(t time.Duration) string {
	return fmt.Sprintf("%d:%02d", t/time.Minute, t%time.Minute/time.Second)
}

// String describes the cluster in a few sentences.
func (c Cluster) String() string {
	var sizes []string
	for _, b := range c.Brokers {
		sizes = append(sizes, fmt.Sprintf("%.0f", b.capacity()))
	}
	text := fmt.Sprintf("%d %s brokers can serve %s messages/s, and are at %s.", len(c.Brokers), c.Manager,
		strings.Join(sizes, ", "), percent(c.Utilization))
	if c.ReportedMbit > 0 {
		text += fmt.Sprintf(" They report NICs of %v Mbit/s.", c.ReportedMbit)
	}
	if c.Policies {
		text += " There are isolation and anti-affinity policies."
	}
	if c.Quorum > 1 {
		text += fmt.Sprintf(" Orders have a write quorum of %d, so their messages count %v times.", c.Quorum,
			c.weight(orders.of(1)))
	}
	if c.RealCPU {
		text += " CPU is concave and noisy."
	}
	if c.Bursty {
		text += " Orders come in bursts."
	}
	for _, team := range c.Fragile {
		text += " " + fragileTopic(team) + " is fragile."
	}
	return text
}

func (t *trace) eventLines() (lines []line) {
	for _, e := range t.Events {
		if lines = append(lines, line{e.At, "EVENT", e.String()}); e.For > 0 && e.end() < t.Duration {
			lines = append(lines, line{e.end(), "EVENT", fmt.Sprintf("the %s of %s ends", e.Kind, clock(e.At))})
		}
	}
	return lines
}

// waitLines tells where clients wait, whenever that changes.
func (t *trace) waitLines() (lines []line) {
	var before []string
	for _, f := range t.frames {
		var places []string
		var topics int
		var longest time.Duration
		for _, b := range f.bundles {
			if !b.late() {
				continue
			}
			place := "disconnected"
			if b.Connected {
				place = "on " + b.Owner
			}
			places, topics, longest = append(places, place), topics+len(b.Topics), max(longest, b.wait)
		}
		switch places = slices.Compact(slices.Sorted(slices.Values(places))); {
		case slices.Equal(places, before):
		case len(places) == 0:
			lines = append(lines, line{f.at, "truth", "no client waits"})
		default:
			lines = append(lines, line{f.at, "truth", fmt.Sprintf("the clients of %s wait up to %v: %s",
				units.Count(topics, "topic"), longest.Round(time.Second), strings.Join(places, ", "))})
		}
		before = places
	}
	return lines
}

// verdictLines tells Ballast's verdict, whenever more than its figures change.
func (t *trace) verdictLines() (lines []line) {
	gist := func(cy cycle) string {
		return fmt.Sprint(cy.shown.Balance, cy.Plan.Outcome.Code, len(cy.shown.Delayed), len(cy.shown.Overloaded),
			len(stuck.All(cy.Snapshot)))
	}
	for i, cy := range t.cycles {
		if i == 0 || gist(cy) != gist(t.cycles[i-1]) {
			lines = append(lines, line{cy.at, "verdict", fmt.Sprintf("%s %s (%s)", cy.shown.Verdict, cy.shown.Detail,
				cmp.Or(cy.Plan.Outcome.Code, cy.shown.State))})
		}
	}
	return lines
}

// moveLines tells Ballast's requests and Pulsar's own moves, with one line for those that happen together.
func (t *trace) moveLines() (lines []line) {
	var first line
	var group string
	var others []string
	add := func(l line, of, destination string) {
		if of != group || l.at-first.at >= reconnect {
			lines, first, group, others = append(lines, l), l, of, nil
			return
		}
		others = append(others, cmp.Or(destination, "any broker"))
		lines[len(lines)-1].text = fmt.Sprintf("%s, and %d more to %s", first.text, len(others),
			strings.Join(slices.Compact(slices.Sorted(slices.Values(others))), ", "))
	}
	for i, r := range t.requests {
		if slices.ContainsFunc(t.requests[i+1:], r.completedBy) {
			continue
		}
		why := cmp.Or(r.why.Code, "to rescue its own topics")
		add(line{r.at, "ballast", fmt.Sprintf("%v (%s)", r, why)}, r.source+why+string(r.action), r.destination)
	}
	for _, m := range t.moves {
		if m.Cause != simulate.Asked && m.Topics > 0 {
			add(line{since(time.UnixMilli(m.At)), "pulsar", fmt.Sprintf("%s goes from %s to %s", m.Bundle, m.From, m.To)},
				m.From, m.To)
		}
	}
	return lines
}

// completedBy reports whether a later request names the destination that this one lacks.
func (r request) completedBy(later request) bool {
	return r.destination == "" && later.bundle == r.bundle && later.action == r.action && later.at-r.at < reconnect
}
