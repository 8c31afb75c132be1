package alerts

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/status"
	"github.com/ballast-lb/ballast/internal/util/brokername"
	"github.com/ballast-lb/ballast/internal/util/units"
)

// sight is how much of a status is current. Each level includes those before it.
type sight int

const (
	nothing   sight = iota // the last cycle is old
	observing              // no instance leads
	cycling                // there is an outage, or nothing can be planned
	planning               // the load data is unusable
	everything
)

func sightOf(now *status.Now) sight {
	switch {
	case now.Condition(status.KindNoCycle) != nil:
		return nothing
	case now.Leaderless(), now.At == 0:
		return observing
	case now.State == "outage", now.State == "frozen":
		return cycling
	case now.Blind != "":
		return planning
	}
	return everything
}

// rule says when a kind of condition is posted.
type rule struct {
	raise, resolve sight         // that it takes to begin and to end an alert
	after          time.Duration // how long it must last, and be gone again
	settles        time.Duration // how long it must be gone, if that is longer
	over           string        // is posted then, with the subject for {}; "" = nothing
}

const (
	// overloadSettles spans two of Pulsar's statistics updates. Ballast may be unable to help for as long.
	overloadSettles = 2 * time.Minute
	// adviceAfter is how long no move must have been able to help before a command is recommended.
	adviceAfter = 20 * time.Second
	// mostStuck is how many stuck topics are announced one by one.
	mostStuck = 5
	// saysAgeFrom is the wait from which an alert mentions it.
	saysAgeFrom = 10 * time.Minute
)

// rules match those of deploy/monitoring/alerts.yaml. Other kinds are not posted.
var rules = map[status.Kind]rule{
	status.KindMissing:    {nothing, planning, 0, 0, "{} is back, replaced or no longer expected"},
	status.KindUnobserved: {nothing, nothing, 30 * time.Second, 0, "Ballast can observe the cluster again"},
	status.KindOutage:     {nothing, nothing, time.Minute, 0, "brokers pass their health checks again"},
	status.KindNoLeader:   {nothing, nothing, 3 * time.Minute, 0, "Ballast has a leader"},
	status.KindNoCycle:    {nothing, nothing, 0, 0, "Ballast is running cycles again"},
	status.KindDelayed:    {observing, planning, 0, time.Minute, "the clients of {} no longer wait"},
	status.KindOverloaded: {observing, everything, 0, overloadSettles, "{} no longer reports overload"},
	// A remedy can hide a stuck topic for as long as clients take to reconnect, and statistics to show it.
	status.KindStuck:      {cycling, planning, 0, 3 * time.Minute, "{} is no longer stuck"},
	status.KindRestart:    {cycling, planning, 0, time.Minute, "{} no longer needs a restart"},
	status.KindUnbalanced: {cycling, planning, 3 * time.Minute, 0, "load balancing is active"},
	status.KindReview:     {cycling, planning, 0, 0, ""},
	status.KindAbsent:     {cycling, planning, 20 * time.Second, 0, "Ballast no longer waits for absent clients"},
	status.KindAvoided:    {cycling, planning, time.Minute, 0, "moves no longer avoid {}"},
	status.KindFrozen:     {cycling, nothing, 5 * time.Minute, 0, "Ballast can plan again"},
	status.KindBlind:      {planning, planning, 5 * time.Minute, 0, "load data is usable again"},
	status.KindSilent:     {planning, planning, 5 * time.Minute, 0, "all brokers are reporting"},
	status.KindFailing:    {planning, planning, 0, 0, "moves are no longer failing"},
	status.KindPaused:     {planning, planning, 24 * time.Hour, 0, "balancing has resumed"},
	status.KindMisplaced:  {planning, everything, 5 * time.Minute, 0, "all bundles follow their isolation policies"},
	status.KindSaturated:  {planning, everything, 10 * time.Minute, 0, "{} is below 90% utilization again"},
	status.KindFinding:    {planning, everything, 10 * time.Minute, 0, "the finding {} no longer applies"},
	status.KindZoneLoss:   {planning, everything, 30 * time.Minute, 0, "the loss of a zone no longer needs attention"},
	status.KindBalance:    {planning, everything, 30 * time.Minute, 0, "the imbalance no longer needs attention"},
}

// alert is one message about a condition. Its key is the kind, the subject and, for a follow-up, one more word.
type alert struct {
	rule
	kind          status.Kind
	subject, text string

	since      time.Time // when it began, or when it was gone
	gone, told bool
}

// alertsOf returns the alerts that a status calls for, by key.
func alertsOf(now *status.Now) map[string]alert {
	out, blamed, seen := map[string]alert{}, map[string]bool{}, sightOf(now)
	for _, c := range now.Conditions {
		r, posted := rules[c.Kind]
		notable := c.Kind != status.KindBalance || c.Severity != status.Info && now.Balance == status.Imbalanced
		if !posted || !notable || seen < r.raise {
			continue
		}
		add := func(r rule, subject, followUp, text string) {
			name := cmp.Or(brokername.Names{Suffix: now.Suffix}.Short(subject), "most brokers")
			if r.over != "" {
				r.over = "Resolved: " + strings.ReplaceAll(r.over, "{}", name) + "."
			}
			if key := string(c.Kind) + " " + subject + " " + followUp; out[key].text == "" && text != "" {
				out[key] = alert{rule: r, kind: c.Kind, subject: subject, text: text}
			}
		}
		later := func(after time.Duration) rule { return rule{r.raise, r.resolve, after, r.settles, ""} }
		if len(c.Subjects) == 0 || c.Kind == status.KindStuck && len(c.Subjects) > mostStuck {
			add(r, "", "", strings.TrimSpace(c.Text+" "+c.Advice()))
		}
		for i, s := range c.Subjects {
			if c.Kind == status.KindStuck && i == mostStuck {
				r.after = time.Hour // an alert that was sent stays open
			}
			add(r, s.Name, "", s.Text)
			wait := r.after
			if c.Kind == status.KindOverloaded {
				wait = overloadSettles
			}
			add(later(wait), s.Name, "unhandled", s.Unhandled)
			if s.Culprit != "" && !blamed[s.Name] { // it can be known later than the alert
				blamed[s.Name] = true
				on := "On " + cmp.Or(brokername.Names{Suffix: now.Suffix}.Short(s.Name), "the slowest broker") + ": "
				if add(later(0), s.Name, "culprit", on+s.Culprit); s.Advice != "" {
					add(later(adviceAfter), s.Name, "remedy", on+s.Advice)
				}
			}
		}
	}
	return out
}

// Memory has the alerts that are open or about to be. A new process posts them again.
type Memory map[string]*alert

// heldByDelay reports whether an alert must stay open because clients wait, or are not known to have stopped waiting.
func (m Memory) heldByDelay(x *alert, now *status.Now) bool {
	switch d, _ := now.DelayOf(x.subject); {
	case x.kind == status.KindDelayed && x.subject == "":
		return len(now.Delayed) > 0 || !slices.ContainsFunc(now.All, func(b status.Broker) bool { return b.Delay != nil })
	case x.kind == status.KindDelayed:
		return !now.DelayEnded(x.subject)
	case x.kind == status.KindOverloaded && x.told:
		return d.Confirmed() || m[string(status.KindDelayed)+" "+x.subject+" "] != nil && !now.DelayEnded(x.subject)
	}
	return x.kind == status.KindBalance && len(now.Delayed) > 0
}

// Messages returns what has to be posted at a time, once for each alert and once when it is over, and when to look
// again; 0 = not before something changes.
func (m Memory) Messages(now *status.Now, at time.Time) (texts []string, again time.Duration) {
	seen := sightOf(now)
	if now.Leader != "" && now.Leader != now.Instance && seen != nothing && !now.Unwatched {
		clear(m) // the leader posts
		return nil, 0
	}
	if now.LockedOut() { // that has its own alert, and nothing else can be known
		maps.DeleteFunc(m, func(_ string, x *alert) bool { return !x.told })
		return nil, 0
	}
	all := alertsOf(now)
	for key, a := range all {
		if x := m[key]; x == nil {
			a.since, m[key] = at, &a
		} else if x.gone {
			x.gone, x.since = false, at
		}
	}
	for _, key := range slices.Sorted(maps.Keys(m)) {
		x := m[key]
		a, holds := all[key]
		if !holds && seen < x.resolve {
			continue
		}
		if !holds && m.heldByDelay(x, now) {
			x.gone = false
			continue
		}
		if !holds && !x.gone {
			x.gone, x.since = true, at
		}
		left := x.after - at.Sub(x.since)
		if !holds {
			left = max(x.after, x.settles) - at.Sub(x.since)
		}
		switch {
		case holds == x.told:
			left = 0
		case left > 0:
		case holds && x.after >= saysAgeFrom:
			x.told, texts = true, append(texts, "For "+units.Duration(x.after)+": "+a.text)
		case holds:
			x.told, texts = true, append(texts, a.text)
		case x.over != "":
			texts = append(texts, x.over)
		}
		if !holds && left <= 0 {
			delete(m, key)
		}
		if left > 0 && (again == 0 || left < again) {
			again = left
		}
	}
	for i := range texts {
		texts[i] = "Pulsar cluster " + now.Cluster + ": " + texts[i]
	}
	return texts, again
}
