package cluster

import (
	"context"
	"time"
)

// Rates are bytes/s in, bytes/s out and messages/s in both directions, or the counters of the same three.
type Rates = [3]float64

// ActiveTopic is a topic or partition that had traffic or a producer at its broker's last statistics update.
type ActiveTopic struct {
	Topic, Bundle string
	Rates         Rates
	Replicated    Rates // the part of Rates that goes to other clusters, which counters leave out
	Clients       int   // producers and consumers
	Profile       TopicProfile
}

// TopicCounters count a topic's traffic since it was loaded, over all subscriptions.
type TopicCounters struct {
	Totals    Rates
	Producers int
	// Segment is set for a segment, whose Totals has only the bytes that it stores.
	Segment *SegmentTraffic
}

// SegmentTraffic says how a segment's traffic follows from the growth of its stored bytes.
type SegmentTraffic struct {
	PerByte Rates
	Besides Rates // per second, for consumers that are catching up
	Sealed  bool
}

// BusySegment is an active segment, with the traffic that its producers cause now.
type BusySegment struct {
	Name  string `json:"name"`
	Rates Rates  `json:"rates"`
}

// Lineage is a cluster that tells which active segments have taken over the keys of a sealed one.
type Lineage interface {
	Successors(ctx context.Context, segment string) ([]string, error)
}

// Sampled is a cluster whose brokers tell their live counters.
type Sampled interface {
	// ProcessCPU returns the CPU time that a broker's process has used.
	ProcessCPU(ctx context.Context, broker string) (time.Duration, error)
	// ActiveTopics lists a broker's topics. The response is large: call it rarely.
	ActiveTopics(ctx context.Context, broker string) ([]ActiveTopic, error)
	// TopicCounters returns nil if the broker does not own the topic, it does not exist, or it has no counters. The
	// request loads a topic, so ask only about those with clients.
	TopicCounters(ctx context.Context, broker, topic string) (*TopicCounters, error)
}
