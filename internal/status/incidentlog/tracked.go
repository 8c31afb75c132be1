package incidentlog

import (
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// Bounds of a stored incident.
const (
	maxMoves    = 30
	maxVerdicts = 10
	maxText     = 500 // bytes
	maxAffected = 100 // beyond it, the brokers that have left are dropped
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
	signAt map[string]int64 // by broker: Unix ms of its latest sign
	harmed int64            // Unix ms of the latest sign that clients wait, other than a catch-up
	until  int64            // Unix ms until which its signs show that it has lasted
	common bool             // one of its signs has had a cause that is not one broker's, such as a full cluster
	merged bool             // it has named a culprit at a merge, which readings of its own broker cannot correct
	// handedOver is when the previous leader last planned, in Unix ms, until this one has a sign of the incident.
	handedOver int64
	// shedAt is when a bundle last left the brokers of a loss, in Unix ms, up to statisticsLag after its end.
	shedAt int64

	detailLag  int64 // ms that an application was behind at the time of Detail
	reconnects reconnects
	catchUp    catchUp
	recent     map[incident.Move]bool // that it has counted, also beyond those that it lists

	stored   version
	storedAt int64
}

func track(x incident.Incident) *tracked {
	signAt := map[string]int64{x.Broker: x.Seen}
	for _, id := range x.Affected {
		signAt[id] = x.Seen
	}
	return &tracked{Incident: x, signAt: signAt, common: x.Shared, recent: map[incident.Move]bool{}}
}

// version has what is stored as soon as it changes.
type version struct {
	kind            incident.Kind
	cause           incident.Cause
	outcome         incident.Outcome
	moves, affected int
	lost, missing   int
	onlyOverloaded  int
	waiting, closed bool
	culprit         string
	peak            float64
	utilization     int64 // in steps of utilizationStep
}

func (x *tracked) version() version {
	return version{x.Kind, x.Cause, x.Outcome, x.Moved + x.Split + x.Failed + x.Arrived, len(x.Affected),
		len(x.AlsoLost), x.Missing, len(x.OnlyOverloaded), x.Waiting, x.Closed, x.Culprit.Key(), x.PeakUtilization,
		DelayedAt(&x.Incident) / utilizationStep}
}

// utilizationStep is how closely, in percent, the log follows the utilization of a broker whose clients wait.
const utilizationStep = 3

// DelayedAt returns the latest utilization of an incident's broker, in percent, while its clients wait. Otherwise it is
// not positive. Only the leader samples their demand, so other processes show this figure instead of their own.
func DelayedAt(x *incident.Incident) int64 {
	if x.Kind != incident.Delay || !x.Waiting || len(x.Series) == 0 {
		return 0
	}
	return x.Series[len(x.Series)-1][incident.OwnUtilization]
}

// isAbout reports whether a broker is the incident's own, or was lost with that.
func (x *tracked) isAbout(broker string) bool {
	return x.Broker == broker || slices.Contains(x.AlsoLost, broker)
}

// affects takes in that a broker is part of the incident, and whether its clients wait.
func (x *tracked) affects(broker string, waits bool) {
	switch i := slices.Index(x.OnlyOverloaded, broker); {
	case !x.Concerns(broker):
		if x.Affected = append(slices.Clip(x.Affected), broker); !waits {
			x.OnlyOverloaded = append(slices.Clip(x.OnlyOverloaded), broker)
		}
	case waits && i >= 0:
		x.OnlyOverloaded = slices.Concat(x.OnlyOverloaded[:i], x.OnlyOverloaded[i+1:])
	}
}

// dropDeparted keeps an incident that stays open while brokers are replaced from growing. The earliest go first.
func (x *tracked) dropDeparted(snap *balance.Snapshot) {
	excess := len(x.Affected) - maxAffected
	if excess <= 0 {
		return
	}
	x.Affected = slices.DeleteFunc(slices.Clone(x.Affected), func(id string) bool {
		drop := excess > 0 && snap.BrokerIndex(id) < 0 && !x.isAbout(id)
		if drop {
			excess--
			delete(x.signAt, id)
		}
		return drop
	})
	x.OnlyOverloaded = slices.DeleteFunc(slices.Clone(x.OnlyOverloaded), func(id string) bool { return !x.Concerns(id) })
}

func (x *tracked) down() bool { return x.Kind == incident.Failing || x.Kind == incident.Lost }

// continuedBy reports whether a sign is the incident going on, getting worse, or coming back.
func (x *tracked) continuedBy(s sign) bool {
	switch {
	case x.Kind == incident.Application && s.kind == x.Kind:
		return x.Namespace == s.namespace
	case !x.isAbout(s.broker):
		return false
	case x.Kind == s.kind, s.over && x.down():
		return true
	case severity(x.Kind) < 0, severity(s.kind) < 0:
		return false
	case x.Kind != incident.Application && !x.down() && severity(s.kind) > severity(x.Kind):
		return x.End == 0 && s.since-x.Start <= x.buildUp(s)
	case x.Kind == incident.Application: // a broker's delay can look like an application's at first
		return s.harmsClients() && x.End == 0 && s.since <= x.Start
	}
	return x.End == 0 || x.Kind == incident.Delay && s.kind == incident.Overload ||
		x.down() && severity(s.kind) >= severity(incident.Failing)
}

// buildUp returns how long, in ms, an overload or a delay can have lasted and still be the beginning of something
// worse. A longer one stays an incident of its own, with its kind and its cause.
func (x *tracked) buildUp(s sign) int64 {
	switch {
	case x.Kind == incident.Delay:
		return memory
	case s.kind == incident.Delay && s.cause != incident.Cause(loadstate.CauseStorage):
		return statisticsLag
	}
	return onsetTime
}

// keeps reports whether a sign belongs to the incident, whichever others could explain it.
func (x *tracked) keeps(s sign, now int64) bool {
	switch {
	case x.Kind != s.kind:
		return false
	case x.Kind == incident.Application:
		return x.Namespace == s.namespace
	case x.Kind == incident.Overload && x.Until()-x.Start > onsetTime:
		return x.Concerns(s.broker) && now-x.signAt[s.broker] <= statisticsLag
	}
	return x.End == 0 && x.isAbout(s.broker)
}

// outlastedBy reports whether a sign has lasted too long after the incident to be its backlog.
func (x *tracked) outlastedBy(s sign, now int64) bool {
	if s.kind == incident.Application {
		return x.catchUp.stalled
	}
	failure := x.down() || x.Kind == incident.Outage || x.Cause == incident.Cause(loadstate.CauseStorage)
	since := x.Served
	for _, moved := range []int64{x.MovedAt, x.shedAt} {
		if moved-x.Served < statisticsLag { // a bundle takes its backlog along, and its new owner reports that later
			since = max(since, moved)
		}
	}
	return failure && !s.over && s.kind == incident.Overload && x.Served != 0 && now-since >= statisticsLag
}

// ignores reports whether a sign is no part of the incident that explains it. Topics that lag on an overloaded broker
// are not known to be its fault or their own, and load reports show an incident's traffic after it has ended.
func (x *tracked) ignores(s sign, now int64) bool {
	return s.kind == incident.Application && (x.Kind == incident.Overload || x.Kind == incident.TakenBack) ||
		x.End != 0 && x.mayBeStale(s, now) && s.covers <= x.End
}

// hasAftereffect reports whether a sign is one that the incident notes, and that does not prolong it. A loss lasts
// while clients wait, however loaded their new owners are.
func (x *tracked) hasAftereffect(s sign) bool {
	return x.Kind == incident.Lost && s.kind == incident.Overload
}

// mayBeStale reports whether a sign can be a load report about the time when clients waited.
func (x *tracked) mayBeStale(s sign, now int64) bool {
	return s.lagging && !s.handled && (x.Waiting || now-x.Served < statisticsLag)
}

// take takes in a sign at a time in Unix ms.
func (x *tracked) take(s sign, now int64) {
	if x.ignores(s, now) {
		return
	}
	if !s.over || x.End == 0 {
		x.signAt[s.broker] = now
	}
	x.affects(s.broker, s.kind != incident.Overload)
	x.handedOver = 0
	x.AllLost, x.common = x.AllLost || s.allLost, x.common || s.shared
	known := slices.ContainsFunc(x.Verdicts, func(n incident.Note) bool { return n.Code == s.code })
	if s.code != "" && !known && len(x.Verdicts) < maxVerdicts {
		x.Verdicts = append(slices.Clip(x.Verdicts), incident.Note{At: now, Code: s.code, Text: shorten(s.verdict)})
	}
	if s.broker != x.Broker || s.kind != x.Kind && (severity(x.Kind) < 0 || severity(s.kind) < severity(x.Kind)) {
		return
	}
	unexplained := x.Cause == incident.Cause(loadstate.CauseUnknown) || x.Cause == incident.NoAnswer ||
		x.Cause == incident.EarlyRelief
	// Writes that wait on one broker can look like the storage's fault until there is evidence about that broker.
	if x.Evidence == loadstate.EvidenceNone && s.evidence != loadstate.EvidenceNone && len(x.Affected) == 0 && !s.passing {
		unexplained, x.Shared = true, false
	}
	if s.kind != x.Kind || unexplained && !s.passing {
		x.Kind, x.Cause, x.Evidence, x.Detail, x.Response = s.kind, s.cause, s.evidence, shorten(s.detail), ""
		x.Start, x.Namespace = min(x.Start, s.since), ""
	}
	if s.lag > x.detailLag { // the first readings of a lag can miss its reason
		x.Detail, x.detailLag = shorten(s.detail), s.lag
	}
	if x.Shared = x.Shared || s.shared; !s.passing || x.Response == "" {
		x.Response = shorten(s.verdict)
	}
}

// advance continues, ends or closes the incident after an observation, which has shown these signs of it.
func (x *tracked) advance(o Observation, signs []sign) {
	now := o.Cycle.Snapshot.Now
	x.dropDeparted(o.Cycle.Snapshot)
	unwell := o.silent(x.Broker) || slices.ContainsFunc(x.AlsoLost, o.silent) ||
		slices.ContainsFunc(signs, func(s sign) bool { return s.over || x.hasAftereffect(s) })
	signs = slices.DeleteFunc(signs, func(s sign) bool { return s.over || x.ignores(s, now) || x.hasAftereffect(s) })
	// A new leader's watch takes a while to find the topics that lag.
	unseen := x.Kind == incident.Application && x.handedOver != 0
	judged := x.down() || o.judges(x.Broker, x.Kind) && !(unseen && now-x.handedOver < statisticsLag)
	if waiting := x.noteSymptoms(o, signs); waiting || x.reconnects.active {
		x.Waiting, x.Served = true, 0
	} else if x.Waiting && judged {
		x.Waiting, x.Served = false, x.servedAt(o)
	}
	gap := int64(statisticsLag)
	if x.Kind == incident.Application {
		gap = applicationGap
	}
	switch {
	case len(signs) > 0 || x.reconnects.active:
		x.Seen, x.End = now, 0
	case x.End == 0 && judged && x.Served != 0:
		if x.Kind == incident.Lost {
			x.dropMovesAfter(max(x.Served, x.until))
		}
		x.End = min(now, max(x.Served, x.until, x.MovedAt))
	case x.End == 0 && judged && unseen:
		x.End = max(x.Seen, x.handedOver)
	case x.End == 0 && judged:
		x.End = now
	case x.down() && unwell: // a broker has yet to recover, or to leave the registry
	case x.End != 0: // on a standby, the cycle is the leader's last, so what no leader has seen stays open
		x.Closed = o.Cycle.At-max(x.End, x.Seen) >= gap
	}
	x.conclude()
}

// noteSymptoms takes in how long the signs of an observation show the incident to have lasted, and reports whether
// clients wait.
func (x *tracked) noteSymptoms(o Observation, signs []sign) (waiting bool) {
	now, lag := o.Cycle.Snapshot.Now, int64(-1)
	for _, s := range signs {
		switch {
		case s.kind == incident.Application && x.Kind != s.kind:
			lag, x.catchUp.seen = max(lag, s.lag), max(x.catchUp.seen, now-s.age)
		case x.mayBeStale(s, now):
			x.until = max(x.until, s.covers)
		case s.harmsClients():
			x.harmed, waiting = max(x.harmed, now-s.age), true
		default:
			x.until = now + o.Interval
		}
	}
	if lag >= 0 {
		x.catchUp.note(o, lag)
	}
	return waiting || lag >= 0
}

// servedAt returns when clients stopped waiting, given the first observation that shows it. Reconnections and the end
// of a catch-up are established later than they happen.
func (x *tracked) servedAt(o Observation) int64 {
	now, known := o.Cycle.Snapshot.Now, max(x.reconnects.returned, min(x.catchUp.until, x.catchUp.seen+o.Interval))
	if known == 0 || x.MissesClients() {
		return now
	}
	return min(now, max(known, x.Start, x.harmed+o.Interval))
}

// conclude sets the outcome.
func (x *tracked) conclude() {
	switch {
	case x.Kind == incident.TakenBack && x.Outcome == incident.Unresolved:
	case x.End == 0:
		x.Outcome = incident.Ongoing
	case x.MissesClients():
		x.Outcome = incident.Unresolved
	case x.Kind == incident.TakenBack:
		x.Outcome = incident.Restored
	case x.Moved+x.Unloaded > 0 && x.End-x.MovedAt <= reliefTime:
		x.Outcome = incident.Relieved
	default:
		x.Outcome = incident.Passed
	}
}

func shorten(text string) string {
	if len(text) <= maxText {
		return text
	}
	return strings.ToValidUTF8(text[:maxText], "") + "…"
}
