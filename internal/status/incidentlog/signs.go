package incidentlog

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/delay"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/outcome"
	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/topics/event"
)

// Observation is a cycle and what the status makes of it.
type Observation struct {
	Cycle    *engine.Cycle
	Load     *status.Load
	Interval int64 // ms between cycles
	Mirrored bool  // the cycle is the last that another process has logged

	// The rest is from the engine's state, which a standby does not have.
	InFlight []plan.Decision
	Absent   engine.Absences
	Lost     map[string]guard.Loss
	OutageAt int64 // Unix ms when an outage was last seen
}

// judges reports whether the observation would show an incident of a broker. Missing data is no recovery.
func (o Observation) judges(broker string, kind incident.Kind) bool {
	i := o.Cycle.Snapshot.BrokerIndex(broker)
	if i < 0 || kind == incident.TakenBack {
		return true
	}
	b := &o.Load.Brokers[i]
	if kind == incident.Overload {
		return b.Measured && b.Trouble == ""
	}
	return b.Delay != nil
}

// silent reports whether a broker is registered, and does not answer.
func (o Observation) silent(broker string) bool {
	i := o.Cycle.Snapshot.BrokerIndex(broker)
	return i >= 0 && o.Cycle.Snapshot.Brokers[i].Stale.Code == cluster.StaleNoAnswer.ID
}

// sign is one verdict of an observation.
type sign struct {
	kind      incident.Kind
	broker    string
	since     int64 // Unix ms
	cause     incident.Cause
	evidence  loadstate.Evidence
	detail    string
	namespace string
	lag       int64 // ms that an application is behind
	age       int64 // ms since its reading, which dates the end of an incident

	code, verdict string
	arriving      []string // sources of the bundles that are in flight to the broker

	shared  bool // the cause is not this broker's
	passing bool // the verdict is about measuring or catching up, and explains nothing
	over    bool // the broker has no clients left to harm

	allLost bool // no other broker was left

	lagging bool  // the overload rests on load reports, which can show traffic that has ended
	covers  int64 // Unix ms from which such a report has measured; 0 = unknown
	handled bool  // Ballast acts on it
}

func (s sign) harmsClients() bool {
	return s.kind != incident.Overload && s.kind != incident.Application
}

// signs returns those of an observation, causes before their consequences.
func (t *Tracker) signs(o Observation) (all []sign) {
	snap := o.Cycle.Snapshot
	if why := o.Load.Outage(); !why.IsZero() {
		all = append(all, sign{kind: incident.Outage, since: snap.Now, cause: incident.HealthCheck, shared: true,
			detail: t.names.In(why.Readable())})
	}
	all = slices.Concat(all, t.losses(o), t.silences(o), t.delays(o), t.overloads(o), t.applications(snap))
	for i := range all {
		for _, d := range o.InFlight {
			if d.Destination == all[i].broker {
				all[i].arriving = append(all[i].arriving, d.Source)
			}
		}
	}
	return all
}

// losses returns the brokers that are declared dead, those that the guard has just counted as lost, and those that have
// left and still own bundles, or whose clients have yet to follow them.
func (t *Tracker) losses(o Observation) (all []sign) {
	snap := o.Cycle.Snapshot
	for _, a := range o.Cycle.Plan.Advice {
		if a.Why.Code == outcome.Dead.ID && owns(snap, a.Broker) {
			all = append(all, sign{kind: incident.Lost, broker: a.Broker, since: t.lostAt(a.Broker, snap, snap.Now),
				cause: incident.Stopped, detail: t.names.In(a.Why.Readable())})
		}
	}
	for _, id := range slices.Sorted(maps.Keys(o.Lost)) {
		orphans := snap.BrokerIndex(id) < 0 && owns(snap, id)
		if at := o.Lost[id].At; at == snap.Now || orphans && t.ongoing(id, (*tracked).down) {
			d := t.departures.gone[id]
			all = append(all, sign{kind: incident.Lost, broker: id, since: t.lostAt(id, snap, at), cause: incident.Stopped,
				over: !orphans, allLost: d != nil && t.departures.leftNone(d)})
		}
	}
	for _, x := range t.open {
		if x.Kind != incident.Lost || x.End != 0 {
			continue
		}
		s := sign{kind: incident.Lost, broker: x.Broker, since: x.Start, cause: incident.Stopped}
		reassigns := func(d plan.Decision) bool { return x.isAbout(d.Source) && d.Is(plan.Reassignment) }
		if slices.ContainsFunc(o.InFlight, reassigns) {
			all = append(all, s)
		} else if s.age = engine.RecountLater.Milliseconds(); t.awaitsClients(o, x) {
			all = append(all, s)
		}
	}
	return all
}

// lostAt returns when a broker was lost, in Unix ms, given the time when that was established.
func (t *Tracker) lostAt(broker string, snap *balance.Snapshot, established int64) int64 {
	return t.departures.since(broker, snap, cmp.Or(t.brokers[broker].silent, established))
}

// awaitsClients reports whether many of a lost broker's topics lacked their producers or consumers at their last
// count. A few clients may have ended by themselves.
func (t *Tracker) awaitsClients(o Observation, x *tracked) bool {
	const fewTopics = 25 // or a tenth, if that is less
	moved, topics := map[string]bool{}, int64(0)
	for _, m := range t.moves {
		if x.isAbout(m.Source) && x.includes(m) {
			moved[m.Bundle], topics = true, topics+m.Topics
		}
	}
	deserted := map[string]bool{}
	for _, a := range o.Absent {
		if moved[a.Bundle] && a.Now == 0 && !a.Silent {
			deserted[a.Topic] = true
		}
	}
	return int64(len(deserted)) > min(topics/10, fewTopics)
}

// presence is what earlier observations have shown of a registered broker.
type presence struct {
	served   bool  // it had clients' bundles when it last answered
	silent   int64 // Unix ms since when it has not answered; 0 = it does
	reported bool  // that silence has been a sign

	usage           event.SystemResourceUsage // as it last reported
	renewed, covers int64                     // Unix ms when that usage was first seen, and the one before it
}

// reportsOver reports whether the broker's own report of its usage exceeds a utilization, a fraction.
func (p presence) reportsOver(limit float64) bool {
	return slices.ContainsFunc([]event.ResourceUsage{p.usage.CPU, p.usage.BandwidthIn, p.usage.BandwidthOut},
		func(u event.ResourceUsage) bool { return u.Limit > 0 && u.Usage > limit*u.Limit })
}

// silences returns the brokers that have stopped answering while they had bundles. A short pause does not count, nor
// does the silence of a broker that is known to be saturated.
func (t *Tracker) silences(o Observation) (all []sign) {
	snap, before := o.Cycle.Snapshot, t.brokers
	t.brokers = make(map[string]presence, len(snap.Brokers))
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		if !o.silent(b.ID) {
			p := before[b.ID]
			p.served, p.silent, p.reported = !t.empty(snap, b) && (b.Stale.IsZero() || p.served), 0, false
			if usage, _ := b.Resources(); usage.CPU != p.usage.CPU || usage.BandwidthOut != p.usage.BandwidthOut {
				p.usage, p.renewed, p.covers = usage, snap.Now, p.renewed
			}
			t.brokers[b.ID] = p
			continue
		}
		p, known := before[b.ID], t.ongoing(b.ID, (*tracked).down)
		p.silent, p.served = cmp.Or(p.silent, snap.Now), p.served || known || owns(snap, b.ID)
		saturated := t.ongoing(b.ID, func(x *tracked) bool { return x.Kind == incident.Delay && x.Waiting })
		lasts, over := known || snap.Now-p.silent >= delay.Hold, t.empty(snap, b)
		if p.served && lasts && !saturated && !(over && p.reported) {
			p.reported = true
			all = append(all, sign{kind: incident.Failing, broker: b.ID, since: t.lostAt(b.ID, snap, p.silent),
				cause: incident.NoAnswer, over: over, passing: true})
		}
		t.brokers[b.ID] = p
	}
	return all
}

// delays returns the brokers whose clients wait.
func (t *Tracker) delays(o Observation) (all []sign) {
	snap := o.Cycle.Snapshot
	for _, d := range o.Load.Delays() {
		i := snap.BrokerIndex(d.Broker)
		b, h := &snap.Brokers[i], delay.HistoryOf(snap, i)
		if t.empty(snap, b) {
			continue
		}
		s := sign{kind: incident.Delay, broker: b.ID, since: waitingSince(b, snap.Now),
			cause:    incident.Cause(cmp.Or(d.Cause, loadstate.CauseUnknown)),
			evidence: cmp.Or(h.Episode.Evidence, b.Delay.Evidence),
			code:     d.Why.Code + " " + string(h.Relief), verdict: d.Text, shared: d.Why.Code == delay.Shared.ID,
			passing: h.Relief == loadstate.ReliefCatchUp || h.Relief == loadstate.ReliefMeasuring}
		if h.Relief == loadstate.ReliefFailing {
			s.kind = incident.Failing
		}
		all = append(all, s)
	}
	return all
}

// overloads returns the brokers above the threshold. A starved one stays there after its evacuation.
func (t *Tracker) overloads(o Observation) (all []sign) {
	snap := o.Cycle.Snapshot
	for _, x := range o.Load.Overloads() {
		failed := slices.ContainsFunc(t.open, func(y *tracked) bool { return y.isAbout(x.Broker) && y.down() })
		covers := t.brokers[x.Broker].covers
		if !t.brokers[x.Broker].reportsOver(x.Limit) { // it rests on statistics or samples, which have other times
			covers = 0
		}
		all = append(all, sign{kind: incident.Overload, broker: x.Broker, since: snap.Now, cause: incident.Utilization,
			detail: x.Text, code: x.Remedy.Code, verdict: x.Sentence(), shared: x.Remedy.Code == "OVERLOAD_CLUSTER_FULL",
			lagging: x.Source != string(loadmodel.FromProcess), covers: covers, handled: x.Handled,
			over: failed && t.empty(snap, &snap.Brokers[snap.BrokerIndex(x.Broker)])})
	}
	return all
}

// waitingSince returns when a delay began. A broker can have been under suspicion for much longer than it takes to
// confirm one.
func waitingSince(b *balance.Broker, now int64) int64 {
	const confirmation = 3 * delay.Hold
	return max(cmp.Or(b.Delay.Since, now), now-int64(b.Delay.Wait)-confirmation)
}

// takenBack returns the sign of a move whose destination did not serve the bundle's clients.
func (t *Tracker) takenBack(out *engine.Outcome, m incident.Move) (sign, bool) {
	s := sign{kind: incident.TakenBack, broker: out.Faulty, since: m.Start, cause: incident.Unserved,
		detail: t.names.In(out.Why)}
	if out.Result == engine.Failed && len(out.Loads) > 0 && out.Loads[0].Broker != out.Owner {
		s.broker = cmp.Or(s.broker, out.Loads[0].Broker) // it went back, but nothing proves that the broker is at fault
	}
	if out.Unreachable {
		s.cause = incident.Unreachable
	}
	return s, s.broker != ""
}

// ongoing reports whether a broker has an incident of some sort that has not ended.
func (t *Tracker) ongoing(broker string, is func(*tracked) bool) bool {
	return slices.ContainsFunc(t.open, func(x *tracked) bool { return x.isAbout(broker) && x.End == 0 && is(x) })
}

// empty reports whether a broker is known to have no clients' bundles.
func (t *Tracker) empty(snap *balance.Snapshot, b *balance.Broker) bool {
	if !b.Stale.IsZero() {
		return !t.Reported && len(snap.Bundles) > 0 && !owns(snap, b.ID)
	}
	return len(snap.Bundles) > 0 &&
		!slices.ContainsFunc(b.Bundles, func(i int) bool { return event.IsOrdinary(snap.Bundles[i].Name) })
}

// owns reports whether any of the clients' bundles names a broker as its owner, registered or not.
func owns(snap *balance.Snapshot, broker string) bool {
	for i := range snap.Bundles {
		if b := &snap.Bundles[i]; b.Owner == broker && event.IsOrdinary(b.Name) {
			return true
		}
	}
	return false
}
