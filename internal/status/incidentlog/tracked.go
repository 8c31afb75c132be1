package incidentlog

import (
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/incident"
)

// Bounds of a stored incident.
const (
	maxMoves    = 30
	maxVerdicts = 10
	maxText     = 500 // bytes
)

// reliefTime is how long after a move, in ms, the end of an incident is still credited to it.
const reliefTime = 180_000

// onsetTime is how long, in ms, a failure can look like an overload. After a longer overload, it is a new incident.
const onsetTime = 15_000

// escalation has the kinds that one incident can pass through, mildest first.
var escalation = []incident.Kind{incident.Application, incident.Overload, incident.Delay, incident.Failing,
	incident.Lost}

func severity(k incident.Kind) int { return slices.Index(escalation, k) }

// tracked is an incident that can still change.
type tracked struct {
	incident.Incident
	signAt   map[string]int64 // by broker: Unix ms of its latest sign
	measured int64            // Unix ms of the latest sign that was not lagging
	stored   version
	storedAt int64
}

func track(x incident.Incident) *tracked {
	signAt := map[string]int64{x.Broker: x.Seen}
	for _, id := range x.Affected {
		signAt[id] = x.Seen
	}
	return &tracked{Incident: x, signAt: signAt}
}

// version has what is stored as soon as it changes.
type version struct {
	kind            incident.Kind
	cause           incident.Cause
	outcome         incident.Outcome
	moves, affected int
	waiting, closed bool
}

func (x *tracked) version() version {
	return version{x.Kind, x.Cause, x.Outcome, x.Moved + x.Split + x.Failed, len(x.Affected), x.Waiting, x.Closed}
}

func (x *tracked) down() bool { return x.Kind == incident.Failing || x.Kind == incident.Lost }

// continuedBy reports whether a sign is the incident going on, getting worse, or coming back.
func (x *tracked) continuedBy(s sign) bool {
	switch {
	case x.Kind == incident.Application && s.kind == x.Kind:
		return x.Namespace == s.namespace
	case x.Broker != s.broker:
		return false
	case x.Kind == s.kind, s.over && x.down():
		return true
	case severity(x.Kind) < 0, severity(s.kind) < 0:
		return false
	case x.Kind == incident.Overload && severity(s.kind) >= severity(incident.Failing):
		return x.End == 0 && s.since-x.Start <= onsetTime
	case x.Kind == incident.Application: // a broker's delay can look like an application's at first
		return s.harmsClients() && x.End == 0 && s.since <= x.Start
	}
	return x.End == 0 || x.Kind == incident.Delay && s.kind == incident.Overload ||
		x.down() && severity(s.kind) >= severity(incident.Failing)
}

// outlastedBy reports whether a sign is an overload that has lasted too long after a failure to be its backlog.
func (x *tracked) outlastedBy(s sign, now int64) bool {
	failure := x.down() || x.Kind == incident.Outage
	return failure && !s.over && s.kind == incident.Overload && x.Served != 0 && now-x.Served > statisticsLag
}

// ignores reports whether a sign is no part of the incident that explains it. Consumers that catch up after one look
// like a slow application, and load reports show its traffic after it has ended.
func (x *tracked) ignores(s sign, now int64) bool {
	return s.kind == incident.Application && x.Kind != incident.Application ||
		s.lagging && !s.handled && x.End != 0 && now-x.Served < statisticsLag
}

// take takes in a sign at a time in Unix ms.
func (x *tracked) take(s sign, now int64) {
	if x.ignores(s, now) {
		return
	}
	if !s.over || x.End == 0 {
		x.signAt[s.broker] = now
	}
	if !x.Concerns(s.broker) {
		x.Affected = append(slices.Clip(x.Affected), s.broker)
	}
	known := slices.ContainsFunc(x.Verdicts, func(n incident.Note) bool { return n.Code == s.code })
	if s.code != "" && !known && len(x.Verdicts) < maxVerdicts {
		x.Verdicts = append(slices.Clip(x.Verdicts), incident.Note{At: now, Code: s.code, Text: shorten(s.verdict)})
	}
	if s.broker != x.Broker || s.kind != x.Kind && (severity(x.Kind) < 0 || severity(s.kind) < severity(x.Kind)) {
		return
	}
	unexplained := x.Cause == incident.Cause(load.CauseUnknown) || x.Cause == incident.NoAnswer
	// Writes that wait on one broker can look like the storage's fault until there is evidence about that broker.
	if x.Evidence == load.EvidenceNone && s.evidence != load.EvidenceNone && len(x.Affected) == 0 && !s.passing {
		unexplained, x.Shared = true, false
	}
	if s.kind != x.Kind || unexplained && !s.passing {
		x.Kind, x.Cause, x.Evidence, x.Detail, x.Response = s.kind, s.cause, s.evidence, shorten(s.detail), ""
		x.Start, x.Namespace = min(x.Start, s.since), ""
	}
	if x.Shared = x.Shared || s.shared; !s.passing || x.Response == "" {
		x.Response = shorten(s.verdict)
	}
}

// advance continues, ends or closes the incident after an observation, which has shown these signs of it.
func (x *tracked) advance(o Observation, signs []sign) {
	now := o.Cycle.Snapshot.Now
	unwell := o.silent(x.Broker) || slices.ContainsFunc(signs, func(s sign) bool { return s.over })
	signs = slices.DeleteFunc(signs, func(s sign) bool { return s.over || x.ignores(s, now) })
	judged := x.down() || o.judges(x.Broker, x.Kind)
	if slices.ContainsFunc(signs, sign.harmsClients) {
		x.Waiting, x.Served = true, 0
	} else if x.Waiting && judged {
		x.Waiting, x.Served = false, now
	}
	if slices.ContainsFunc(signs, func(s sign) bool { return !s.lagging }) {
		x.measured = now
	}
	gap := int64(statisticsLag)
	if x.Kind == incident.Application {
		gap = applicationGap
	}
	switch {
	case len(signs) > 0:
		x.Seen, x.End = now, 0
	case x.End == 0 && judged && x.measured < x.Served && now-x.Served < statisticsLag:
		x.End = x.Served // the overload since then was only in the statistics
	case x.End == 0 && judged:
		x.End = now
	case x.down() && unwell: // its broker has yet to recover, or to leave the registry
	case x.End != 0: // on a standby, the cycle is the leader's last, so what no leader has seen stays open
		x.Closed = o.Cycle.At-max(x.End, x.Seen) >= gap
	}
	x.conclude()
}

// conclude sets the outcome.
func (x *tracked) conclude() {
	switch {
	case x.Kind == incident.TakenBack && x.Outcome == incident.Unresolved:
	case x.End == 0:
		x.Outcome = incident.Ongoing
	case x.Kind == incident.TakenBack:
		x.Outcome = incident.Restored
	case x.Moved > 0 && x.End-x.MovedAt <= reliefTime:
		x.Outcome = incident.Relieved
	default:
		x.Outcome = incident.Passed
	}
}

// includes reports whether a move took load from one of the incident's brokers while it lasted.
func (x *tracked) includes(m incident.Move) bool {
	return !x.Closed && severity(x.Kind) > severity(incident.Application) && x.Concerns(m.Source) && m.End > x.Start &&
		(x.End == 0 || m.Start < x.End)
}

func (x *tracked) add(m incident.Move) {
	switch {
	case !m.Done:
		x.Failed++
	case m.Action == plan.Split:
		x.Split++
	default:
		x.Moved, x.MovedAt = x.Moved+1, m.End
	}
	if len(x.Moves) < maxMoves {
		x.Moves = append(slices.Clip(x.Moves), m)
	}
	x.conclude()
}

// takeBack takes in a move that was taken back, and whether its clients were served at its end.
func (x *tracked) takeBack(m incident.Move, served bool) {
	x.Start, x.Seen, x.Served, x.End, x.Waiting = min(x.Start, m.Start), m.End, m.End, m.End, false
	if !served {
		x.Outcome = incident.Unresolved
	}
	x.add(m)
}

func shorten(text string) string {
	if len(text) <= maxText {
		return text
	}
	return strings.ToValidUTF8(text[:maxText], "") + "…"
}
