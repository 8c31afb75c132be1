package stuck

import (
	"slices"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// How long a symptom must stand, in ms.
const (
	// certainHold is for a state that Pulsar passes through in milliseconds.
	certainHold = 20_000
	// usualHold outlasts the 30s after which Pulsar gives up a bookie or its metadata session.
	usualHold = 34_000
	// patientHold outlasts the timeout of a second bookie, and the longest backoff of a failed read.
	patientHold = 65_000
)

// symptom is a state that means a stuck topic if it lasts. Any progress yields a symptom that is not equal to it.
type symptom struct {
	kind         loadstate.StuckKind
	subscription string
	position     Position
	counters     [2]int64

	hold      int64
	unaided   bool // it needs no other topic to show that the broker and its storage work
	ofStorage bool // slow storage causes it too, but then on many topics
}

// symptoms returns those of a reading, the most fundamental first.
func symptoms(s Suspect, r *Reading) (all []symptom) {
	if r.NotLoaded {
		return []symptom{{kind: loadstate.StuckLoading, hold: usualHold, ofStorage: true}}
	}
	writes := symptom{position: r.Last, counters: [2]int64{r.Stored}, hold: usualHold, ofStorage: true}
	switch {
	case r.LedgerState == "Closed", r.LedgerState == "Fenced":
		writes.kind = loadstate.StuckClosed
	case r.Refused && s.mayBeFenced(r):
		// A failed write fences its topic only until the pending ones have ended.
		writes.kind, writes.ofStorage = loadstate.StuckFenced, r.Pending > 0
	case r.Pending > 0 && r.LedgerState != "Terminated":
		if writes.kind = loadstate.StuckWrites; r.LedgerState == "LedgerOpened" { // the bookies have the writes
			writes.hold = patientHold
		}
	case s.mayBePaused(r):
		writes.kind, writes.ofStorage = loadstate.StuckConnection, false
		if len(r.Producers) > 1 { // the others may go on publishing
			writes.position, writes.counters = Position{}, [2]int64{}
		}
	}
	if writes.kind != "" {
		all = append(all, writes)
	}
	for i := range r.Subscriptions {
		sub := &r.Subscriptions[i]
		if x, ok := unserved(r, sub); ok {
			all = append(all, x)
		} else if len(sub.Consumers) == 0 && slices.Contains(s.Deserted, sub.Name) {
			all = append(all, symptom{kind: loadstate.StuckClients, subscription: sub.Name, counters: [2]int64{sub.Delivered},
				hold: usualHold, unaided: true})
		}
	}
	return all
}

// mayBeFenced reports whether a topic lacks its producers. They may have finished, and no statistics tell that from a
// fence.
func (s Suspect) mayBeFenced(r *Reading) bool {
	return s.LostProducers && len(r.Producers) == 0 && r.LedgerState != "Terminated"
}

// mayBePaused reports whether the suspected connection is still there, can be silent, and is waiting for no write. Its
// rate is that of the last statistics period, but the counters of a topic without other producers show its silence.
func (s Suspect) mayBePaused(r *Reading) bool {
	alone := len(r.Producers) == 1 && r.Producers[0].Address == s.Client
	return s.Client != "" && r.Pending == 0 && (alone || slices.Contains(r.Producers, Connection{Address: s.Client}))
}

// unserved returns the symptom of a subscription that has messages and a consumer for them, and is not reading.
func unserved(r *Reading, s *Subscription) (symptom, bool) {
	x := symptom{kind: loadstate.StuckSubscription, subscription: s.Name, position: s.Read,
		counters: [2]int64{s.Delivered, s.Filtered}}
	// A reader of the compacted ledger bypasses its cursor, which then shows no read.
	compacted := s.singleConsumer() && r.Compacted != nil && !s.Read.after(*r.Compacted)
	if s.Backlog <= 0 || s.Read.after(r.Last) || !s.ready() || s.Reading || compacted || r.OpenTransactions {
		return x, false
	}
	if s.ExpectsRead && !s.Waiting { // the cursor has forgotten the read, and nothing that a client does causes that
		x.hold, x.unaided = certainHold, true
		return x, true
	}
	// A dispatcher has many reasons not to read. Unacknowledged entries stand for a full socket, a blocked key and the
	// limit on acknowledgment holes. A read of an older ledger can be backing off after a failure.
	x.hold = patientHold
	return x, s.Outstanding == 0 && s.Holes == 0 && s.Scheduled == 0 && s.Replay == 0 && s.Throttled == 0 &&
		s.Read.Ledger == r.Last.Ledger
}

func (s *Subscription) singleConsumer() bool { return s.Type == "Exclusive" || s.Type == "Failover" }

// ready reports whether the next message has a consumer, whatever its key. Consumers' names need not be unique.
func (s *Subscription) ready() bool {
	ready, full := false, false
	for _, c := range s.Consumers {
		if !s.singleConsumer() || c.Name == s.Active {
			ready, full = ready || c.Ready, full || !c.Ready
		}
	}
	return ready && !s.Blocked && (!full || s.Type == "Shared")
}
