package chaos

import (
	"fmt"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/incident"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/internal/status"
)

// trace is what the checks judge. All its lists are ordered by time.
type trace struct {
	Schedule

	// What was true.
	film
	controls []waiting       // of the runs without Ballast
	moves    []simulate.Move // whoever caused them
	requests []request
	orders   []*order

	// What Ballast believed and said.
	cycles    []cycle
	elections []election
	deaths    []death
	answers   []answer
	done      []request // the moves that it has called done, each with the owner that it saw as its destination

	// What was left at the end.
	incidents       []incident.Incident // the last version of each, in the order of those
	remembered      []string            // where an instance still has a departed name
	scalable        []*simulate.Scalable
	changedSettings []string // after both instances had stopped

	notes []note // for the story alone
}

// action is a way to change who owns a bundle.
type action string

const (
	unload   action = "unloads" // by an admin request, or by the writes to the channel that it would cause
	split    action = "splits"
	reassign action = "reassigns" // by a write that does not wait for the owner

	splitAndUnload action = "splits and unloads"

	unloadTopic  action = "unloads a topic of" // which keeps its owner
	splitSegment action = "splits a segment of"
)

// request is an action of an instance that has reached the cluster.
type request struct {
	at          time.Duration
	instance    string
	action      action
	bundle      string
	source      string // the true owner, or the last one in this move; "" = none
	released    bool   // that owner had been asked to release the bundle
	destination string // "" = Pulsar chooses

	// begun is when the engine began the move that the request is part of, and why is its reason. A request without one
	// rescues Ballast's own topics; see rescueBegun.
	begun time.Duration
	why   plan.Reason
	// splits means that the move is the split of a segment, which first places the bundles of its halves.
	splits bool
}

// rescueBegun returns when the rescue began to which a request without a reason belongs. One whose source does not
// release the bundle in time ends with a reassignment, and one that Pulsar hands back with an unload to any broker.
func (t *trace) rescueBegun(x request, sent time.Duration) time.Duration {
	var longest time.Duration
	if x.action == reassign {
		longest = 15 * time.Second
	} else if x.action == unload && x.destination == "" && t.Cluster.Manager == Extensible {
		longest = 2 * time.Minute
	}
	for _, r := range slices.Backward(t.requests) {
		if longest == 0 || sent-r.at > longest {
			break
		}
		if r.instance == x.instance && r.bundle == x.bundle && r.action == unload && r.why.IsZero() {
			return r.begun
		}
	}
	return sent
}

// String describes the request in a sentence.
func (r request) String() string {
	text := fmt.Sprintf("%s %s %s", r.instance, r.action, r.bundle)
	if r.source != "" {
		text += " from " + r.source
	}
	if r.destination != "" {
		text += " to " + r.destination
	}
	return text
}

// cycle is a cycle of a leader that has a snapshot, and what the displays make of it.
type cycle struct {
	*engine.Cycle
	at          time.Duration
	shown       status.Now
	loads       []status.Broker     // named by ID
	recommended *status.Recommended // nil = no broker count
}

// election is the state with which a leader began.
type election struct {
	at       time.Duration
	instance string
	paused   bool
	draining []string
}

// death is a second in which an instance took a broker for dead.
type death struct {
	at               time.Duration
	instance, broker string
}

type note struct {
	at   time.Duration
	text string
}

// during returns an event that matches, and has lasted at some moment between two times.
func (t *trace) during(from, to time.Duration, matches func(Event) bool) (Event, bool) {
	i := slices.IndexFunc(t.Events, func(e Event) bool { return e.At <= to && e.end() >= from && matches(e) })
	if i < 0 {
		return Event{}, false
	}
	return t.Events[i], true
}

// certain reports whether the leader has confirmed an order that matches, and nobody has yet asked to revoke it.
func (t *trace) certain(at time.Duration, what, subject string) bool {
	return slices.ContainsFunc(t.orders, func(o *order) bool {
		return o.what == what && o.subject == subject && o.confirmed <= at && at < o.revoking
	})
}

// possible reports whether an order that matches can have been in force.
func (t *trace) possible(at time.Duration, what, subject string) bool {
	return slices.ContainsFunc(t.orders, func(o *order) bool {
		return o.what == what && o.subject == subject && o.sent <= at && at <= o.revoked
	})
}

// ordered reports whether an operator has asked for a request.
func (t *trace) ordered(r request) bool {
	return t.possible(r.begun, engine.CommandDrain, r.source) || t.possible(r.begun, engine.CommandMove, r.bundle)
}

// available reports whether a broker may receive bundles.
func (t *trace) available(f *frame, b simulate.BrokerTruth) bool {
	return serves(b) && !t.possible(f.at, engine.CommandDrain, b.ID)
}

func percent(fraction float64) string { return fmt.Sprintf("%.0f%%", 100*fraction) }
