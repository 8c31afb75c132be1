package status

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/strategies"
	"github.com/ballast-lb/ballast/internal/status/loadreport"
	"github.com/ballast-lb/ballast/internal/util/brokername"
	"github.com/ballast-lb/ballast/internal/util/jsonfloat"
	"github.com/ballast-lb/ballast/internal/util/units"
	"github.com/ballast-lb/ballast/topics/event"
)

// Rows returns the brokers as every table and document lists them, in natural order.
func (l *Load) Rows() []loadreport.Broker {
	rows := make([]loadreport.Broker, len(l.Brokers))
	for i, b := range l.Brokers {
		row := &rows[i]
		*row = l.reported(i)
		row.Zone, row.Barred, row.Error = b.Zone, l.barred(i), b.Trouble
		row.Delay, row.ObservedLimit = b.Delay, b.ObservedLimit
		if b.Known {
			row.Traffic, row.Messages, row.Share = &b.Load, &b.Messages, b.Share
		}
		if len(l.snap.Bundles) > 0 || b.Known && b.Load == 0 { // otherwise ownership could not be read
			row.Owned = new(int64(b.Bundles))
		}
		if b.Measured {
			row.Utilization, row.Overloaded = &b.Usage, b.Overloaded
			row.Bottleneck = resourceNames[l.model.Observed(i).Resource]
			row.Source, row.SourceAge, row.Predicted = b.Source, l.age(i).Milliseconds(), b.Predicted
		}
	}
	slices.SortStableFunc(rows, func(a, b loadreport.Broker) int { return brokername.Natural(a.ID, b.ID) })
	return rows
}

// reported returns what a broker says of itself, and the sums of the bundles that it owns now. Its own sums are from
// before the last moves for up to a minute.
func (l *Load) reported(broker int) loadreport.Broker {
	b := &l.snap.Brokers[broker]
	row := loadreport.Broker{ID: b.ID, Version: b.Version, Leads: b.ID == l.snap.Leader, Estimated: b.Estimated}
	if name, err := strategies.Running(b.LoadManager); err == nil && b.Version != "" {
		row.Manager = strings.ToLower(name)
	}
	u, known := b.Resources()
	if !known {
		return row
	}
	row.Usage, row.Age = loadreport.UsageOf(u), new(max(0, l.snap.Now-b.LoadHeard))
	if b.Local == nil && b.Report == nil && !b.Estimated {
		row.LoadEMA = new(jsonfloat.Float(b.Load.WeightedMaxEMA))
		row.ThroughputEMA = new(jsonfloat.Float(b.Load.MsgThroughputEMA))
	}
	var topics, producers, consumers int64
	row.Now = new(loadreport.Rates)
	for _, i := range b.Bundles {
		s := &l.snap.Bundles[i].Stats
		topics, producers, consumers = topics+s.Topics, producers+int64(s.ProducerCount), consumers+int64(s.ConsumerCount)
		row.Now = row.Now.Plus(BundleRow(l.snap, i).Now)
	}
	row.Bundles, row.Topics, row.Producers, row.Consumers = new(int64(len(b.Bundles))), &topics, &producers, &consumers
	return row
}

// BundleRow returns a bundle as every table and document lists it.
func BundleRow(snap *balance.Snapshot, bundle int) loadreport.Bundle {
	b := &snap.Bundles[bundle]
	row := loadreport.Bundle{Name: b.Name, Namespace: b.Namespace, Owner: b.Owner, State: string(b.State)}
	if b.Known {
		row.Topics, row.Producers, row.Consumers = &b.Stats.Topics, &b.Stats.ProducerCount, &b.Stats.ConsumerCount
	}
	if s := BundleStats(snap, bundle); b.Known || s != &b.Stats {
		row.Now = loadreport.Of(s)
	}
	return row
}

// BundleStats returns a bundle's statistics. While they lag behind a surge, they have the traffic that the leader has
// sampled.
func BundleStats(snap *balance.Snapshot, bundle int) *event.NamespaceBundleStats {
	b := &snap.Bundles[bundle]
	if snap.History == nil {
		return &b.Stats
	}
	//lint:ignore SA1019 a 1.0.0 leader sets Covered
	if x, ok := snap.History.Surges[b.Name]; ok && !x.Covered {
		in, out, messages := x.Traffic[0], x.Traffic[1], x.Traffic[2]
		inbound := in / max(in+out, 1)
		return &event.NamespaceBundleStats{Topics: b.Stats.Topics, MsgThroughputIn: in, MsgThroughputOut: out,
			MsgRateIn: inbound * messages, MsgRateOut: (1 - inbound) * messages}
	}
	return &b.Stats
}

// Notes says what of the rows is estimated or missing, and says it once for brokers that are alike.
func (l *Load) Notes() (notes []string) {
	alike := map[string][]string{}
	for i, b := range l.Brokers {
		what := when(l.snap.Brokers[i].Estimated, "no load report yet, so utilization is estimated from metrics")
		if !b.Known || b.Trouble != "" {
			what = "no load data: " + cmp.Or(b.Trouble, "it has not reported yet")
		}
		alike[what] = append(alike[what], b.Name)
	}
	delete(alike, "")
	for _, what := range slices.Sorted(maps.Keys(alike)) {
		who := alike[what][0]
		if n := len(alike[what]); n > 1 {
			who = units.Count(n, "broker")
		}
		notes = append(notes, who+": "+what)
	}
	for _, why := range l.cycle.Frozen {
		notes = append(notes, why.Readable())
	}
	return notes
}
