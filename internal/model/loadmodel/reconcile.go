package loadmodel

import (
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
	return reconcile(before, snap, options{halfLife: defaultHalfLife})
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
	halfLife   time.Duration // of the averages; 0 = only the latest report counts
	delays     DelayRules
	capacities overrides
	outageAt   int64 // Unix ms when an outage was last seen; 0 = never
}

// step is one call of Reconcile.
type step struct {
	options

	snap, before *balance.Snapshot
	past         *loadstate.History
	first        bool // nothing is known from before, and nothing can wait for a later snapshot
	h            *loadstate.History
	ownsBundles  bool        // h.Bundles is a copy
	lagging      func() bool // StatisticsLag, computed once

	relieved     map[string]string  // the bundles that have just left in a relief, and the id of their source
	demands      map[string]Traffic // see earlierDemand
	strayOrphans bool               // a lost broker's bundles have just gone to unknown owners

	// By broker.
	latest  []report
	brokers []loadstate.BrokerHistory
	tallies []tally
	booked  []account // see accounts

	cpu     []cpuState
	restart []bool // its averages begin again: its reports have just come to cover its moves, or its CPU was attributed
	sampled []bool // a traffic sample has just adjusted its bundles
}

func reconcile(before, snap *balance.Snapshot, o options) *loadstate.History {
	if before == nil {
		before = new(balance.Snapshot)
	}
	n := len(snap.Brokers)
	s := &step{snap: snap, before: before, past: before.History, latest: reportsOf(snap), options: o,
		brokers: make([]loadstate.BrokerHistory, n), tallies: make([]tally, n), cpu: make([]cpuState, n),
		restart: make([]bool, n), sampled: make([]bool, n), relieved: map[string]string{},
		demands: map[string]Traffic{}}
	if s.first = s.past == nil || len(s.past.Brokers) == 0; s.first {
		s.past = &loadstate.History{At: snap.Now - time.Minute.Milliseconds()}
	}
	s.lagging = sync.OnceValue(func() bool { return StatisticsLag(snap) })
	h := *s.past
	h.At, h.Readings, h.Weights, s.h = snap.Now, nil, o.weights, &h
	h.WriteQuorum = o.delays.Copies
	for i := range snap.Brokers {
		s.brokers[i] = s.past.Brokers[snap.Brokers[i].ID]
	}
	s.followCapacities()
	s.followSplits()
	s.followBatches()
	p := s.fitPrices()
	s.followMoves(&p)
	s.batchReports()
	s.followCatchUps()
	s.judgeBrokers()
	s.acceptBundles()
	s.measure()
	s.followSamples(&p)
	s.followFullness()
	s.followDelays(&p)
	s.attribute(&p)
	s.sumNICs(&p)
	s.average(&p)
	s.learnIdleCPU(&p)
	s.reprice(&p)
	s.anchor()
	s.findSurplus()
	h.Brokers = make(map[string]loadstate.BrokerHistory, n)
	for i, b := range s.brokers {
		// A failing broker can be too slow to give a first report.
		if _, seen := s.past.Brokers[snap.Brokers[i].ID]; seen || s.latest[i].ok || b.Delay.FailingAt != 0 {
			h.Brokers[snap.Brokers[i].ID] = b
		}
	}
	return &h
}

// setBundle records what a bundle costs. Without CPU it is forgotten.
func (s *step) setBundle(name string, b loadstate.BundleHistory) {
	if !s.ownsBundles {
		s.h.Bundles, s.ownsBundles = maps.Collect(maps.All(s.h.Bundles)), true
	}
	if s.h.Bundles[name], s.h.Revision = b, s.past.Revision+1; b.CPU == 0 {
		delete(s.h.Bundles, name)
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
