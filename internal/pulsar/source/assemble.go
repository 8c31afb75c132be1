package source

import (
	"slices"
	"strings"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/policy"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// Heard is the latest value of a key and when it was heard, by our clock.
type Heard[T any] struct {
	Key       string
	Value     T
	At        int64 // Unix ms
	Estimated bool  // filled in from metrics, not published by the broker
}

// statsPass is how often brokers measure, in ms: what their rates are averages over.
func statsPass(s *settings.Settings) int64 {
	if s == nil {
		return 0
	}
	return 1000 * s.StatsUpdateFrequencyInSecs
}

// assign writes the owner into a bundle.
func assign(b *balance.Bundle, o *cluster.Ownership) {
	if b.Name == "" {
		b.Name, b.Namespace = o.Bundle, event.NamespaceOf(o.Bundle)
	}
	b.Owner, b.OwnerSince, b.Heading, b.State = o.Owner, o.Since, o.To, o.State
}

// Inputs is what a snapshot is assembled from. Slices may be in any order.
type Inputs struct {
	Now      int64 // Unix ms
	Cluster  string
	Version  string
	Leader   string
	Brokers  []balance.Broker // the registry
	Load     []Heard[event.BrokerLoadData]
	Top      []Heard[event.TopBundlesLoadData]
	Owners   []cluster.Ownership
	Policies *policy.Set
	Settings *settings.Settings
}

// head is the snapshot but for its bundles. It orders everything by name, so that the same inputs give the same
// snapshot. Brokers' clocks may be off, so UpdatedAt becomes the time of hearing.
func head(in Inputs) *balance.Snapshot {
	snap := &balance.Snapshot{Now: in.Now, Cluster: in.Cluster, Version: in.Version, Leader: in.Leader,
		Brokers: slices.Clone(in.Brokers), Policies: in.Policies, Settings: in.Settings}
	slices.SortFunc(snap.Brokers, func(a, b balance.Broker) int { return strings.Compare(a.ID, b.ID) })
	snap.Load = loadEntries(in)
	snap.Index()
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		b.Bundles = nil
		if at := snap.LoadIndex(b.ID); at >= 0 {
			l := &snap.Load[at]
			b.Load, b.LoadHeard, b.Estimated = &l.Data, l.Heard, l.Estimated
		}
	}
	return snap
}

func loadEntries(in Inputs) []balance.BrokerLoad {
	top := make(map[string]Heard[event.TopBundlesLoadData], len(in.Top))
	for _, t := range in.Top {
		top[t.Key] = t
	}
	out := make([]balance.BrokerLoad, 0, len(in.Load))
	for _, l := range in.Load {
		entry := balance.BrokerLoad{Broker: l.Key, Data: l.Value, Heard: l.At, Estimated: l.Estimated}
		entry.Data.UpdatedAt = l.At
		if t, ok := top[l.Key]; ok {
			entry.TopBundles, entry.HasTop = t.Value.TopBundlesLoadData, true
		}
		out = append(out, entry)
	}
	slices.SortFunc(out, func(a, b balance.BrokerLoad) int { return strings.Compare(a.Broker, b.Broker) })
	return out
}
