package cluster

import "context"

// Counters are what a broker has counted, as of now, and what its clients see.
type Counters struct {
	Topics      []TopicCount // in no order; none when the broker's metrics leave topics out
	Latency     float64      // ms: the 99th percentile of publish latency over the last minutes; -1 = not told
	Connections float64      // opened since the broker started; -1 = not told
}

// TopicCount is what a topic has counted since its broker loaded it.
type TopicCount struct {
	Topic             string // persistent://tenant/ns/name, a partition with its number
	MsgIn, MsgOut     float64
	BytesIn, BytesOut float64
}

// Counting is a cluster whose brokers tell their counters.
type Counting interface {
	Counters(ctx context.Context, broker string) (Counters, error)
}
