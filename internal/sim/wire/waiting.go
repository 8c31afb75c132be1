package wire

import "github.com/ballast-lb/ballast/internal/sim/simulate"

const (
	// receiverQueue is the permits of a consumer that is ready.
	receiverQueue = 1000
	// inFlight is how many messages of a backlog are on their way to a consumer, or not yet acknowledged.
	inFlight = 10
)

// clientsWhile returns a topic's clients, with what they show of its waiting messages.
func clientsWhile(t *simulate.TopicFigures, w simulate.Waiting) (producers, consumers []client) {
	producers, consumers = clientsOf(t)
	switch w.Stall {
	case simulate.NoProducers:
		producers = producers[:0]
	case simulate.NoConsumers:
		consumers = consumers[:0]
	}
	for i := range consumers {
		if consumers[i].Blocked = w.Stall == simulate.UnackedLimit; w.Permits {
			consumers[i].AvailablePermits = receiverQueue
		}
	}
	return producers, consumers
}

// unacknowledged returns how many of the waiting messages lie before the cursor's read position.
func unacknowledged(w simulate.Waiting) float64 {
	if w.Stall == simulate.RateLimit || w.Stall == simulate.NoConsumers {
		return w.Scheduled
	}
	return w.Scheduled + min(w.Backlog, inFlight)
}

// explainBacklog adds to a subscription's statistics what tells an application's backlog from a stuck one.
func explainBacklog(w simulate.Waiting, subscription object) {
	const throttled = "dispatchThrottledMsgEventsByBrokerLimit"
	if w.Backlog < 1 {
		return
	}
	subscription["type"], subscription[throttled] = "Shared", 0
	switch w.Stall {
	case simulate.BlockedKey:
		subscription["type"], subscription["msgInReplay"] = "Key_Shared", int64(w.Backlog-unacknowledged(w))
	case simulate.RateLimit:
		subscription[throttled] = int64(w.Backlog)
	}
}

// cursor is a subscription in a topic's internal statistics.
type cursor struct {
	ReadPosition string `json:"readPosition"`
	Waiting      bool   `json:"waitingReadOp"`
	PendingRead  bool   `json:"subscriptionHavePendingRead"`
	Entries      int64  `json:"numberOfEntriesSinceFirstNotAckedMessage"`
}

func cursorOf(t *simulate.LiveTopic) cursor {
	w := t.Waiting
	unread := w.Backlog + w.Scheduled - unacknowledged(w)
	waits := unread < 1 && w.Permits && w.Stall != simulate.NoConsumers
	return cursor{ReadPosition: position(max(0, t.Writes.Stored+1-unread)), Waiting: waits, PendingRead: waits,
		Entries: 1 + int64(unacknowledged(w))}
}
