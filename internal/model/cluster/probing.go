package cluster

import (
	"context"
	"time"
)

// ProbeTimeout is how long a probe of the admin API waits. A longer delay would say nothing more.
const ProbeTimeout = 2 * time.Second

// TopicFlow counts the messages of a persistent topic since it was loaded.
type TopicFlow struct {
	Received      float64
	Bytes         float64                     // received; 0 = unknown
	Producers     int                         // without those that replicate from other clusters
	Pauses        float64                     // how often its producers' connections were paused since its last statistics
	Transactions  bool                        // one is open
	Holes         float64                     // gaps in the acknowledgments of all its subscriptions
	Subscriptions map[string]SubscriptionFlow // those with consumers, by name
	// SegmentRate is the bytes/s in the last statistics of a segment, which shows no Pauses; 0 = it has had none here.
	SegmentRate float64 `json:",omitempty"`
	// Counters are from the same response, so that a traffic sample needs no second request; nil = it had none.
	Counters *TopicCounters `json:"-"`
}

// SubscriptionFlow is what a subscription has been sent, and what it has yet to acknowledge.
type SubscriptionFlow struct {
	Delivered float64 // messages that were written to its consumers' connections, or filtered out
	Backlog   float64 // messages, estimated from entries, without the scheduled ones
	Scheduled float64 // messages that are known to be due later
	Throttled float64 // how often a dispatch rate limit has applied; older brokers do not count that
	Ready     bool    // all its consumers are asking for more messages
}

// PortTimes is how long a broker's client port took to answer. Both are bounded like Probed.Ping.
type PortTimes struct {
	RoundTrip time.Duration // of the TCP handshake, which the kernel answers
	Stall     time.Duration // of the threads that serve clients, without the network's share
}

// TopicWrites counts the entries of a persistent topic since it was loaded.
type TopicWrites struct {
	Stored  float64
	Pending float64 // received, and waiting for the bookies
}

// Probed is a cluster whose brokers can be timed, and tell how far behind they are.
type Probed interface {
	// Ping returns how long a broker takes to answer a trivial request. One that does not answer in time has taken as long
	// as it was waited for. An error means that the request failed for another reason.
	Ping(ctx context.Context, broker string) (time.Duration, error)
	// ProbePort opens a connection to a broker's client port, and waits for one answer on it.
	ProbePort(ctx context.Context, broker string) (PortTimes, error)
	// ActiveTopics is as in Sampled.
	ActiveTopics(ctx context.Context, broker string) ([]ActiveTopic, error)
	// TopicFlow and TopicWrites return nil if the broker does not own the topic, or it does not exist. The requests load a
	// topic, so ask only about those with clients.
	TopicFlow(ctx context.Context, broker, topic string) (*TopicFlow, error)
	TopicWrites(ctx context.Context, broker, topic string) (*TopicWrites, error)
}
