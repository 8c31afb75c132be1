package recording

import (
	"cmp"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// Sample is the state of a cluster at one moment.
type Sample struct {
	At       int64    // Unix ms
	Brokers  []Broker // the registered brokers, sorted by id
	Bundles  []Bundle // sorted by name, without Pulsar's internal namespaces
	Policies Policies
}

// Broker is what a broker reported about itself.
type Broker struct {
	ID           string  `avro:"id"`
	Reporting    bool    `avro:"reporting"` // false: the fields below are zero
	Estimated    bool    `avro:"estimated"` // read from metrics: the limits are guesses
	CPU          Usage   `avro:"cpu"`       // percent of one core
	Memory       Usage   `avro:"memory"`    // MiB
	DirectMemory Usage   `avro:"directMemory"`
	BandwidthIn  Usage   `avro:"bandwidthIn"` // kbit/s
	BandwidthOut Usage   `avro:"bandwidthOut"`
	Traffic      Traffic `avro:"traffic"`
}

// Usage is the usage of a resource. A Limit of 0 is unknown.
type Usage struct {
	Usage float32 `avro:"usage"`
	Limit float32 `avro:"limit"`
}

// Traffic is messages and bytes per second.
type Traffic struct {
	MsgIn    float32 `avro:"msgIn"`
	MsgOut   float32 `avro:"msgOut"`
	BytesIn  float32 `avro:"bytesIn"`
	BytesOut float32 `avro:"bytesOut"`
}

// Bytes is the throughput in both directions.
func (t Traffic) Bytes() float64 { return float64(t.BytesIn) + float64(t.BytesOut) }

// Bundle is a bundle's owner and its latest statistics.
type Bundle struct {
	Name      string  `avro:"name"`
	Owner     string  `avro:"owner"`    // "" = unowned
	Measured  bool    `avro:"measured"` // false: the fields below are unknown
	Topics    int32   `avro:"topics"`
	Producers int32   `avro:"producers"`
	Consumers int32   `avro:"consumers"`
	Traffic   Traffic `avro:"-"` // stored in columns
}

func brokerID(b *Broker) string   { return b.ID }
func bundleName(b *Bundle) string { return b.Name }

// SampleOf extracts a sample from a snapshot.
func SampleOf(snap *balance.Snapshot) *Sample {
	s := &Sample{At: snap.Now, Policies: policiesOf(snap), Bundles: make([]Bundle, 0, len(snap.Bundles))}
	for i := range snap.Brokers {
		s.Brokers = append(s.Brokers, brokerOf(&snap.Brokers[i]))
	}
	count := func(n int64) int32 { return int32(min(max(n, 0), math.MaxInt32)) }
	readings := loadmodel.ReadingsOf(withoutSurges(snap))
	for i := range snap.Bundles {
		b := &snap.Bundles[i]
		if !event.IsOrdinary(b.Name) || b.State == event.Deleted {
			continue
		}
		x := &b.Stats
		if b.Known && !readings.Plain(i) {
			x = accepted(*x, readings.Of(i))
		}
		s.Bundles = append(s.Bundles, Bundle{Name: b.Name, Owner: b.Owner, Measured: b.Known, Topics: count(x.Topics),
			Producers: max(x.ProducerCount, 0), Consumers: max(x.ConsumerCount, 0),
			Traffic: TrafficOf(x.MsgRateIn, x.MsgRateOut, x.MsgThroughputIn, x.MsgThroughputOut)})
	}
	s.sort()
	return s
}

// withoutSurges leaves out what traffic samples adjust. A reader takes every rate for the average of a past statistics
// period; the traffic samples are in the engine's steps.
func withoutSurges(snap *balance.Snapshot) *balance.Snapshot {
	if snap.History == nil || len(snap.History.Surges) == 0 {
		return snap
	}
	plain, history := *snap, *snap.History
	plain.History, history.Surges = &history, nil
	return &plain
}

// accepted returns statistics with the traffic and topics that the load model takes in their place.
func accepted(x event.NamespaceBundleStats, r loadmodel.Reading) *event.NamespaceBundleStats {
	if t := r.Traffic; r.Quality != loadstate.Measured && t.Bytes() != x.MsgThroughputIn+x.MsgThroughputOut {
		x.MsgThroughputIn, x.MsgThroughputOut, x.Topics = t.BytesIn, t.BytesOut, r.Topics
		x.MsgRateIn = t.Messages * t.BytesIn / max(t.Bytes(), 1)
		x.MsgRateOut = t.Messages - x.MsgRateIn
	}
	return &x
}

func (s *Sample) sort() {
	slices.SortFunc(s.Brokers, func(a, b Broker) int { return cmp.Compare(a.ID, b.ID) })
	slices.SortFunc(s.Bundles, func(a, b Bundle) int { return cmp.Compare(a.Name, b.Name) })
}

func brokerOf(b *balance.Broker) Broker {
	u, ok := b.Resources()
	usage := func(r event.ResourceUsage) Usage { return Usage{Usage: sanitize(r.Usage), Limit: sanitize(r.Limit)} }
	out := Broker{ID: b.ID, Reporting: ok, Estimated: b.Estimated, CPU: usage(u.CPU), Memory: usage(u.Memory),
		DirectMemory: usage(u.DirectMemory), BandwidthIn: usage(u.BandwidthIn), BandwidthOut: usage(u.BandwidthOut)}
	if d := b.Load; d != nil { // sources derive it from Modular and Simple load reports too
		out.Traffic = TrafficOf(d.MsgRateIn, d.MsgRateOut, d.MsgThroughputIn, d.MsgThroughputOut)
	}
	return out
}

// TrafficOf rounds rates to 12 significant bits, an error of at most 0.025%. The remaining bits are noise that does
// not compress.
func TrafficOf(msgIn, msgOut, bytesIn, bytesOut float64) Traffic {
	round := func(x float64) float32 {
		const dropped = 12
		return math.Float32frombits((math.Float32bits(sanitize(x)) + 1<<(dropped-1)) >> dropped << dropped)
	}
	return Traffic{MsgIn: round(msgIn), MsgOut: round(msgOut), BytesIn: round(bytesIn), BytesOut: round(bytesOut)}
}

// maxValue bounds rates and resources far above anything real, so that their sums stay finite.
const maxValue = 1 << 60

// sanitize maps Pulsar's "unknown" (-1) and values that cannot be measurements to 0.
func sanitize(x float64) float32 {
	if x > 0 && x <= maxValue {
		return float32(x)
	}
	return 0
}
