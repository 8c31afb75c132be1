package whatif

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/model/sizing"
	"github.com/ballast-lb/ballast/topics/event"
)

// clone is a copy of a snapshot that may be changed.
func clone(snap *balance.Snapshot) *balance.Snapshot { return reindex(unindexed(snap)) }

// unindexed is clone for a caller that calls reindex after its changes.
func unindexed(snap *balance.Snapshot) *balance.Snapshot {
	next := *snap
	next.Brokers, next.Bundles, next.Load = slices.Clone(snap.Brokers), slices.Clone(snap.Bundles), slices.Clone(snap.Load)
	for i := range next.Load {
		next.Load[i].TopBundles = slices.Clone(next.Load[i].TopBundles)
	}
	return &next
}

// reindex makes brokers point to their own load data and bundles again.
func reindex(snap *balance.Snapshot) *balance.Snapshot {
	snap.Index()
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		b.Load, b.Bundles = nil, nil
		if at := snap.LoadIndex(b.ID); at >= 0 {
			b.Load = &snap.Load[at].Data
		}
	}
	for i := range snap.Bundles {
		if at := snap.BrokerIndex(snap.Bundles[i].Owner); at >= 0 {
			snap.Brokers[at].Bundles = append(snap.Brokers[at].Bundles, i)
		}
	}
	return snap
}

// scale multiplies client traffic.
func (w world) scale(snap *balance.Snapshot, by float64) *balance.Snapshot {
	for i := range snap.Bundles {
		b := &snap.Bundles[i]
		if !event.IsOrdinary(b.Name) {
			continue
		}
		scaleStats(&b.Stats, by)
		if b.Data != nil {
			history := *b.Data
			scaleHistory(&history.ShortTermData, by)
			scaleHistory(&history.LongTermData, by)
			b.Data = &history
		}
	}
	for i := range snap.Load {
		for j := range snap.Load[i].TopBundles {
			scaleStats(&snap.Load[i].TopBundles[j].Stats, by)
		}
	}
	return snap
}

func scaleStats(s *event.NamespaceBundleStats, by float64) {
	s.MsgRateIn *= by
	s.MsgRateOut *= by
	s.MsgThroughputIn *= by
	s.MsgThroughputOut *= by
}

func scaleHistory(t *event.TimeAverageMessageData, by float64) {
	t.MsgRateIn *= by
	t.MsgRateOut *= by
	t.MsgThroughputIn *= by
	t.MsgThroughputOut *= by
}

// mirror makes the load reports of Simple and Modular brokers, and their averages, say what their load data and bundles
// say: strategies of these load managers decide on them.
func mirror(snap *balance.Snapshot) *balance.Snapshot {
	none := load.DefaultStats()
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		if b.Load == nil || b.Local == nil && b.Report == nil {
			continue
		}
		stats := make([]event.NamedBundleStats, 0, len(b.Bundles))
		var sum event.TimeAverageBrokerData
		for _, k := range b.Bundles {
			x := &snap.Bundles[k]
			stats = append(stats, event.NamedBundleStats{Bundle: x.Name, Stats: x.Stats})
			load.AddBundleData(&sum, x.Data, &none)
		}
		usage := event.SystemResourceUsage{CPU: b.Load.CPU, Memory: b.Load.Memory, DirectMemory: b.Load.DirectMemory,
			BandwidthIn: b.Load.BandwidthIn, BandwidthOut: b.Load.BandwidthOut}
		if b.Local != nil {
			d := *b.Local
			load.UpdateLocal(&d, usage, stats)
			b.Local = &d
		}
		if b.Report != nil {
			d := *b.Report
			d.SystemResourceUsage, d.BundleStats = &usage, stats
			b.Report = &d
		}
		if b.TimeAverage != nil {
			b.TimeAverage = &sum
		}
	}
	return snap
}

// report rewrites the brokers' load data to what the projection says. Only strategies read the result.
func (w world) report(snap *balance.Snapshot) *balance.Snapshot {
	history := *w.base.History
	history.Brokers, history.Readings, snap.History = maps.Clone(history.Brokers), nil, &history
	history.Bundles = map[string]loadstate.BundleHistory{}
	for k := range snap.Bundles {
		b := &snap.Bundles[k]
		if !event.IsOrdinary(b.Name) {
			continue
		}
		t := w.load.Bundle(k)
		if t.CPU != 0 {
			history.Bundles[b.Name] = loadstate.BundleHistory{CPU: t.CPU, Followed: true}
		}
		if _, corrected := w.base.History.Readings[b.Name]; corrected {
			b.Known, b.Stats.MsgThroughputIn, b.Stats.MsgThroughputOut = true, t.BytesIn, t.BytesOut
			b.Stats.MsgRateIn, b.Stats.MsgRateOut = t.Messages/2, t.Messages/2
		}
	}
	for i, x := range w.members(snap) {
		if b := &snap.Brokers[i]; b.Load != nil {
			history.Brokers[b.ID] = x.Report(x.Traffic, b.Load, history.Brokers[b.ID])
		}
	}
	return mirror(snap)
}

// add adds empty brokers that are like the median one, and have run for as long: a strategy that waits after brokers
// join would plan nothing. They join the smallest zones that the scenario does not lose.
func (w world) add(snap *balance.Snapshot, s Scenario) *balance.Snapshot {
	n, like := s.Add, sizing.Template(snap.PolicyBrokers())
	zones := placement.ZonesOf(slices.DeleteFunc(slices.Clone(snap.Brokers), func(b balance.Broker) bool {
		return slices.Contains(s.Lose, b.ID)
	}))
	for i := range n {
		id := fmt.Sprintf("new-%d:8080", i+1)
		b := balance.Broker{ID: id, Version: snap.Version, PersistentTopics: true, NonPersistentTopics: true}
		if len(snap.Brokers) > 0 {
			b = snap.Brokers[w.fresh.Like]
			b.ID, b.Bundles, b.Zone = id, nil, zones.Join(id)
			b.PersistentTopics, b.NonPersistentTopics = like.PersistentTopics, like.NonPersistentTopics
		}
		b.LoadHeard = snap.Now
		snap.Brokers = append(snap.Brokers, b)
		d := event.BrokerLoadData{UpdatedAt: snap.Now, ReportedAt: snap.Now}
		if b.Load != nil {
			d.CPU, d.Memory, d.DirectMemory, d.BandwidthIn, d.BandwidthOut = b.Load.CPU, b.Load.Memory, b.Load.DirectMemory,
				b.Load.BandwidthIn, b.Load.BandwidthOut
		}
		snap.Load = append(snap.Load, balance.BrokerLoad{Broker: id, Data: d, Heard: snap.Now, Estimated: true, HasTop: true})
	}
	return reindex(snap)
}

// lose takes brokers away and gives their bundles to others by the strategy that is set. It returns a copy.
func (w world) lose(before *balance.Snapshot, lost []string) (_ *balance.Snapshot, moved int, nowhere []plan.LeftOut) {
	snap := unindexed(before)
	snap.Brokers = slices.DeleteFunc(snap.Brokers, func(b balance.Broker) bool { return slices.Contains(lost, b.ID) })
	snap.Load = slices.DeleteFunc(snap.Load, func(l balance.BrokerLoad) bool { return slices.Contains(lost, l.Broker) })
	if slices.Contains(lost, snap.Leader) && len(snap.Brokers) > 0 {
		snap.Leader = snap.Brokers[0].ID
	}
	var orphans []int
	for i := range snap.Bundles {
		b := &snap.Bundles[i]
		if !slices.Contains(lost, b.Owner) {
			continue
		}
		if event.IsOrdinary(b.Namespace) {
			orphans = append(orphans, i)
		}
		b.Owner, b.State = "", event.Free
	}
	reindex(snap)
	state, open := w.m.NewState(), snap.Undrained(w.drained)
	to := make([]string, len(orphans))
	for n, i := range orphans {
		if w.isCanceled() {
			break
		}
		var d plan.Decision
		d, state = w.m.Place(open, snap.Bundles[i].Name, state, w.rnd, nil)
		if to[n] = d.Destination; d.Destination == "" {
			nowhere = append(nowhere, plan.LeftOut{Bundle: snap.Bundles[i].Name, Broker: before.Bundles[i].Owner,
				Why: Nowhere.Because(plan.S("broker", before.Bundles[i].Owner), plan.S("why", d.Why.String()))})
		}
	}
	for n, i := range orphans {
		if to[n] != "" {
			moved++
			give(snap, &snap.Bundles[i], to[n])
		}
	}
	return reindex(snap), moved, nowhere
}

// transfer returns the snapshot after the decisions that name a destination, and leaves snap unchanged.
func (w world) transfer(snap *balance.Snapshot, decisions []plan.Decision) *balance.Snapshot {
	next := unindexed(snap)
	for _, d := range decisions {
		i := next.BundleIndex(d.Bundle)
		if i < 0 || d.Destination == "" {
			continue
		}
		if at := next.LoadIndex(d.Source); at >= 0 {
			l := &next.Load[at]
			l.Data.Topics -= next.Bundles[i].Stats.Topics
			l.Data.BundleCount--
			l.TopBundles = slices.DeleteFunc(l.TopBundles, func(b event.BundleLoad) bool { return b.BundleName == d.Bundle })
		}
		give(next, &next.Bundles[i], d.Destination)
	}
	return reindex(next)
}

// give makes a broker the owner of a bundle.
func give(snap *balance.Snapshot, b *balance.Bundle, to string) {
	b.Owner, b.State = to, event.Owned
	at := snap.LoadIndex(to)
	if at < 0 {
		return
	}
	l := &snap.Load[at]
	l.Data.Topics += b.Stats.Topics
	l.Data.BundleCount++
	if b.Known {
		l.TopBundles = append(l.TopBundles, event.BundleLoad{BundleName: b.Name, Stats: b.Stats})
		slices.SortStableFunc(l.TopBundles, func(x, y event.BundleLoad) int {
			return cmp.Compare(load.Throughput(&x.Stats), load.Throughput(&y.Stats))
		})
	}
}
