package simulate

import (
	"encoding/json"
	"maps"
	"slices"
	"sync"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/topics"
	"github.com/ballast-lb/ballast/topics/event"
)

// views are the table views of the two load topics that the leader decides from.
type views struct {
	load map[string]loadEntry
	top  map[string]topEntry
}

type loadEntry struct {
	data  event.BrokerLoadData
	heard int64
}

// topEntry decodes a broker's top bundles on first use; most reports are replaced before anything reads them.
type topEntry func() ([]event.BundleLoad, bool)

func (v *views) reset() {
	v.load, v.top = map[string]loadEntry{}, map[string]topEntry{}
}

// take folds one message. What cannot be read is left out, as a broker leaves it out.
func (v *views) take(now int64, topic, key string, payload []byte) {
	switch topic {
	case topics.BrokerLoadData:
		delete(v.load, key)
		if d := event.NewBrokerLoadData(); len(payload) > 0 && d.UnmarshalJSON(payload) == nil {
			v.load[key] = loadEntry{d, now}
		}
	case topics.TopBundles:
		v.top[key] = sync.OnceValues(func() ([]event.BundleLoad, bool) {
			d := event.NewTopBundlesLoadData()
			if len(payload) == 0 || json.Unmarshal(payload, &d) != nil {
				return nil, false
			}
			return d.TopBundlesLoadData, true
		})
	}
}

// Snapshot is the cluster as its own leader sees it: load data as published, ownership as on the log.
func (c *Cluster) Snapshot() *balance.Snapshot { return c.snapshotWithout("") }

func (c *Cluster) emptySnapshot() *balance.Snapshot {
	s := &balance.Snapshot{Now: c.now, Cluster: c.cfg.Name, Version: c.cfg.Version, Policies: c.cfg.Policies,
		Settings: c.settings}
	if c.leader != nil {
		s.Leader = c.leader.ID
	}
	return s
}

// snapshotWithout leaves a broker out of the registry.
func (c *Cluster) snapshotWithout(exclude string) *balance.Snapshot {
	if c.stored() {
		return c.latest()
	}
	s := c.emptySnapshot()
	s.Bundles = make([]balance.Bundle, 0, len(c.recorded))
	for _, name := range c.recorded {
		b := bundleOfRecord(name, c.records[name])
		if x := c.bundles[name]; x != nil && x.toldAt > 0 {
			b.Stats, b.Known, b.MeasuredAt, b.MeasuredOver = x.told, true, x.toldAt, 1000*c.settings.StatsUpdateFrequencyInSecs
			if x.server != nil && x.server.ID == b.Owner {
				b.OwnerSince = x.since
			}
		}
		s.Bundles = append(s.Bundles, b)
	}
	for _, b := range c.registered() {
		if b.ID != exclude {
			s.Brokers = append(s.Brokers, c.registration(b))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(c.views.load)) {
		e := c.views.load[id]
		l := balance.BrokerLoad{Broker: id, Data: e.data, Heard: e.heard}
		if top, ok := c.views.top[id]; ok {
			l.TopBundles, l.HasTop = top()
		}
		s.Load = append(s.Load, l)
	}
	s.Index()
	for i := range s.Brokers {
		b := &s.Brokers[i]
		if j := s.LoadIndex(b.ID); j >= 0 {
			b.Load, b.LoadHeard = &s.Load[j].Data, s.Load[j].Heard
		}
	}
	for i := range s.Bundles {
		if j := s.BrokerIndex(s.Bundles[i].Owner); j >= 0 {
			s.Brokers[j].Bundles = append(s.Brokers[j].Bundles, i)
		}
	}
	return s
}

// registration is what the registry says about a broker.
func (c *Cluster) registration(b *broker) balance.Broker {
	return balance.Broker{ID: b.ID, Version: b.Version, LoadManager: c.cfg.Kind.class(), StartedAt: b.startedAt,
		PersistentTopics: c.settings.EnablePersistentTopics, NonPersistentTopics: c.settings.EnableNonPersistentTopics}
}

// bundleOfRecord is a bundle as its record tells: the owner is who serves it or is asked to.
func bundleOfRecord(name string, d *event.ServiceUnitStateData) balance.Bundle {
	b := balance.Bundle{Name: name, Namespace: event.NamespaceOf(name), State: d.State}
	switch d.State {
	case event.Owned, event.Assigning, event.Releasing:
		b.Owner = d.DstBroker
	case event.Splitting:
		b.Owner = d.SourceBroker
	}
	return b
}
