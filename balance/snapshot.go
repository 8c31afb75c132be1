// Package balance has the snapshot of a cluster that decisions are made from, and what load managers share: plain data
// in ordered slices, taken at one moment and never changed afterwards. The order of the slices is the order in which
// strategies see things.
package balance

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/util/annex"
	"github.com/ballast-lb/ballast/topics/event"
)

// Snapshot is everything a decision may depend on, besides the strategy's own state and randomness.
type Snapshot struct {
	Now      int64  // Unix ms
	Cluster  string // cluster name
	Version  string // Pulsar version of the cluster ("4.2.4"); from 5.0.0 on the 5.x behaviours are chosen
	Leader   string // broker id of the cluster's leader, "" if none
	Brokers  []Broker
	Load     []BrokerLoad // latest load data of every key, also of brokers that are not registered
	Bundles  []Bundle
	Policies *policy.Set // nil = the cluster has no policies
	Settings *settings.Settings

	// Stays are bundles that strategies leave where they are, by name, though what they carry counts: the guard has
	// refused to move them.
	Stays map[string]bool

	// Pinned says, by namespace, why no automatic move or split may unload its bundles: that could lose commits. For a
	// strategy that plans moves, those bundles are in Stays too.
	Pinned map[string]plan.Reason

	// Costs is what moves are known to cost clients beyond a reconnect. Read it with CostsOf or CostLevels. Pulsar's
	// strategies ignore it.
	Costs MoveCosts

	// Exclusive names a topic with an exclusive producer, by bundle, as far as those are known.
	//
	// Deprecated: Use Costs. An entry here still counts as a finding of kind CostExclusiveProducer.
	Exclusive map[string]string

	// Partitioned lists the busiest partitioned topics, ordered by name, as far as they are known. Pulsar's strategies
	// ignore it.
	Partitioned []PartitionedTopic

	// Drained are brokers, by id, that Brokers lacks only because they are drained: for strategies they neither went nor
	// came.
	Drained []string

	// Maintenance asks a strategy to relieve overloaded brokers only, because others are about to return. Pulsar's
	// strategies ignore it.
	Maintenance bool

	// Preview says that no later snapshot follows, so a strategy should assume that the load lasts. Pulsar's strategies
	// ignore it.
	Preview bool

	// History is what earlier snapshots showed of the brokers' load. If it is nil, this snapshot is judged alone.
	History *loadstate.History

	brokers map[string]int
	bundles map[string]int
	names   []string // of the bundles when their table was built; snapshots share both
	load    map[string]int
	//lint:ignore U1000 package annex reaches it through a promoted method
	annexSlot
}

// annexSlot carries what Ballast shows to operators, and no strategy reads.
type annexSlot = annex.Slot

// Broker is one registered broker.
type Broker struct {
	ID                  string // host:webPort
	Version             string // Pulsar version it reports, "" if none
	LoadManager         string // class name of its load manager, "" if none
	PersistentTopics    bool
	NonPersistentTopics bool
	StartedAt           int64 // Unix ms

	// Zone names the brokers that can fail together with it, such as an availability zone or a rack; "" = unknown.
	Zone string

	// Stale is why nothing is known of its load now although it is registered: its report is too old, missing or unusable.
	// It is no destination then, and what it serves is not lost. Load, Local and Report are nil. The zero value: it is
	// known.
	Stale plan.Reason

	// PublishLatency is the 99th percentile of its publish latency in ms, if that was measured recently; 0 = unknown.
	PublishLatency float64
	// Health is why it should receive no bundles. Read it with CurrentHealth, and write it with SetHealth.
	Health Health
	// Unhealthy describes Health; "" = it is healthy, or was not checked. On its own, it is a health check's error.
	Unhealthy string
	// Losses is how often it has left the cluster without a drain, at intervals under an hour, and LostAt when last
	// (Unix ms). Both are 0 if that is unknown.
	Losses int
	LostAt int64

	// Sample is its latest traffic sample, or nil, and SampleHeard when that was heard (Unix ms by our clock). Only the
	// load model reads it.
	Sample      *loadstate.TrafficSample
	SampleHeard int64
	// CPU is the latest readings of its process, or nil, and CPUHeard when they were heard (Unix ms by our clock). Only
	// the load model reads them.
	CPU      *loadstate.CPUReadings
	CPUHeard int64
	// Delay says whether its clients are waiting.
	Delay Delay
	// Waits has the topics behind Delay, with their times by our clock. It must not be changed.
	Waits []loadstate.TopicWait `json:",omitempty"`
	// Sweep has its stuck topics; nil = it has not been swept recently. It must not be changed.
	Sweep *loadstate.Sweep `json:",omitempty"`

	Load        *event.BrokerLoadData        // load data as decided on; nil if none was heard
	LoadHeard   int64                        // Unix ms by our clock when Load was heard
	Estimated   bool                         // Load was filled in from metrics
	Local       *event.LocalBrokerData       // Modular: its load report
	Report      *event.LoadReport            // Simple: its load report
	TimeAverage *event.TimeAverageBrokerData // Modular: sums of its bundles' averages
	Bundles     []int                        // indexes into Snapshot.Bundles of what it serves, in the order of its report
}

// PartitionedTopic is a topic with several partitions. The hash of each partition's name decides its bundle.
type PartitionedTopic struct {
	Name       string // persistent://tenant/namespace/name, without "-partition-N"
	Namespace  string // tenant/namespace
	Partitions int
	// Segments has the names of the parts of a scalable topic, which has as many Partitions.
	Segments []string
}

// Part returns the name of the n-th partition or segment.
func (t *PartitionedTopic) Part(n int) string {
	if len(t.Segments) > 0 {
		return t.Segments[n]
	}
	return t.Name + "-partition-" + strconv.Itoa(n)
}

// BrokerLoad is one entry of the broker-load-data view.
type BrokerLoad struct {
	Broker     string
	Data       event.BrokerLoadData
	Heard      int64 // Unix ms by our clock
	Estimated  bool
	TopBundles []event.BundleLoad // its top bundles, lightest first; nil = none heard
	HasTop     bool               // a top-bundles entry (maybe empty) was heard
}

// Bundle is one bundle.
type Bundle struct {
	// A strategy looks at these of every bundle in every cycle, and at the others where something has changed. So they
	// come first: with 100,000 bundles a cycle is as long as it takes to read them from memory.
	Name  string // tenant/namespace/0x........_0x........
	Owner string // broker id; "" = unowned
	State event.ServiceUnitState
	// Unix ms by our clock: when Stats were heard, or read; the same time again: the same figures. 0 = not known
	MeasuredAt int64
	Known      bool // Stats were measured
	// non-persistent topics of it were looked up (Pulsar: NamespaceBundle.hasNonPersistentTopic)
	NonPersistent bool
	OwnerSince    int64 // Unix ms by our clock: since when Owner has it; 0 = nobody knows
	MeasuredOver  int64 // ms: the time before MeasuredAt that the rates of Stats are averages over; 0 = not known

	// Stats is its traffic when that was measured last. While a new owner has not served it for a whole minute they are
	// still those of before: the first figures after a move cover part of a minute and what clients catch up on.
	// MeasuredAt is older than OwnerSince then.
	Stats event.NamespaceBundleStats

	Namespace string            // tenant/namespace
	Heading   string            // broker id that it is on its way to; "" = to nobody, or that is not known
	Data      *event.BundleData // history; nil if none
}

// Explained is of how many bundles the traffic is known, and which share of what the brokers carry (bytes/s) those make
// up: 1 is all of it, also where nobody carries anything. A nil snapshot, that of a look that failed, knows nothing.
func (s *Snapshot) Explained() (known int, share float64) {
	if s == nil {
		return 0, 0
	}
	var bundles, brokers float64
	for i := range s.Bundles {
		if b := &s.Bundles[i]; b.Known {
			known++
			bundles += b.Stats.MsgThroughputIn + b.Stats.MsgThroughputOut
		}
	}
	for i := range s.Load {
		brokers += s.Load[i].Data.MsgThroughputIn + s.Load[i].Data.MsgThroughputOut
	}
	if !(brokers > bundles) {
		return known, 1
	}
	return known, bundles / brokers
}

// Index builds the look-up tables. Call it once after filling the slices and before handing the snapshot on. The
// table of bundles is kept if it still fits.
func (s *Snapshot) Index() *Snapshot {
	s.brokers = make(map[string]int, len(s.Brokers))
	for i := range s.Brokers {
		s.brokers[s.Brokers[i].ID] = i
	}
	if !slices.EqualFunc(s.names, s.Bundles, func(name string, b Bundle) bool { return name == b.Name }) {
		s.bundles, s.names = make(map[string]int, len(s.Bundles)), make([]string, len(s.Bundles))
		for i := range s.Bundles {
			s.bundles[s.Bundles[i].Name], s.names[i] = i, s.Bundles[i].Name
		}
	}
	s.load = make(map[string]int, len(s.Load))
	for i := range s.Load {
		s.load[s.Load[i].Broker] = i
	}
	return s
}

// SameBundles is Index for a snapshot that has the bundles of an earlier one, in the same order: it shares that one's
// table.
func (s *Snapshot) SameBundles(before *Snapshot) *Snapshot {
	s.bundles, s.names = before.bundles, before.names
	return s
}

// BrokerIDs are the ids of the brokers, in their order.
func (s *Snapshot) BrokerIDs() []string {
	ids := make([]string, len(s.Brokers))
	for i := range s.Brokers {
		ids[i] = s.Brokers[i].ID
	}
	return ids
}

// PolicyBrokers returns the brokers as policies see them, in their order.
func (s *Snapshot) PolicyBrokers() []policy.Broker {
	out := make([]policy.Broker, len(s.Brokers))
	for i := range s.Brokers {
		b := &s.Brokers[i]
		out[i] = policy.Broker{ID: b.ID, PersistentTopics: b.PersistentTopics, NonPersistentTopics: b.NonPersistentTopics}
	}
	return out
}

// BrokerIndex is the place of a broker id in Brokers, -1 if it is not registered.
func (s *Snapshot) BrokerIndex(id string) int { return at(s.brokers, id) }

// BundleIndex is the place of a bundle in Bundles, -1 if it is unknown.
func (s *Snapshot) BundleIndex(name string) int { return at(s.bundles, name) }

// LoadIndex is the place of a broker id in Load, -1 if nothing was heard of it.
func (s *Snapshot) LoadIndex(id string) int { return at(s.load, id) }

// Bound is why a bundle stays where it is whatever an operator asks; zero if it may move. Bundles of a namespace that
// was deleted are nobody's any more, those of a broker's own namespaces belong to it. Those of pulsar/system hold the
// ownership log where the Extensible load manager runs, and may move elsewhere: transaction coordinators are in that
// namespace, too.
func (s *Snapshot) Bound(bundle string) plan.Reason {
	namespace := event.NamespaceOf(bundle)
	why := policy.Unmanaged(namespace, nil)
	if !event.IsSystem(namespace) {
		i := s.BundleIndex(bundle)
		if why.IsZero() && i >= 0 && s.Policies.Deleted(namespace, s.Bundles[i].OwnerSince) {
			return policy.DeletedNamespace.Because(plan.S("namespace", namespace))
		}
		return why
	}
	told := false
	for i := range s.Brokers {
		class := s.Brokers[i].LoadManager
		if strings.HasSuffix(class, "ExtensibleLoadManagerImpl") {
			return why
		}
		told = told || class != ""
	}
	if !told {
		return why
	}
	return plan.Reason{}
}

// Resources is what a broker says that it uses and has, whatever its load manager; not ok: it says nothing.
func (b *Broker) Resources() (u event.SystemResourceUsage, ok bool) {
	switch {
	case b.Load != nil:
		d := b.Load
		u = event.SystemResourceUsage{CPU: d.CPU, Memory: d.Memory, DirectMemory: d.DirectMemory,
			BandwidthIn: d.BandwidthIn, BandwidthOut: d.BandwidthOut}
	case b.Local != nil:
		d := b.Local
		u = event.SystemResourceUsage{CPU: d.CPU, Memory: d.Memory, DirectMemory: d.DirectMemory,
			BandwidthIn: d.BandwidthIn, BandwidthOut: d.BandwidthOut}
	case b.Report != nil && b.Report.SystemResourceUsage != nil:
		u = *b.Report.SystemResourceUsage
	default:
		return u, false
	}
	return u, true
}

// Undrained is the snapshot for those who choose brokers: one that is drained is none to them, or it would be the
// favourite of every move. Its own bundles stay in it. ids are the drained brokers, in order.
func (s *Snapshot) Undrained(ids []string) *Snapshot {
	if len(ids) == 0 {
		return s
	}
	out := *s
	out.Drained = ids
	out.Brokers = slices.DeleteFunc(slices.Clone(s.Brokers), func(b Broker) bool { return slices.Contains(ids, b.ID) })
	out.Load = slices.DeleteFunc(slices.Clone(s.Load), func(l BrokerLoad) bool { return slices.Contains(ids, l.Broker) })
	return out.Index()
}

func at(m map[string]int, key string) int {
	if i, ok := m[key]; ok {
		return i
	}
	return -1
}

// WithOwners is the snapshot with other owners of some bundles: bundle name -> broker id, "" for nobody. Bundles that
// it does not have are added behind the others. The snapshot itself stays as it is.
func (s *Snapshot) WithOwners(owners map[string]string) *Snapshot {
	out := *s
	out.Brokers, out.Bundles = slices.Clone(s.Brokers), slices.Clone(s.Bundles)
	for _, name := range slices.Sorted(maps.Keys(owners)) {
		i := s.BundleIndex(name)
		if i < 0 {
			i = len(out.Bundles)
			out.Bundles = append(out.Bundles, Bundle{Name: name, Namespace: event.NamespaceOf(name)})
		}
		b := &out.Bundles[i]
		if k := s.BrokerIndex(b.Owner); k >= 0 {
			out.Brokers[k].Bundles = slices.DeleteFunc(slices.Clone(out.Brokers[k].Bundles),
				func(at int) bool { return at == i })
		}
		b.Owner, b.OwnerSince, b.Heading, b.State = owners[name], 0, "", event.Init
		if b.Owner != "" {
			b.State, b.OwnerSince = event.Owned, s.Now
		}
		if k := s.BrokerIndex(b.Owner); k >= 0 {
			out.Brokers[k].Bundles = append(slices.Clip(out.Brokers[k].Bundles), i)
		}
	}
	return out.Index()
}
