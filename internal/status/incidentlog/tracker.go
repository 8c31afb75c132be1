// Package incidentlog turns the status's verdicts into incidents, and reads them back from the decision log. It is
// pure, and has no influence on what moves. By itself it detects only the overloads that were relieved unseen.
//
// Each observation yields signs: a broker is overloaded, delayed, silent or lost, or there is an outage. A sign
// continues the incident of its broker, joins the one that has caused it, or opens a new one. An incident ends with the
// last symptom, which can be established later, and is closed once it has stayed over:
//
//	ongoing <-> ended -> closed
//
// The leader stores the whole incident whenever it changes, and the next leader continues those that are not closed.
// Standbys track too, because the fault of an incident can be the one that keeps everyone from writing the log.
package incidentlog

import (
	"fmt"
	"slices"

	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/util/brokername"
)

// Durations in ms.
const (
	// statisticsLag is how long load reports can show traffic that has ended: two of Pulsar's updates.
	statisticsLag = 120_000
	// applicationGap is how long an application's incident stays open, so that a periodic lag is one incident.
	applicationGap = 600_000
	// memory is how long observations and moves are kept, and how long an incident can go unobserved.
	memory = 300_000
	// An unchanged incident is stored again after a tenth of its age, within these bounds.
	leastRefresh, mostRefresh = 15_000, memory / 2
)

// Tracker follows the incidents that are not closed. The zero value is ready. It is for one goroutine at a time.
type Tracker struct {
	// Reported means that ownership follows from load reports, so that a silent broker's bundles are unknown.
	Reported bool

	open     []*tracked
	frames   []frame         // recent observations, oldest first
	moves    []incident.Move // recent ones, oldest first
	brokers  map[string]presence
	interval int64 // ms between cycles
	names    brokername.Names

	departures departures
	// aftereffects has the brokers that a loss has left overloaded, and since when in Unix ms. If that outlasts the
	// loss, it is the start of their own incident.
	aftereffects map[string]int64
	// reliefs has the first move of each broker's latest relief, for as long as no incident explains it.
	reliefs []incident.Move
}

// Observe takes in an observation.
func (t *Tracker) Observe(o Observation) {
	snap := o.Cycle.Snapshot
	if snap == nil || len(snap.Brokers) == 0 {
		return
	}
	t.names, t.interval = brokername.Of(snap.BrokerIDs()), o.Interval
	t.remember(o)
	t.departures.observe(o)
	for _, x := range t.open {
		if x.Kind == incident.Outage && o.OutageAt > x.Seen { // it went on while nobody led
			x.Seen, x.harmed, x.End, x.Waiting = o.OutageAt, o.OutageAt, 0, true
		}
		if x.End == 0 && snap.Now-x.Seen > memory+o.Interval {
			x.End, x.Outcome, x.Waiting, x.Closed = x.Seen, incident.Unobserved, false, true
		}
		if x.End != 0 && snap.Now-x.Seen > applicationGap+memory && !o.silent(x.Broker) { // nobody was there to close it
			x.Closed = true
		}
	}
	t.observeStuck(o)
	signs := t.assign(t.signs(o), snap.Now)
	t.merge(signs, snap.Now)
	t.explainReliefs(snap)
	for _, x := range t.open {
		if x.Kind == incident.Lost && !x.Closed {
			t.awaitClients(x, o)
		}
		if !x.Closed && x.Kind != incident.Stuck {
			x.DryRun = o.Cycle.Mode == engine.Advise || o.Cycle.Mode == engine.Observe
			x.plot(t.frames, o.Interval)
			x.blame(o)
			x.advance(o, signs[x])
		}
	}
}

// assign gives each sign of an observation to its incident, and returns them by incident.
func (t *Tracker) assign(all []sign, now int64) map[*tracked][]sign {
	signs, aftereffects := map[*tracked][]sign{}, map[string]int64{}
	for _, s := range all {
		if since, ok := t.aftereffects[s.broker]; ok && s.kind == incident.Overload {
			s.since = since
		}
		x := t.incidentOf(s, now)
		if x.take(s, now); x.hasAftereffect(s) {
			aftereffects[s.broker] = s.since
		}
		signs[x] = append(signs[x], s)
	}
	t.aftereffects = aftereffects
	return signs
}

// incidentOf returns the incident that a sign belongs to, which may be a new one.
func (t *Tracker) incidentOf(s sign, now int64) *tracked {
	for _, belongs := range []func(*tracked) bool{
		func(x *tracked) bool { return x.keeps(s, now) },
		func(x *tracked) bool { return x.End == 0 && x.continuedBy(s) },
		func(x *tracked) bool { return t.causes(x, s, now) },
		func(x *tracked) bool { return x.continuedBy(s) },
	} {
		for _, x := range slices.Backward(t.open) {
			if !x.Closed && x.Kind != incident.Stuck && !x.outlastedBy(s, now) && belongs(x) {
				return x
			}
		}
	}
	x := t.begin(s, now)
	for _, m := range t.moves {
		x.noteMove(m)
	}
	return x
}

// causes reports whether a sign is a consequence of an incident: they have a common cause, or the sign's broker works
// off the backlog that the incident has left.
func (t *Tracker) causes(x *tracked, s sign, now int64) bool {
	window := int64(delay.ReceiveTime)
	if s.lagging {
		window = min(statisticsLag, window+now-s.covers)
	}
	switch {
	case x.Kind == incident.Application, s.kind == incident.Lost, s.kind == incident.Outage, s.kind == incident.TakenBack:
		return false
	case x.Kind == incident.Outage && x.End == 0:
		return true
	case s.kind == incident.Failing:
		return false
	case x.Kind == incident.Overload && x.End == 0 && s.harmsClients(): // only its moves can make others wait
	case x.Shared && s.shared:
		return true
	case x.Kind == incident.Overload && x.End != 0: // it has left no backlog
		return false
	case x.Concerns(s.broker) && now-x.signAt[s.broker] <= window:
		return true
	case x.Kind == incident.Outage, x.Kind == incident.Lost, x.Cause == incident.NoAnswer: // Pulsar chooses the owners
		return s.since-x.signAt[x.Broker] <= window
	}
	received := func(m incident.Move) bool { return m.Owner == s.broker && s.since-m.End <= window }
	return slices.ContainsFunc(x.Moves, received) ||
		slices.ContainsFunc(t.moves, func(m incident.Move) bool { return received(m) && x.includes(m) }) ||
		slices.ContainsFunc(s.arriving, x.Concerns)
}

// begin opens an incident.
func (t *Tracker) begin(s sign, now int64) *tracked {
	x := track(incident.Incident{ID: t.newID(now), Kind: s.kind, Broker: s.broker, Suffix: t.names.Suffix,
		Cause: s.cause, Evidence: s.evidence, Detail: shorten(s.detail), Start: s.since, Seen: now,
		Namespace: s.namespace, Waiting: s.harmsClients(), Outcome: incident.Ongoing})
	t.open = append(t.open, x)
	return x
}

func (t *Tracker) newID(now int64) string {
	id := incident.NewID(now)
	for n := 2; slices.ContainsFunc(t.open, func(x *tracked) bool { return x.ID == id }); n++ {
		id = fmt.Sprintf("%s-%d", incident.NewID(now), n)
	}
	return id
}

// Elected continues the incidents that the log has left open. Of those that this process has tracked by itself, it
// keeps the failures that have outlasted the previous leader's last cycle, at planned (Unix ms), unless the log has
// them.
func (t *Tracker) Elected(logged []incident.Incident, planned int64) {
	own := t.open
	t.open, t.departures.planned = nil, planned
	for _, x := range logged {
		x.Failovers++
		y := track(x)
		y.storedAt, y.handedOver = x.Seen, planned
		i := slices.IndexFunc(own, func(o *tracked) bool { return o.ID == x.ID })
		if i >= 0 && x.Kind == incident.Lost { // no other kind counts clients, so it would await them forever
			y.reconnects = own[i].reconnects
		}
		t.open = append(t.open, y)
	}
	for _, x := range own {
		if !x.down() && x.Kind != incident.Outage || x.Until() < planned {
			continue
		}
		failure := sign{kind: x.Kind, broker: x.Broker, since: x.Start}
		i := slices.IndexFunc(t.open, func(y *tracked) bool { return y.continuedBy(failure) })
		if i < 0 {
			x.ID, x.stored = t.newID(x.Start), version{}
			t.open = append(t.open, x)
		} else if y := t.open[i]; y.End == 0 {
			y.Seen = max(y.Seen, x.Seen)
		}
	}
}

// Changed returns the incidents that are due to be stored at a time in Unix ms, and forgets the closed ones.
func (t *Tracker) Changed(now int64) (due []incident.Incident) {
	for _, x := range t.open {
		refresh := min(max((now-x.Start)/10, leastRefresh), mostRefresh)
		if v := x.version(); v != x.stored || now-x.storedAt >= refresh && x.Series.Last() > x.storedAt {
			x.stored, x.storedAt = v, now
			due = append(due, x.Incident)
		}
	}
	t.open = slices.DeleteFunc(t.open, func(x *tracked) bool { return x.Closed })
	return due
}

// Ended takes in the outcome of a move at a time in Unix ms.
func (t *Tracker) Ended(out *engine.Outcome, now int64) {
	if out.Result == engine.Skipped || out.Result == engine.Unknown {
		return
	}
	d := out.Decision
	m := incident.Move{Start: now - out.Millis, End: now, Action: d.Action, Bundle: d.Bundle, Source: d.Source,
		Destination: d.Destination, Owner: out.Owner, Topics: d.Topics, Done: out.Moved(),
		Canary: engine.ClientCheckOf(d).Canary}
	if d.SplitsSegment() {
		m.Topic, m.Done = d.Topic, out.Result == engine.Done
	}
	if t.remedied(out, m) {
		return
	}
	t.moves = append(t.moves, m)
	t.noteRelief(d, m)
	if s, ok := t.takenBack(out, m); ok {
		x := t.incidentOf(s, now)
		x.plot(t.frames, t.interval)
		x.takeBack(m, !out.Unserved && len(out.Absent) == 0)
	}
	for _, x := range t.open {
		if x.noteMove(m); out.Arrived > 0 && len(out.Absent) == 0 && !d.Evacuates() {
			x.reconnects.noteArrival(d.Bundle)
		}
	}
}
