// Package loadtest builds snapshots whose broker reports agree with their bundles, for tests.
package loadtest

import (
	"fmt"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/settings"
	"github.com/ballast-lb/ballast/topics/event"
)

// Cluster describes brokers named b-0:8080, b-1:8080 and so on. Each MB/s costs 4% of a core, so 200 MB/s fill 8 cores.
type Cluster struct {
	Now        int64     // Unix ms
	Cores      []float64 // by broker
	NIC        []float64 // kbit/s
	Background []float64 // percent of a core
	Bundles    []balance.Bundle
}

// New returns empty brokers with the given cores and 10 Gbit/s.
func New(cores ...float64) *Cluster {
	return &Cluster{Now: 1_700_000_000_000, Cores: cores, NIC: slices.Repeat([]float64{1e7}, len(cores)),
		Background: make([]float64, len(cores))}
}

// ID returns the id of a broker.
func ID(broker int) string { return fmt.Sprintf("b-%d:8080", broker) }

// Add gives a broker a bundle of 4,096 hashes with mb MB/s in 1 kB messages, half inbound and half outbound.
func (c *Cluster) Add(namespace string, broker int, mb float64, topics int64) *Cluster {
	n := len(c.Bundles)
	c.Bundles = append(c.Bundles, balance.Bundle{Name: fmt.Sprintf("%s/0x%08x_0x%08x", namespace, n<<12, (n+1)<<12),
		Namespace: namespace, Owner: ID(broker), State: event.Owned, Known: true,
		Stats: event.NamespaceBundleStats{MsgThroughputIn: mb * 5e5, MsgThroughputOut: mb * 5e5, MsgRateIn: mb * 500,
			MsgRateOut: mb * 500, Topics: topics}})
	return c
}

// Snapshot returns the cluster with fresh reports and default settings.
func (c *Cluster) Snapshot() *balance.Snapshot {
	s := &balance.Snapshot{Now: c.Now, Settings: settings.Defaults(), Bundles: slices.Clone(c.Bundles),
		Load: make([]balance.BrokerLoad, len(c.Cores))}
	for i := range c.Cores {
		s.Load[i] = balance.BrokerLoad{Broker: ID(i), Heard: c.Now}
		s.Brokers = append(s.Brokers, balance.Broker{ID: ID(i), PersistentTopics: true, NonPersistentTopics: true,
			Load: &s.Load[i].Data, LoadHeard: c.Now})
	}
	s.Index()
	for i := range s.Bundles {
		if owner := s.Bundles[i].Owner; owner != "" {
			b := &s.Brokers[s.BrokerIndex(owner)]
			b.Bundles = append(b.Bundles, i)
		}
	}
	for i := range s.Brokers {
		var t load.Totals
		for _, k := range s.Brokers[i].Bundles {
			x := &s.Bundles[k].Stats
			t.MsgThroughputIn, t.MsgThroughputOut = t.MsgThroughputIn+x.MsgThroughputIn, t.MsgThroughputOut+x.MsgThroughputOut
			t.MsgRateIn, t.MsgRateOut = t.MsgRateIn+x.MsgRateIn, t.MsgRateOut+x.MsgRateOut
			t.Topics, t.BundleCount = t.Topics+x.Topics, t.BundleCount+1
		}
		cpu := c.Background[i] + 4*(t.MsgThroughputIn+t.MsgThroughputOut)/1e6
		load.UpdateBrokerLoad(s.Brokers[i].Load, event.SystemResourceUsage{
			CPU:          event.ResourceUsage{Usage: cpu, Limit: 100 * c.Cores[i]},
			BandwidthIn:  event.ResourceUsage{Usage: t.MsgThroughputIn / 125, Limit: c.NIC[i]},
			BandwidthOut: event.ResourceUsage{Usage: t.MsgThroughputOut / 125, Limit: c.NIC[i]},
		}, t, load.WeightsOf(s.Settings), 0, c.Now)
	}
	return s
}
