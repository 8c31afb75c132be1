package culprit

import (
	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/util/annex"
)

// Attach gives a snapshot the attributions of its brokers, by broker id. They must not be changed afterwards.
func Attach(snap *balance.Snapshot, all map[string]*Attribution) { annex.Set(snap, all) }

// Attached returns what Attach has given a snapshot. A broker that is neither overloaded nor delayed has no entry.
func Attached(snap *balance.Snapshot) map[string]*Attribution {
	return annex.Get[map[string]*Attribution](snap)
}

// Attribution says whose traffic an overloaded or delayed broker carries, and whose has grown. No decision depends
// on it. Before and During are per second in the Measure, and cover the topics that the broker has had in its trouble.
// A name that ends in "…" was too long to be kept whole.
type Attribution struct {
	Pattern TrafficPattern `json:"pattern"`
	Measure TrafficMeasure `json:"measure"`
	// Before counts a topic with an unknown past as unchanged.
	Before float64 `json:"before"`
	During float64 `json:"during"`
	// Arrived is the fraction of During that has come with bundles from other brokers.
	Arrived float64 `json:"arrived,omitempty"`
	// Contributors grew the most if the Pattern is PatternConcentrated, and are the heaviest topics otherwise. There are
	// none for PatternUniform.
	Contributors []Contributor `json:"contributors,omitempty"`
}

// TrafficPattern says how a broker's traffic has changed.
type TrafficPattern string

// The patterns.
const (
	PatternUnknown      TrafficPattern = "unknown"      // the readings do not show a change, nor rule one out
	PatternSteady       TrafficPattern = "steady"       // nothing has grown
	PatternArrived      TrafficPattern = "arrived"      // nothing has grown, but bundles have arrived
	PatternUniform      TrafficPattern = "uniform"      // everything has grown alike
	PatternConcentrated TrafficPattern = "concentrated" // some topics or namespaces have outgrown the rest
)

// TrafficMeasure is the quantity that loads a broker's busiest resource.
type TrafficMeasure string

// The measures.
const (
	MeasureBytes   TrafficMeasure = "bytes"   // received and delivered
	MeasureBytesIn TrafficMeasure = "bytesIn" // received
	MeasureEntries TrafficMeasure = "entries" // written and dispatched; a message is one if its batching is unknown
)

// Contributor is the traffic of a namespace, or of a topic with all its partitions, on one broker.
type Contributor struct {
	Namespace string `json:"namespace"`
	Topic     string `json:"topic,omitempty"` // "" = the whole namespace

	// Before and During are as in the Attribution.
	Before float64 `json:"before"`
	During float64 `json:"during"`
	// BytesIn, BytesOut and MessagesIn are its rates per second now.
	BytesIn    float64 `json:"bytesIn"`
	BytesOut   float64 `json:"bytesOut"`
	MessagesIn float64 `json:"messagesIn"`
	// Reads means that its deliveries, and not its producers, account for its growth or its weight.
	Reads bool `json:"reads,omitempty"`
	// Batch is its messages per entry; 0 = unknown.
	Batch float64 `json:"batch,omitempty"`

	// PartitionsHere is how many partitions of the topic the broker serves; 0 = it is not partitioned. Partitions is
	// their number in the cluster; 0 = unknown.
	PartitionsHere int `json:"partitionsHere,omitempty"`
	Partitions     int `json:"partitions,omitempty"`
	// Segment is the busiest of those if the topic is scalable, and SegmentShare its fraction of their traffic.
	Segment      string  `json:"segment,omitempty"`
	SegmentShare float64 `json:"segmentShare,omitempty"`

	// Producers and Subscriptions are the busiest ones, as far as the readings can rank them. The counts are of all that
	// are connected.
	Producers         []Client `json:"producers,omitempty"`
	Subscriptions     []Client `json:"subscriptions,omitempty"`
	ProducerCount     int      `json:"producerCount,omitempty"`
	SubscriptionCount int      `json:"subscriptionCount,omitempty"`
}

// Client is a producer, or a subscription with the address of its busiest consumer.
type Client struct {
	Name    string `json:"name"`
	Address string `json:"address,omitempty"` // host:port
	// Bytes is per second in the broker's last statistics update; 0 if that does not cover the client's present traffic.
	Bytes   float64 `json:"bytes,omitempty"`
	Backlog float64 `json:"backlog,omitempty"` // entries
}
