package stuck

import (
	"cmp"
	"context"
	"errors"
	"time"
)

// ErrNotLoaded means that a topic's owner did not answer a request that has to load the topic, or failed to load it.
var ErrNotLoaded = errors.New("the topic did not load")

// Source reads what the judge needs of a cluster.
type Source interface {
	// ListTopics returns a broker's persistent client topics as of its last statistics update, ordered by bundle and name.
	// It can reuse a list of at most maxAge. The caller must not change the result.
	ListTopics(ctx context.Context, broker string, maxAge time.Duration) ([]Listed, error)
	// ReadTopic takes two requests, which load the topic. It returns nil if the broker does not own the topic or it does
	// not exist, and an error that wraps ErrNotLoaded if the first request times out.
	ReadTopic(ctx context.Context, broker, topic string) (*Reading, error)
	// Refuses attaches a reader to a topic and closes it, and reports whether the topic refused it because it is fenced.
	Refuses(ctx context.Context, topic string) (bool, error)
	// PausedConnections returns how many connections a broker has paused for their pending writes. It is expensive.
	PausedConnections(ctx context.Context, broker string) (int, error)
}

// Position is the place of an entry in a topic.
type Position struct{ Ledger, Entry int64 }

func (p Position) after(q Position) bool {
	return cmp.Or(cmp.Compare(p.Ledger, q.Ledger), cmp.Compare(p.Entry, q.Entry)) > 0
}

// Reading is a topic's statistics and internal statistics at one moment. Counters count from when it was loaded.
type Reading struct {
	At int64

	// NotLoaded means that there are no statistics, as with ErrNotLoaded. Only a Vanished suspect can have it.
	NotLoaded bool
	// Partial means that it is a segment, which has no internal statistics. Only absent consumers show then.
	Partial bool
	// Refused and Paused are the results of Source.Refuses and Source.PausedConnections, if the Case needs them.
	Refused, Paused bool

	Stored      int64  // entries
	Pending     int64  // entries that wait to be stored
	LedgerState string // of the managed ledger, in Pulsar's words
	Last        Position
	Compacted   *Position // the end of the compacted part; nil = there is none

	OpenTransactions bool
	Producers        []Connection
	Subscriptions    []Subscription // ordered by name

	// Evidence returns both responses as in a StuckTopic, with a subscription if they cannot have all. It may be nil.
	Evidence func(subscription string) (stats, internalStats string)
}

// Connection is the traffic of one client of a topic in the last statistics period.
type Connection struct {
	Address string  // host:port, as the broker sees it
	Rate    float64 // messages/s that it published or acknowledged
}

// Subscription is a subscription together with its cursor.
type Subscription struct {
	Name      string
	Type      string // Exclusive, Failover, Shared or Key_Shared
	Active    string // the name of the consumer that an Exclusive or Failover subscription sends to
	Consumers []Consumer
	Blocked   bool // by its limit on unacknowledged messages

	Backlog   int64 // entries that are not acknowledged
	Scheduled int64 // messages that are due later
	Replay    int64 // messages that wait to be sent again, or for their key's consumer
	Holes     int64 // gaps in its acknowledgments
	Delivered int64 // messages
	Filtered  int64 // messages that entry filters have examined
	Throttled int64 // how often a dispatch rate limit has applied; -1 = the broker does not count that
	Heard     int64 // when a consumer last acknowledged or asked for messages, by the broker's clock
	Pause     int64 // ms for which the broker waits on purpose after a change of the active consumer

	Read        Position // of the next entry
	Outstanding int64    // entries before that, from the first one that is not acknowledged
	ExpectsRead bool     // the dispatcher has asked the cursor for entries, and asks for no more until they come
	Waiting     bool     // the cursor waits for new entries
	Reading     bool     // a read of the storage is in flight
	Unreadable  bool     // the broker has just failed to read the entry at Read
}

// Consumer is a connected consumer.
type Consumer struct {
	Name  string
	Ready bool // it has permits, and is below its limit on unacknowledged messages
}
