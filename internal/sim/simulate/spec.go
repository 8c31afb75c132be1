package simulate

import (
	"fmt"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/balance/settings"
)

// Config is everything that a simulated cluster depends on. The same Config gives the same cluster, byte for byte.
type Config struct {
	Name       string // cluster name; "" = "simulated"
	Version    string // Pulsar version; "" = "4.2.4"
	Kind       Kind
	Seed       uint64             // of latencies, jitter, placement and failures
	Start      int64              // Unix ms of the cluster's first moment; 0 = 2026-01-01T00:00:00Z
	Settings   *settings.Settings // broker.conf; nil = Pulsar's defaults
	Brokers    []Broker
	Namespaces []Namespace
	Fragile    []string // topics whose exclusive producer has a waiting rival, by their names in TopicFigures
	System     int      // bundles of pulsar/system; 0 = 4, negative = none
	Cost       Cost
	Timing     Timing
	Queues     *Queues       // nil = traffic beyond a broker's capacity is never sent
	Grid       time.Duration // changing traffic is counted as if it changed only at multiples of this; 0 = 1 s
	Policies   *policy.Set   // nil = none
	// the cluster's own load manager: places bundles, and sheds and splits as Settings say; nil = places only
	Manager   balance.Manager
	Cycle     time.Duration        // between its shedding cycles; 0 = as Settings say
	Outside   bool                 // Manager runs outside of the brokers: it remembers what was when the leader is lost
	Stopwatch func() time.Duration // real time, to tell how long plans take; nil = nobody asks

	// Runtime has further keys of the brokers' runtime configuration, which package settings does not know.
	Runtime map[string]string
	// Place chooses the owner of an unowned bundle instead of Manager, if it names a registered broker; may be nil.
	Place func(bundle string) string
}

// Broker is what a broker is made of.
type Broker struct {
	ID         string  // host:webPort
	Version    string  // "" = the cluster's
	Cores      float64 // CPU limit is 100 x Cores
	HeapMiB    float64
	DirectMiB  float64
	NICKbit    float64 // kbit/s, each direction; 0 or less = unknown and unlimited
	Background Background

	// CPUShape multiplies the CPU time of its process while it has some to spare; nil = 1. Its capacity stays the same.
	CPUShape Shape

	// ReportedKbit is the NIC speed that it reports whatever its link carries, as a virtual machine does; 0 = NICKbit.
	ReportedKbit float64

	// StatsPhase and HostPhase are the time from Config.Start to one of its updates of statistics, and to one of its
	// measurements of the host; 0 = random.
	StatsPhase, HostPhase time.Duration
}

// Background is load that no move takes away: other processes on the broker's host.
type Background struct {
	CPU     float64 // percent of one core
	InKbit  float64 // kbit/s
	OutKbit float64 // kbit/s
}

// Namespace is a namespace with its bundles.
type Namespace struct {
	Name    string   // tenant/namespace
	Bundles []Bundle // in range order
	Batch   float64  // messages per entry that its consumers show; 0 = unknown. Traffic.CPU has what that costs
}

// Bundle is a bundle and its traffic.
type Bundle struct {
	// "0xLLLLLLLL_0xUUUUUUUU"; "" = its even part of the namespace, which then all bundles must leave open
	Range     string
	Traffic   Traffic   // base traffic
	Shape     Shape     // how it changes; nil = constant
	Topics    []Topic   // nil = NumTopics of equal share, spread over the range
	NumTopics int       // 0 = 1
	Shares    []float64 // relative traffic of each of the NumTopics topics; nil = equal
	Producers int       // of each topic; 0 = 1
	Consumers int       // of each topic; 0 = 1
	Owner     string    // broker that owns it at the start; "" = placed by the cluster
}

// Topic is one topic of a bundle. Splitting a bundle divides its topics by Hash and its traffic by Share.
type Topic struct {
	Name  string // may be ""
	Hash  uint32
	Share float64 // part of the bundle's traffic, relative to the shares of its other topics
}

// Traffic is messages/second and bytes/second.
type Traffic struct {
	MsgIn, MsgOut, BytesIn, BytesOut float64

	CPU float64 // percent of one core that it costs beyond Config.Cost, which no statistics show
	// Copies is the bytes/second that go to bookies beyond Cost.Replicas, as with a namespace's own write quorum.
	Copies float64
}

// Throughput is bytes/second in and out.
func (t Traffic) Throughput() float64 { return t.BytesIn + t.BytesOut }

// Plus adds traffic.
func (t Traffic) Plus(o Traffic) Traffic {
	return Traffic{t.MsgIn + o.MsgIn, t.MsgOut + o.MsgOut, t.BytesIn + o.BytesIn, t.BytesOut + o.BytesOut,
		t.CPU + o.CPU, t.Copies + o.Copies}
}

// add is *t = t.Plus(o.Times(f)) without the copies, for loops over all bundles.
func (t *Traffic) add(o *Traffic, f float64) {
	t.MsgIn += float64(o.MsgIn * f)
	t.MsgOut += float64(o.MsgOut * f)
	t.BytesIn += float64(o.BytesIn * f)
	t.BytesOut += float64(o.BytesOut * f)
	t.CPU += float64(o.CPU * f)
	t.Copies += float64(o.Copies * f)
}

// Times multiplies traffic.
func (t Traffic) Times(f float64) Traffic { // rounded at once: no fused multiply-add
	return Traffic{float64(t.MsgIn * f), float64(t.MsgOut * f), float64(t.BytesIn * f), float64(t.BytesOut * f),
		float64(t.CPU * f), float64(t.Copies * f)}
}

// Messages is the traffic of a message rate, in and out alike, with messages of a size in bytes.
func Messages(rate, size float64) Traffic {
	return Traffic{MsgIn: rate, MsgOut: rate, BytesIn: rate * size, BytesOut: rate * size}
}

// Cost is what traffic costs a broker. The zero value means DefaultCost.
type Cost struct {
	CPUPerMsg    float64 // percent of one core for each msg/s, in or out
	CPUPerMB     float64 // percent of one core for each MB/s, in or out
	Replicas     float64 // bytes written to bookies for each byte that comes in
	HeapPerMB    float64 // MiB of heap allocated for each MB handled
	HeapIdle     float64 // MiB of heap allocated each second without traffic
	HeapFloor    float64 // fraction of the heap in use after a collection
	HeapCeiling  float64 // fraction of the heap at which a collection runs
	DirectFloor  float64 // MiB of direct memory without traffic
	DirectPerMBs float64 // MiB of direct memory for each MB/s

	MoveCPUPerTopic time.Duration // CPU time that a new owner needs to load a topic and accept its clients
	MoveBacklog     time.Duration // traffic that clients catch up on after a move
	BacklogShows    bool          // that traffic also shows in the new owner's statistics and network usage

	CPUNoise float64 // standard deviation of the CPU that a broker reports, as a fraction of it

	// CPUCurve makes CPU concave: traffic that is priced at a fraction x of a broker uses x^CPUCurve of it. 0 = linear.
	CPUCurve float64
	// CPUJitter is the standard deviation of the CPU that a broker uses in ten seconds, as a fraction of it.
	CPUJitter float64
}

// The CPU of real brokers in the recordings of internal/sim/replay/testdata/cpu. Four times the traffic takes their
// surge from 45% to 110%, and the jitter is the median of seven brokers with steady traffic (0.04 to 0.10).
const RealCPUCurve, RealCPUJitter = 0.64, 0.06

// DefaultCost is a small broker's: a core handles about 10,000 messages/s of 1 kB.
var DefaultCost = Cost{CPUPerMsg: 0.008, CPUPerMB: 2, Replicas: 1, HeapPerMB: 1.5, HeapIdle: 1, HeapFloor: 0.2,
	HeapCeiling: 0.9, DirectFloor: 16, DirectPerMBs: 1}

// Timing is how long things take. The zero value means DefaultTiming.
type Timing struct {
	Channel    time.Duration // from an ownership event to the broker that acts on it
	Close      time.Duration // closing a bundle
	CloseTopic time.Duration // more, for each of its topics
	Load       time.Duration // until a new owner serves a bundle
	LoadTopic  time.Duration // more, for each of its topics
	Lookup     time.Duration // from losing the owner to the next lookup by a client
	Admin      time.Duration // an admin request before it has an effect
	Split      time.Duration // splitting a bundle
	Session    time.Duration // metadata session time-out: how long a dead broker stays registered
	Boot       time.Duration // from starting a broker to its registration
	Measure    time.Duration // between two measurements of the host; 0 = as the settings say, in minutes
	Jitter     float64       // each of these varies by this fraction, up and down
}

// DefaultTiming follows what real clusters of three small brokers took.
var DefaultTiming = Timing{Channel: 12 * time.Millisecond, Close: 60 * time.Millisecond,
	CloseTopic: 2 * time.Millisecond,
	Load:       40 * time.Millisecond, LoadTopic: 5 * time.Millisecond, Lookup: 200 * time.Millisecond,
	Admin: 30 * time.Millisecond,
	Split: 200 * time.Millisecond, Session: 30 * time.Second, Boot: 12 * time.Second, Jitter: 0.5}

// firstMoment is the start of clusters whose Config names none: 2026-01-01T00:00:00Z.
const firstMoment = 1767225600000

func (c Config) withDefaults() Config {
	if c.Name == "" {
		c.Name = "simulated"
	}
	if c.Version == "" {
		c.Version = "4.2.4"
	}
	if c.Start == 0 {
		c.Start = firstMoment
	}
	if c.Settings == nil {
		c.Settings = settings.Defaults()
	}
	if c.Cost == (Cost{}) {
		c.Cost = DefaultCost
	}
	if c.Grid == 0 {
		c.Grid = time.Second
	}
	if c.Timing == (Timing{}) {
		c.Timing = DefaultTiming
	}
	return c
}

// BrokerID is the id of the n-th broker of a made-up cluster.
func BrokerID(n int) string { return fmt.Sprintf("broker-%d:8080", n) }

// Brokers are n brokers alike.
func Brokers(n int, like Broker) []Broker {
	out := make([]Broker, n)
	for i := range out {
		out[i] = like
		out[i].ID = BrokerID(i + 1)
	}
	return out
}
