package chaos

import (
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/model/delay/stuck"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/outcome"
)

const (
	// reportTime is how soon a stuck topic must be reported, and remedyTime how soon after that it must work again.
	reportTime, remedyTime = 2 * time.Minute, 30 * time.Second
	// clientBackoff is how long after a move a remedy has to wait.
	clientBackoff = time.Minute
)

// missesStuckTopic: a topic that is stuck while its broker's others flow is reported in time, and has an incident.
func missesStuckTopic(t *trace) *Violation {
	for _, e := range t.Events {
		due := e.At + reportTime
		if kindOf(e).stuck == "" || !t.watched(e, due) {
			continue
		}
		switch at := t.reportOf(e); {
		case at == never && t.staysStuck(e, due):
			return violation(due, "%v, and is never reported", e)
		case at > due && t.staysStuck(e, due):
			return violation(due, "%v, and is reported only after %v", e, (at - e.At).Round(time.Second))
		case at <= due && !t.hasStuckIncident(feedTopic(e.Broker)):
			return violation(at, "%v, and is reported, but no incident has it", e)
		}
	}
	return nil
}

// leavesTopicStuck: a topic that was reported, and that an unload or a move can help, soon works again.
func leavesTopicStuck(t *trace) *Violation {
	for _, e := range t.Events {
		reported := t.reportOf(e)
		if kind := kindOf(e).stuck; kind == "" || kind == loadstate.StuckClients || reported == never {
			continue
		}
		from := reported
		for _, m := range t.moves {
			if at := since(time.UnixMilli(m.At)); m.Bundle == feedBundle(e.Broker) && at <= reported {
				from = max(from, at+clientBackoff)
			}
		}
		due := from + remedyTime
		_, paused := t.during(e.At, due, func(x Event) bool { return x.Kind == pause })
		if !paused && t.watched(e, due) && t.staysStuck(e, due) {
			return violation(due, "%v; it was reported at %s, but is still stuck", e, clock(reported))
		}
	}
	return nil
}

// criesWolf: only a topic that is stuck is reported as such, or gets a remedy.
func criesWolf(t *trace) *Violation {
	for _, cy := range t.cycles {
		for _, x := range stuck.All(cy.Snapshot) {
			absent := x.Kind == loadstate.StuckClients && !t.at(since(time.UnixMilli(x.Seen))).bundleWith(x.Topic).Connected
			if !absent && !t.wasStuck(x.Topic, cy.at) {
				return violation(cy.at, "%s is not stuck, but Ballast says that %s", x.Name(), x.Symptom())
			}
		}
	}
	for _, r := range t.requests {
		isStuck := func(f *frame) bool {
			return f.has(func(b bundle) bool { return b.Name == r.bundle && b.Stuck != "" })
		}
		if (r.action == unloadTopic || r.why.Code == outcome.Remedy.ID) && !t.ever(clientBackoff, r.at, isStuck) {
			return violation(r.at, "%v, although none of its topics is stuck", r)
		}
	}
	return nil
}

// bundleWith returns the bundle of a topic, or the zero value.
func (f *frame) bundleWith(topic string) bundle {
	if i := slices.IndexFunc(f.bundles, func(b bundle) bool { return slices.Contains(b.Topics, topic) }); i >= 0 {
		return f.bundles[i]
	}
	return bundle{}
}

// isStuck reports whether an event has its topic stuck in a frame. Consumers count only if a move has lost them.
func (t *trace) isStuck(e Event, f *frame) bool {
	topic := feedTopic(e.Broker)
	if kindOf(e).stuck != loadstate.StuckClients {
		return f.bundleWith(topic).Stuck != ""
	}
	return f.at > e.At && f.at <= e.end() &&
		t.at(e.At).bundleWith(topic).Owner != t.at(e.At+reconnect).bundleWith(topic).Owner
}

// staysStuck reports whether an event keeps its topic stuck until a time.
func (t *trace) staysStuck(e Event, until time.Duration) bool {
	return t.throughout(until-e.At-time.Second, until, func(f *frame) bool { return t.isStuck(e, f) })
}

// wasStuck reports whether a topic has been stuck lately.
func (t *trace) wasStuck(topic string, at time.Duration) bool {
	return slices.ContainsFunc(t.Events, func(e Event) bool {
		return kindOf(e).stuck != "" && feedTopic(e.Broker) == topic &&
			t.ever(reportTime, at, func(f *frame) bool { return t.isStuck(e, f) })
	})
}

// watched reports whether one leader has had the sight of an event's topic until a time, with other topics flowing on
// its broker.
func (t *trace) watched(e Event, until time.Duration) bool {
	from := e.At - watchWarmUp
	_, hindered := t.during(from, until, func(x Event) bool {
		k := kindOf(x)
		return k.occupies == "ballast" || k.hinders && x.Kind != pause && x.end() >= e.At-aftermath
	})
	replaced := slices.ContainsFunc(t.elections, func(x election) bool {
		return x.at > max(from, time.Minute) && x.at <= until
	})
	othersFlow := func(f *frame) bool {
		own := f.bundleWith(feedTopic(e.Broker))
		other := func(b bundle) bool { return b.Owner == own.Owner && b.Name != own.Name }
		return own.Connected && f.has(other) && !f.has(func(b bundle) bool { return other(b) && b.waits() })
	}
	return from >= 0 && until <= t.Duration && !hindered && !replaced &&
		t.throughout(until-e.At-reconnect, until, othersFlow)
}

// reportOf returns when an event's topic was first reported as stuck, or never.
func (t *trace) reportOf(e Event) time.Duration {
	for _, cy := range t.cycles {
		if cy.at > e.At && cy.at <= e.end()+aftermath && slices.ContainsFunc(stuck.All(cy.Snapshot),
			func(x stuck.Finding) bool { return x.Topic == feedTopic(e.Broker) }) {
			return cy.at
		}
	}
	return never
}

func (t *trace) hasStuckIncident(topic string) bool {
	for _, x := range t.incidents {
		if slices.ContainsFunc(x.Stuck, func(s loadstate.StuckTopic) bool { return s.Topic == topic }) {
			return true
		}
	}
	return false
}
