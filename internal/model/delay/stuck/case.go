package stuck

import (
	"slices"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

const (
	// leastReadings is how many readings must show a symptom.
	leastReadings = 3
	// If more than mostAlone topics of a broker wait for the storage, that is the likely cause. Their symptoms must then
	// stand for crowdHold (ms), which no timeout of the storage explains.
	mostAlone, crowdHold = 3, 2 * patientHold
	// desertedLife is how long absent consumers are reported, in ms. They may have left on purpose.
	desertedLife = 15 * 60_000
)

// Case follows one suspect through its readings.
type Case struct {
	Suspect
	// Found is set while the topic is confirmed to be stuck.
	Found *loadstate.StuckTopic

	last     *Reading
	standing []standing
}

// standing is a symptom that all readings since some time have shown.
type standing struct {
	symptom
	since    int64
	readings int
	backlog  int64 // of its subscription at first
}

// Resume continues a finding of an earlier leader. It stands as long as the readings show its kind of symptom.
func Resume(t loadstate.StuckTopic) *Case {
	c := &Case{Found: &t, Suspect: Suspect{Topic: t.Topic, Bundle: t.Bundle, Client: t.Client, Strong: true,
		Vanished: t.Kind == loadstate.StuckLoading, LostProducers: t.Kind == loadstate.StuckFenced}}
	if t.Kind == loadstate.StuckClients {
		c.Deserted = []string{t.Subscription}
	}
	return c
}

// Needs says which of Reading.Refused and Reading.Paused have to be filled in before a reading is added.
func (c *Case) Needs(r *Reading) (refused, paused bool) {
	if r.NotLoaded || r.Partial {
		return false, false
	}
	return c.mayBeFenced(r), c.mayBePaused(r) && (c.Found != nil || slices.ContainsFunc(c.standing, c.countsPauses(r)))
}

// countsPauses reports of a symptom whether it needs Reading.Paused by now. That is too expensive for every suspicion.
func (c *Case) countsPauses(r *Reading) func(standing) bool {
	return func(s standing) bool {
		return s.kind == loadstate.StuckConnection && (c.isFound(s) || r.At >= c.ripeAt(s))
	}
}

// ripeAt returns when a symptom has stood long enough. The standstill before the first reading is only an estimate, so
// it shortens no hold below the usual one.
func (c *Case) ripeAt(s standing) int64 {
	at := s.since + max(min(s.hold, usualHold), s.hold-c.Stalled[s.subscription])
	if s.kind == loadstate.StuckWrites || s.subscription != "" && s.kind != loadstate.StuckClients {
		return at
	}
	return max(at, c.NotBefore)
}

// Due returns the next time after its last reading at which another one could confirm the case, or 0.
func (c *Case) Due() (at int64) {
	for _, s := range c.standing {
		if ripe := c.ripeAt(s); c.Found == nil && ripe > c.last.At && (at == 0 || ripe < at) {
			at = ripe
		}
	}
	return at
}

// ReadAt returns the time of its last reading, or 0.
func (c *Case) ReadAt() int64 {
	if c.last == nil {
		return 0
	}
	return c.last.At
}

// Add takes in a reading, and reports whether the case is still open: some symptom has stood since the first one.
func (c *Case) Add(r *Reading) (open bool) {
	first, before := c.last == nil, c.standing
	c.last, c.standing = r, nil
	for _, x := range symptoms(c.Suspect, r) {
		if i := slices.IndexFunc(before, func(s standing) bool { return s.symptom == x }); i >= 0 {
			before[i].readings++
			c.standing = append(c.standing, before[i])
		} else if first {
			c.standing = append(c.standing, standing{x, r.At, 1, r.backlog(x.subscription)})
		}
	}
	c.standing = slices.DeleteFunc(c.standing, c.expired)
	if !r.Paused {
		c.standing = slices.DeleteFunc(c.standing, c.countsPauses(r))
	}
	if c.Found != nil && slices.ContainsFunc(c.standing, c.isFound) {
		found := *c.Found
		found.Seen, c.Found = r.At, &found
	} else {
		c.Found = nil
	}
	return len(c.standing) > 0
}

func (c *Case) isFound(s standing) bool {
	return c.Found != nil && s.kind == c.Found.Kind && s.subscription == c.Found.Subscription
}

// expired reports whether a symptom is no longer worth following.
func (c *Case) expired(s standing) bool {
	if c.isFound(s) {
		return s.kind == loadstate.StuckClients && c.last.At-c.Found.Since > desertedLife
	}
	return c.last.At-s.since > max(crowdHold, s.hold)+usualHold
}

func (r *Reading) backlog(subscription string) int64 {
	if i := slices.IndexFunc(r.Subscriptions, func(s Subscription) bool { return s.Name == subscription }); i >= 0 {
		return r.Subscriptions[i].Backlog
	}
	return 0
}

// Persists reports whether a symptom has outlasted the reading that first showed it.
func (c *Case) Persists() bool { return len(c.standing) > 0 && c.standing[0].readings > 1 }

// NeedsWitness reports whether the case can be confirmed only if another topic is seen to store messages.
func (c *Case) NeedsWitness() bool {
	return c.Found == nil && slices.ContainsFunc(c.standing, func(s standing) bool { return !s.unaided })
}

// Judge confirms the cases of one broker whose symptoms have stood long enough. flowedSince is a time after which
// another of its topics is known to have stored a message; 0 = none is.
func Judge(cases []*Case, flowedSince int64) {
	waiting := 0
	for _, c := range cases {
		if slices.ContainsFunc(c.standing, func(s standing) bool { return s.ofStorage }) {
			waiting++
		}
	}
	for _, c := range cases {
		for _, s := range c.standing {
			// Storage that has failed in the meantime must not pass for working.
			witnessed := s.unaided || flowedSince >= max(s.since, c.last.At-usualHold)
			grows := s.kind != loadstate.StuckClients || c.last.backlog(s.subscription) > s.backlog
			ripe := c.ripeAt(s)
			if s.ofStorage && waiting > mostAlone {
				ripe = s.since + crowdHold
			}
			if c.Found == nil && s.readings >= leastReadings && c.last.At >= ripe && witnessed && grows {
				c.confirm(s)
			}
		}
	}
}

func (c *Case) confirm(s standing) {
	c.Found = &loadstate.StuckTopic{Topic: c.Topic, Bundle: c.Bundle, Kind: s.kind, Subscription: s.subscription,
		Since: s.since, Seen: c.last.At}
	if s.kind == loadstate.StuckConnection {
		c.Found.Client = c.Client
	}
	if c.last.Evidence != nil {
		c.Found.Stats, c.Found.InternalStats = c.last.Evidence(s.subscription)
	}
}
