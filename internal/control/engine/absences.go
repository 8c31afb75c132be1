package engine

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/util/units"
)

// Absent is a group of clients of which some did not reconnect after a move: the producers of a topic, or the
// consumers of a subscription. With Silent, the clients are connected, but their messages no longer flow.
type Absent struct {
	Topic        string `json:"topic"`
	Subscription string `json:"subscription,omitempty"` // "" = producers
	Before       int    `json:"before"`                 // connected before the move
	Now          int    `json:"now"`                    // connected at the last count
	// Missing means that the topic no longer exists.
	Missing bool `json:"missing,omitempty"`

	Silent    bool   `json:"silent,omitempty"`
	Client    string `json:"client,omitempty"`    // a silent consumer's name, or the host:port of silent producers
	Published int64  `json:"published,omitempty"` // the topic's message counter since its producers fell silent
}

// Silent returns the silent clients of some outcomes.
func Silent(outcomes ...Outcome) (silent []Absent) {
	for _, o := range outcomes {
		for _, a := range o.Absent {
			if a.Silent {
				silent = append(silent, a)
			}
		}
	}
	return silent
}

// CountAbsent is the number of clients that have not reconnected.
func CountAbsent(clients []Absent) (n int) {
	for _, a := range clients {
		n += a.Before - a.Now
	}
	return n
}

// DescribeAbsent says how many clients have not reconnected or are silent, and which.
func DescribeAbsent(clients []Absent) string {
	groups := map[string][]Absent{}
	for _, a := range clients {
		groups[a.Problem()] = append(groups[a.Problem()], a)
	}
	var parts []string
	for _, problem := range slices.Sorted(maps.Keys(groups)) {
		group := groups[problem]
		parts = append(parts, units.Count(CountAbsent(group), "client")+" "+problem+": "+NameAbsent(group))
	}
	return strings.Join(parts, "; ")
}

// Problem says what has happened to the clients, as a predicate.
func (a Absent) Problem() string {
	switch {
	case !a.Silent:
		return "did not reconnect"
	case a.Subscription != "":
		return "reconnected but stopped receiving"
	}
	return "stopped publishing, probably on a paused connection"
}

// NameAbsent names the first ten groups by topic and subscription.
func NameAbsent(clients []Absent) string {
	const most = 10
	var names []string
	for _, a := range clients[:min(len(clients), most)] {
		who := units.Count(a.Before, "producer")
		if a.Subscription != "" {
			who = fmt.Sprintf("%s of subscription %q", units.Count(a.Before, "consumer"), a.Subscription)
		}
		switch {
		case a.Silent && a.Subscription != "":
			who = fmt.Sprintf("consumer %q of subscription %q", a.Client, a.Subscription)
		case a.Silent:
			who += " at " + a.Client
		case a.Now < a.Before:
			who = fmt.Sprintf("%d of %s", a.Before-a.Now, who)
		}
		if who += " on " + a.Topic; a.Missing {
			who += " (the topic no longer exists)"
		}
		names = append(names, who)
	}
	if len(clients) > most {
		names = append(names, fmt.Sprintf("and %d more groups", len(clients)-most))
	}
	return strings.Join(names, ", ")
}

// Absence is a group of absent clients that the leader tracks.
type Absence struct {
	Absent
	Bundle string `json:"bundle"`
	Broker string `json:"broker,omitempty"` // the bundle's owner after its last move
	Since  int64  `json:"since"`            // Unix ms when the move ended
	// Dropped means that the clients are no longer tracked, although they have not reconnected.
	Dropped bool `json:"dropped,omitempty"`
}

// Absences is the clients that have not reconnected after their moves, oldest first. It is never changed in place.
type Absences []Absence

const (
	maxAbsences  = 256       // beyond that, the oldest are forgotten
	absenceLife  = time.Hour // how long absent clients are tracked
	recountEvery = 5 * time.Second
	// RecountLater is the interval once every absence is a minute old.
	RecountLater = 30 * time.Second
)

func (a Absent) same(b Absent) bool {
	return a.Topic == b.Topic && a.Subscription == b.Subscription && a.Silent == b.Silent && a.Client == b.Client
}

// Clients returns the groups without their moves.
func (list Absences) Clients() (out []Absent) {
	for _, a := range list {
		out = append(out, a.Absent)
	}
	return out
}

// After returns the absences after a record.
func (list Absences) After(r *Record) Absences {
	out := r.Outcome
	if len(r.Clients) == 0 && (out == nil || len(list)+len(out.Absent) == 0) {
		return list
	}
	list = slices.Clone(list)
	for _, changed := range r.Clients {
		if i := list.index(changed.Absent); i >= 0 {
			list[i] = changed
		}
	}
	if out != nil {
		for _, a := range out.Absent {
			if i := list.index(a); i >= 0 { // those that an earlier move stranded are still expected
				a.Before, list = max(a.Before, list[i].Before), slices.Delete(list, i, i+1)
			}
			list = append(list, Absence{Absent: a, Bundle: out.Decision.Bundle, Since: r.At})
		}
		for i := range list {
			switch a := &list[i]; {
			case a.Silent && a.Subscription == "": // other topics' producers, which stay on the source
				a.Broker = cmp.Or(a.Broker, out.Decision.Source)
			case a.Bundle == out.Decision.Bundle && out.Owner != "":
				a.Broker = out.Owner
			}
		}
	}
	if list = slices.DeleteFunc(list, func(a Absence) bool { return a.Dropped || a.Now >= a.Before }); len(list) == 0 {
		return nil
	}
	return list[max(0, len(list)-maxAbsences):]
}

func (list Absences) index(a Absent) int {
	return slices.IndexFunc(list, func(x Absence) bool { return x.same(a) })
}

// byBroker returns when each broker's latest absence began, in Unix ms. It ignores silent clients.
func (list Absences) byBroker() map[string]int64 {
	if len(list) == 0 {
		return nil
	}
	since := map[string]int64{}
	for _, a := range list {
		if a.Broker != "" && !a.Silent {
			since[a.Broker] = a.Since
		}
	}
	return since
}

// recount requests a new count of the absent clients when one is due. It is separate from the cycles, because those
// wait for the queue.
func (e *Engine) recount() {
	list := e.state.Absent
	if len(list) == 0 || e.o.Mode != Govern || e.local.Counting {
		return
	}
	newest, every := time.UnixMilli(list[len(list)-1].Since), recountEvery
	if e.now.Sub(newest) > time.Minute {
		every = RecountLater
	}
	if e.now.Sub(e.local.Counted) >= every {
		e.local.Counting, e.local.Counted, e.out.Recount = true, e.now, list.Clients()
	}
}

// recounted records the absences that a new count has changed.
func (e *Engine) recounted(x Recounted) {
	if e.local.Counting = false; e.stopped {
		return
	}
	var changed Absences
	for _, a := range e.state.Absent {
		if !slices.Contains(x.Asked, a.Absent) {
			continue // the entry is newer than the request
		}
		was := a
		if i := slices.IndexFunc(x.Absent, a.same); i < 0 {
			a.Now = a.Before
		} else {
			a.Now, a.Dropped = x.Absent[i].Now, e.now.Sub(time.UnixMilli(a.Since)) >= absenceLife
			a.Missing = x.Absent[i].Missing
		}
		if a != was {
			changed = append(changed, a)
		}
	}
	e.recordClients(changed)
}

// dismissAbsent stops tracking all absent clients.
func (e *Engine) dismissAbsent() {
	dropped := slices.Clone(e.state.Absent)
	for i := range dropped {
		dropped[i].Dropped = true
	}
	e.recordClients(dropped)
}

func (e *Engine) recordClients(changed Absences) {
	if len(changed) > 0 {
		e.emit(Record{Kind: KindClients, Cycle: e.state.Cycle, Clients: changed})
	}
}
