package loadmodel

import (
	"cmp"
	"iter"
	"maps"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// Reconcile judges the load data of an indexed snapshot, and returns the History to give it: the accepted traffic of
// every bundle, the state of every broker, and what traffic and bundles cost. before is the previous snapshot with its
// History, or nil. Every decision and display reads this result instead of judging reports itself.
func Reconcile(before, snap *balance.Snapshot) *loadstate.History {
	return reconcile(before, snap, options{})
}

// Reconciled returns a snapshot that has a History: snap, or else a copy that is judged alone.
func Reconciled(snap *balance.Snapshot) *balance.Snapshot {
	if snap.History != nil {
		return snap
	}
	judged := *snap
	judged.History = Reconcile(nil, snap)
	return &judged
}

// Interval is the time, in ms, that brokers average bundle statistics over. set may be nil.
func Interval(set *settings.Settings) int64 {
	if set == nil {
		return time.Minute.Milliseconds()
	}
	return 1000 * set.StatsUpdateFrequencyInSecs
}

// ReportDelay is the longest time, in ms, from a broker's measurement until a snapshot shows it.
const ReportDelay = 30_000

// SettlingTime is how long, in ms, a move or another change can distort bundle statistics and totals: the interval in
// which it happens, the next one, and the report. set may be nil.
func SettlingTime(set *settings.Settings) int64 { return 2*Interval(set) + ReportDelay }

// UsageInterval is the longer of the intervals of traffic and of CPU and NIC usage, in ms. set may be nil.
func UsageInterval(set *settings.Settings) int64 {
	if set == nil {
		return Interval(nil)
	}
	return max(Interval(set), set.LoadBalancerHostUsageCheckIntervalMinutes*time.Minute.Milliseconds())
}

// options are what a Tracker knows beyond the snapshots.
type options struct {
	weights    *load.Weights // nil = the cluster's
	halfLife   time.Duration // of the averages, if weights is set; 0 = only the latest report counts
	delays     DelayRules
	capacities overrides
	outageAt   int64 // Unix ms when an outage was last seen; 0 = never
}

// broker is what a snapshot and a history say about one broker.
type broker struct {
	*balance.Broker

	index  int // in the snapshot
	latest report
	h      loadstate.BrokerHistory // a copy, which a step brings up to date
	seen   bool                    // the history has an entry for it

	// The other fields last for one step.

	tally tally
	moved Traffic // of the bundles that have just come or gone
	// attributed is the CPU in History.Bundles of the bundles that it owns now, and costly means that it owns any of
	// those. sumAttributed renews both.
	attributed float64
	costly     bool
	// residual is its measured CPU less what the model accounts for. hostWork is how much more than usual its host uses
	// beside its process. findResiduals sets both.
	residual, hostWork float64

	// anchored means that readings of its process cover its moves. Otherwise its CPU is predicted from an earlier
	// measurement. measure sets it, and only a traffic sample changes it afterwards.
	anchored bool
	// afterMove means that readings, or else its reports, have just come to cover its moves. The difference from the
	// prediction then corrects the costs of the bundles that moved.
	afterMove bool
	restart   bool // its averages begin again: its reports have just come to cover its moves, or its CPU was attributed
	sampled   bool // a traffic sample has just adjusted its bundles
}

// brokersOf returns the brokers of a snapshot, in its order.
func brokersOf(snap *balance.Snapshot, h *loadstate.History) []*broker {
	all, nic := make([]*broker, len(snap.Brokers)), impliedNIC(snap)
	for i := range all {
		b := &broker{Broker: &snap.Brokers[i], index: i, latest: reportOf(snap, &snap.Brokers[i], nic)}
		b.h, b.seen = h.Brokers[b.ID]
		all[i] = b
	}
	return all
}

// step is one call of Reconcile. Times are Unix ms, and durations are ms.
type step struct {
	options
	prices // as the averages stood before this step; it learns from its own reports last

	snap, before *balance.Snapshot
	past         *loadstate.History // of before; never changed
	// h is the result. Its Brokers are those of past until the step ends, because the brokers have their own copies.
	h       *loadstate.History
	brokers []*broker

	now, interval, usageInterval, settling int64

	weight    Vector
	threshold float64     // the utilization above which a broker is overloaded
	lagging   func() bool // StatisticsLag, computed once
	first     bool        // nothing is known from before, and nothing can wait for a later snapshot

	revised      bool               // h has changed in a way that another process cannot learn from one observation
	strayOrphans bool               // a lost broker's bundles have just gone to unknown owners
	booked       []account          // cache of account; whatever changes a reading must reset it
	demands      map[string]Traffic // cache of earlierDemand
}

func newStep(before, snap *balance.Snapshot, o options) *step {
	set := snap.Settings
	s := &step{options: o, snap: snap, before: before, past: before.History, now: snap.Now, interval: Interval(set),
		usageInterval: UsageInterval(set), settling: SettlingTime(set), weight: vectorOf(weightsOf(snap, o.weights)),
		threshold: overloadThreshold(snap), demands: map[string]Traffic{}}
	if s.first = s.past == nil || len(s.past.Brokers) == 0; s.first {
		s.past = &loadstate.History{At: snap.Now - time.Minute.Milliseconds()}
	}
	if o.weights == nil {
		s.halfLife = defaultHalfLife
	}
	h := *s.past
	h.At, h.Readings, h.Weights, h.WriteQuorum = snap.Now, map[string]loadstate.Reading{}, o.weights, o.delays.Copies
	h.Bundles, h.Surges, h.Limits = writable(h.Bundles), writable(h.Surges), writable(h.Limits)
	h.Relieved, h.RelievedFrom = writable(h.Relieved), writable(h.RelievedFrom)
	s.h, s.brokers = &h, brokersOf(snap, s.past)
	s.lagging = sync.OnceValue(func() bool { return StatisticsLag(snap) })
	return s
}

// writable returns a copy of a map that is never nil.
func writable[V any](m map[string]V) map[string]V { return maps.Collect(maps.All(m)) }

// orNil returns nil for an empty map, which is what a stored history has in its place.
func orNil[V any](m map[string]V) map[string]V {
	if len(m) == 0 {
		return nil
	}
	return m
}

// reconcile runs the stages that the package comment lists.
func reconcile(before, snap *balance.Snapshot, o options) *loadstate.History {
	s := newStep(cmp.Or(before, new(balance.Snapshot)), snap, o)
	s.followCapacities()
	s.followSplits()
	s.followBatches()
	s.prices = s.fitPrices()
	s.followMoves()
	s.batchReports()
	s.followCatchUps()
	s.judgeBrokers()
	s.acceptBundles()
	s.measure()
	s.followSamples()
	s.followFullness()
	s.followDelays()
	s.attribute()
	s.sumNICs()
	s.average()
	s.learnIdleCPU()
	s.reprice()
	s.prices = s.fitPrices() // the Scale will fit the same, so what follows adds up with its costs
	s.anchor()
	s.findSurplus()
	return s.result()
}

// result completes the history.
func (s *step) result() *loadstate.History {
	h := s.h
	h.Bundles, h.Surges, h.Limits = orNil(h.Bundles), orNil(h.Surges), orNil(h.Limits)
	h.Relieved, h.RelievedFrom, h.Readings = orNil(h.Relieved), orNil(h.RelievedFrom), orNil(h.Readings)
	h.Brokers = make(map[string]loadstate.BrokerHistory, len(s.brokers))
	for _, b := range s.brokers {
		if b.seen || b.latest.ok || b.h.Delay.FailingAt != 0 { // a failing broker can be too slow to give a first report
			h.Brokers[b.ID] = b.h
		}
	}
	if s.revised || !maps.Equal(h.Limits, s.past.Limits) {
		h.Revision++
	}
	return h
}

// broker returns the broker with an id, or nil.
func (s *step) broker(id string) *broker {
	if i := s.snap.BrokerIndex(id); i >= 0 {
		return s.brokers[i]
	}
	return nil
}

// ownerOf returns the broker that owns the named bundle, or nil.
func (s *step) ownerOf(bundle string) *broker {
	if i := s.snap.BundleIndex(bundle); i >= 0 {
		return s.broker(s.snap.Bundles[i].Owner)
	}
	return nil
}

// bundlesOf yields the bundles that a broker owns.
func bundlesOf(snap *balance.Snapshot, b *balance.Broker) iter.Seq[*balance.Bundle] {
	return func(yield func(*balance.Bundle) bool) {
		for _, i := range b.Bundles {
			if !yield(&snap.Bundles[i]) {
				return
			}
		}
	}
}

// earlier returns a bundle as the previous snapshot had it, or nil.
func (s *step) earlier(bundle int) *balance.Bundle {
	all, name := s.before.Bundles, s.snap.Bundles[bundle].Name
	if bundle >= len(all) || all[bundle].Name != name {
		if bundle = s.before.BundleIndex(name); bundle < 0 {
			return nil
		}
	}
	return &all[bundle]
}

// readings are those of the history as it stands in this step.
func (s *step) readings() Readings {
	snap := *s.snap
	snap.History = s.h
	return ReadingsOf(&snap)
}

// account returns the traffic that the readings book on a broker.
func (s *step) account(b *broker) *account {
	if s.booked == nil {
		s.booked = book(s.readings(), s.brokers)
	}
	return &s.booked[b.index]
}
