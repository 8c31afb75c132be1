// Package incidentreport presents an incident: as sentences for the log, the API and the webhook, as plots, and as an
// HTML file. It is pure.
package incidentreport

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// Summary says what happened, what came of it, and whose traffic it was.
func Summary(x *incident.Incident) string { return Title(x) + " " + Lead(x) }

// Title says what happened. It has no peak until the end, because the stored one can be below the present figure.
func Title(x *incident.Incident) string {
	broker, is := name(x, x.Broker), "was"
	if x.End == 0 {
		is = "is"
	}
	brokers := broker // that the peaks are about
	others := len(x.Affected)
	if x.Kind == incident.Delay {
		others -= len(x.OnlyOverloaded)
	}
	if others > 0 {
		brokers += " and " + units.Count(others, "other broker")
	}
	switch x.Kind {
	case incident.Application:
		return fmt.Sprintf("An application in %s %s behind.", x.Namespace, is)
	case incident.Overload:
		switch {
		case x.End == 0:
			return "Overload on " + brokers + "."
		case x.Cause == incident.EarlyRelief:
			return fmt.Sprintf("%s was overloaded or about to be, at %s or more.", broker, units.Percent(x.PeakUtilization))
		case others > 0:
			return fmt.Sprintf("Overload on %s reached up to %s.", brokers, units.Percent(x.PeakUtilization))
		}
		return fmt.Sprintf("%s was overloaded, at up to %s.", broker, units.Percent(x.PeakUtilization))
	case incident.Delay:
		if x.End == 0 {
			return "Clients of " + brokers + " wait" + waitedFor[loadstate.Cause(x.Cause)] + "."
		}
		return fmt.Sprintf("Clients of %s waited up to %s%s.", brokers, duration(x.PeakWait),
			waitedFor[loadstate.Cause(x.Cause)])
	case incident.Failing:
		if x.Cause == incident.NoAnswer {
			return broker + " stopped answering."
		}
		return fmt.Sprintf("%s %s failing.", broker, is)
	case incident.Lost:
		return lossTitle(x)
	case incident.Stuck:
		return stuckTitle(x)
	case incident.Outage:
		return fmt.Sprintf("Storage or metadata %s failing.", is)
	case incident.TakenBack:
		if x.Cause == incident.Unreachable {
			return "Clients could not reach " + broker + "."
		}
		return "A move to " + broker + " left clients without service."
	}
	return fmt.Sprintf("%s had an incident of kind %q.", broker, x.Kind) // of a later release
}

func lossTitle(x *incident.Incident) string {
	switch {
	case len(x.AlsoLost) == 0:
		return name(x, x.Broker) + " was lost."
	case x.AllLost:
		return "All brokers were lost."
	}
	return name(x, x.Broker) + " and " + units.Count(len(x.AlsoLost), "other broker") + " were lost."
}

var waitedFor = map[loadstate.Cause]string{loadstate.CauseLink: " on a full link", loadstate.CauseCPU: " for its CPU",
	loadstate.CauseStorage: " for the bookies"}

// Result says what Ballast did, and whether the incident has ended.
func Result(x *incident.Incident) string {
	lasted := length(x)
	switch {
	case x.MergedInto != "":
		return "This is part of incident " + x.MergedInto + "."
	case x.Outcome == incident.Unobserved:
		return action(x) + ", and did not see the end."
	case x.MissesClients() && x.End == 0:
		return fmt.Sprintf("%s, and %d of %s have not been seen to reconnect.", action(x), x.Missing, clients(x))
	case x.MissesClients():
		return fmt.Sprintf("%s, but %d of %s had not reconnected after %s.", action(x), x.Missing, clients(x), lasted)
	case x.Outcome == incident.Unresolved:
		return action(x) + ", but clients were still missing after " + lasted + "."
	case x.End == 0:
		return action(x) + ", and it is ongoing."
	case x.End == x.Start:
		return action(x) + ", and it was over when Ballast saw it."
	case x.Outcome == incident.Passed && x.Moved > 0:
		return action(x) + ", but it lasted " + lasted + "."
	}
	if x.Kind == incident.Lost { // the broker may still be down
		return action(x) + ", and its clients were served again after " + lasted + "."
	}
	return action(x) + ", and it ended after " + lasted + "."
}

func clients(x *incident.Incident) string { return units.Count(x.Clients, "client") }

func action(x *incident.Incident) string {
	switch {
	case x.Kind == incident.TakenBack && len(x.Moves) > 0:
		what := units.Count(x.Failed, "bundle")
		if x.Failed == 1 && x.Moves[0].Canary {
			what = "a trial move"
		}
		if x.Moves[0].Owner == x.Broker {
			return "Ballast tried to take " + what + " back"
		}
		return "Ballast took " + what + " back"
	case x.Unloaded > 0 && x.Moved > 0:
		return "Ballast unloaded " + units.Count(x.Unloaded, "topic") + " and moved " + units.Count(x.Moved, "bundle")
	case x.Unloaded > 0:
		return "Ballast unloaded " + units.Count(x.Unloaded, "topic")
	case x.Moved > 0:
		return "Ballast moved " + units.Count(x.Moved, "bundle")
	case x.Split == 1 && slices.ContainsFunc(x.Moves, splitSegment):
		return "Ballast split a segment"
	case x.Split > 0:
		return "Ballast split " + units.Count(x.Split, "bundle")
	case x.Failed > 0:
		return "Ballast had " + units.Count(x.Failed, "failed move")
	case x.Arrived > 0:
		return "Ballast moved " + units.Count(x.Arrived, "bundle") + " in and none out"
	case x.DryRun:
		return "Ballast moved nothing in this dry run"
	case x.End == 0:
		return "Ballast has moved nothing"
	}
	return "Ballast moved nothing"
}

var causes = map[incident.Cause]string{
	incident.Cause(loadstate.CauseLink):        "The broker's network link was full.",
	incident.Cause(loadstate.CauseCPU):         "The broker lacked CPU.",
	incident.Cause(loadstate.CauseStorage):     "Writes waited for the bookies.",
	incident.Cause(loadstate.CauseApplication): "The clients or the policies of some topics held their messages.",
	incident.Cause(loadstate.CauseUnknown):     "Nothing showed why the clients waited.",

	incident.Utilization: "The broker's load exceeded the overload threshold.",
	incident.EarlyRelief: "Ballast relieved the broker before any measurement showed its whole load.",
	incident.NoAnswer:    "The broker was registered, but did not answer Ballast.",
	incident.Stopped:     "The broker stopped or restarted without a drain.",
	incident.HealthCheck: "Most brokers failed their health check.",
	incident.NoProgress:  "The broker answered, but some of its topics made no progress.",
	incident.Unreachable: "The broker loaded the topics, but their clients could not connect to it.",
	incident.Unserved:    "The topics did not load on the broker, or their clients did not arrive.",
}

var evidence = map[loadstate.Evidence]string{
	loadstate.EvidenceStall:        "The threads that serve its clients reacted late.",
	loadstate.EvidenceQueue:        "Ballast's test requests queued on its network link.",
	loadstate.EvidenceApplications: "Unrelated applications began to wait together.",
	loadstate.EvidenceThroughput:   "Most of its traffic waited, and had grown or flowed well elsewhere.",
}

// response says why nothing has moved, or why the moves have not ended the incident. It is empty if they have.
func response(x *incident.Incident) string {
	switch {
	case x.Outcome == incident.Relieved:
		return ""
	case x.Kind == incident.Application:
		return "The broker is not the cause, so a move would only disconnect clients."
	case x.Kind == incident.Outage:
		return "Ballast stops moves in an outage, because an unloaded topic may stay unserved."
	case x.AllLost && x.Moved == 0:
		return "No broker was left to serve clients, or to take the bundles."
	case x.Kind == incident.Lost && x.Moved == 0:
		return "Ballast left it to Pulsar to give the broker's bundles new owners."
	case x.Cause == incident.NoAnswer && x.Response == "":
		return "A silent admin API alone does not show that clients wait, so it is no reason to move."
	case x.Cause == incident.Unreachable:
		return "The broker was put on probation, and receives no bundles until that ends."
	case x.End != 0 && x.Response != "":
		return "While it lasted: " + x.Response
	}
	return x.Response
}

// Fact is a labeled statement about an incident.
type Fact struct {
	Label string `json:"label"`
	Text  string `json:"text"`
}

// Facts returns the cause, the evidence, the peak and the response, as far as the incident has them.
func Facts(x *incident.Incident) []Fact {
	var peaks, lost, affected []string
	if x.PeakUtilization > 0 {
		peaks = append(peaks, units.Percent(x.PeakUtilization)+" utilization")
	}
	if x.PeakWait > 0 && x.Kind == incident.Failing { // its queues could not be read
		peaks = append(peaks, "at least "+duration(x.PeakWait)+" of client delay")
	} else if x.PeakWait > 0 {
		peaks = append(peaks, duration(x.PeakWait)+" of client delay")
	}
	for _, id := range x.Affected {
		if slices.Contains(x.AlsoLost, id) {
			lost = append(lost, name(x, id))
		} else {
			affected = append(affected, name(x, id))
		}
	}
	if len(lost) > 0 {
		lost = slices.Insert(lost, 0, name(x, x.Broker))
	}
	all := []Fact{
		{"Cause", cmp.Or(causes[x.Cause], string(x.Cause))},
		{"Evidence", cmp.Or(evidence[x.Evidence], x.Detail, string(x.Evidence))},
		{"Peak", strings.Join(peaks, " and ")},
		{"Lost", strings.Join(lost, ", ")},
		{"Clients", reconnections(x)},
		{"Also affected", strings.Join(affected, ", ")},
		{"Response", response(x)},
	}
	all = append(all, culpritFacts(x)...)
	all = append(all, stuckFacts(x)...)
	if n := x.Moved + x.Split + x.Failed + x.Unloaded; n > len(x.Moves) {
		all = append(all, Fact{"Moves", fmt.Sprintf("The first %d of %d are shown; %d failed.", len(x.Moves), n, x.Failed)})
	}
	if x.Arrived > 0 {
		all = append(all, Fact{"Arrivals", arrivals(x)})
	}
	if x.Failovers > 0 {
		all = append(all, Fact{"Leader", "Ballast had " + units.Count(x.Failovers, "failover") + " during or after it."})
	}
	return slices.DeleteFunc(all, func(f Fact) bool { return f.Text == "" })
}

func reconnections(x *incident.Incident) string {
	if x.Clients == 0 {
		return ""
	}
	return fmt.Sprintf("The last count found %d of %s on the new owners.", x.Clients-x.Missing, clients(x))
}

func arrivals(x *incident.Incident) string {
	text := "Ballast moved " + units.Count(x.Arrived, "bundle") + " to its brokers during it or shortly before."
	if len(x.Arrivals) < x.Arrived {
		text += fmt.Sprintf(" The first %d are shown.", len(x.Arrivals))
	}
	return text
}

// Step is a line of the timeline.
type Step struct {
	At   int64  `json:"at"` // Unix ms
	Text string `json:"text"`
}

// Timeline returns the verdicts and the moves between the start and the end, oldest first.
func Timeline(x *incident.Incident) []Step {
	steps := []Step{{x.Start, "The incident began."}}
	for _, n := range x.Verdicts {
		steps = append(steps, Step{n.At, n.Text})
	}
	for _, m := range x.Moves {
		steps = append(steps, Step{m.End, describe(x, m)})
	}
	for _, m := range x.Arrivals {
		steps = append(steps, Step{m.End, "Arrival: " + describe(x, m)})
	}
	if x.Served != 0 && x.Served != x.End && !x.MissesClients() {
		steps = append(steps, Step{x.Served, "Clients no longer waited."})
	}
	if x.Outcome == incident.Unobserved || x.Outcome == incident.Unresolved {
		steps = append(steps, Step{x.Seen, "The incident was last observed."})
	} else if x.End != 0 {
		steps = append(steps, Step{x.End, "The incident ended."})
	}
	slices.SortStableFunc(steps, func(a, b Step) int { return cmp.Compare(a.At, b.At) })
	return steps
}

func describe(x *incident.Incident, m incident.Move) string {
	bundle, took := fmt.Sprintf("%s (%s)", m.Bundle, units.Count(int(m.Topics), "topic")), duration(m.End-m.Start)
	if m.Canary {
		bundle += ", as a trial move,"
	}
	owner := cmp.Or(name(x, m.Owner), "a broker of Pulsar's choice")
	switch {
	case m.Action == plan.Split && m.Done:
		return "Split " + cmp.Or(m.Topic, bundle) + "."
	case m.Action == plan.Split:
		return "Failed to split " + cmp.Or(m.Topic, bundle) + "."
	case m.Topic != "" && m.Done:
		return "Unloaded " + m.Topic + "."
	case m.Topic != "":
		return "Failed to unload " + m.Topic + "."
	case m.Done:
		return fmt.Sprintf("Moved %s from %s to %s in %s.", bundle, name(x, m.Source), owner, took)
	case x.Kind == incident.TakenBack && m.Owner != x.Broker:
		return fmt.Sprintf("Took %s back to %s after %s.", bundle, owner, took)
	}
	return fmt.Sprintf("Failed to move %s off %s after %s.", bundle, name(x, m.Source), took)
}

// Story returns everything but the plots, line by line.
func Story(x *incident.Incident) []string {
	lines := []string{Summary(x)}
	for _, f := range Facts(x) {
		lines = append(lines, f.Label+": "+f.Text)
	}
	for _, s := range Timeline(x) {
		lines = append(lines, utc(s.At, time.DateTime)+"  "+s.Text)
	}
	for _, f := range statistics(x) {
		lines = append(lines, f.Label+": "+f.Text)
	}
	return lines
}

func name(x *incident.Incident, broker string) string { return strings.TrimSuffix(broker, x.Suffix) }

func utc(ms int64, layout string) string { return time.UnixMilli(ms).UTC().Format(layout) }

func duration(ms int64) string { return units.Duration(time.Duration(ms) * time.Millisecond) }

// length is how long an incident has lasted, in whole seconds.
func length(x *incident.Incident) string {
	return duration(max(1, (x.Until()-x.Start+500)/1000) * 1000)
}

func splitSegment(m incident.Move) bool { return m.Action == plan.Split && m.Done && m.Topic != "" }
