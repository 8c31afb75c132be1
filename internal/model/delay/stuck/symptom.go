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

// many is the number of acknowledgment holes or scheduled messages from which Pulsar may pause a dispatcher.
const many = 1000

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
		// No witness is needed, because the connection can carry all of the broker's traffic.
		writes.kind, writes.ofStorage, writes.unaided = loadstate.StuckConnection, false, true
		if len(r.Producers) > 1 { // the others may go on publishing
			writes.position, writes.counters = Position{}, [2]int64{}
		}
	}
	if writes.kind != "" {
		all = append(all, writes)
	}
	for i := range r.Subscriptions {
		sub := &r.Subscriptions[i]
		if x, ok := unserved(r, sub, s.Strong); ok {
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

// unserved returns the symptom of a subscription that has messages and a consumer for them, and sends none. Only what
// holds a dispatcher now excuses that: its earlier deliveries, acknowledgments and ledgers do not. One with a rate
// limit is always late, so it is followed only once it has stopped.
func unserved(r *Reading, s *Subscription, stopped bool) (symptom, bool) {
	x := symptom{kind: loadstate.StuckSubscription, subscription: s.Name, position: s.Read, hold: patientHold + s.Pause,
		counters: [2]int64{s.Delivered + s.Filtered, s.Throttled + s.Heard}}
	switch {
	case s.ExpectsRead && !s.Waiting && !s.Reading: // the cursor has forgotten the read, which no client can cause
		x.hold, x.unaided, x.counters[1] = certainHold, true, 0
	case s.Throttled < 0, s.Throttled > 0 && !stopped, max(s.Holes, s.Scheduled) >= many:
		return x, false
	case s.Replay > 0:
		x.kind = loadstate.StuckReplay
	case s.Unreadable:
		x.kind, x.ofStorage = loadstate.StuckUnreadable, true
	case s.Outstanding > 0 && s.Type != "Shared": // it may wait for a full socket, until the keep-alive closes that
		x.hold += patientHold
	}
	// A reader of the compacted ledger bypasses its cursor, which then shows no read.
	compacted := s.singleConsumer() && r.Compacted != nil && !s.Read.after(*r.Compacted)
	// Key_Shared holds messages back for their key's consumer. Shared keeps reading those that it cannot send.
	busy := s.Reading && x.kind != loadstate.StuckReplay || s.Type != "Shared" && x.kind == loadstate.StuckReplay
	unread := s.Backlog > 0 && r.Last.Entry >= 0 && !s.Read.after(r.Last)
	return x, unread && s.ready() && !busy && !compacted && !r.OpenTransactions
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
