package simulate

import (
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// BrokerTruth is how a broker is, whatever it reports.
type BrokerTruth struct {
	ID         string
	Up         bool // its process exists, even if it is frozen
	Running    bool // its process works
	Registered bool
	Leads      bool // it is the load manager's leader
	Reachable  bool // for clients

	LinkKbit float64  // what its link carries, in kbit/s
	CPU      float64  // what its process can get, in percent of one core
	Starved  float64  // the fraction of its CPU limit that it cannot get
	Full     Resource // what keeps it from serving its clients; "" = nothing. It needs Queues.Window.
}

// BundleTruth is how a bundle's clients fare.
type BundleTruth struct {
	Name, Namespace string
	Topics          []string // their names, which callers must not change
	Owner           string   // the broker that has it, even a frozen one; "" = none
	Connected       bool     // its clients are
	SlowConsumers   bool
	Stuck           loadstate.StuckKind // the fault of one of its topics; "" = none has any

	Demand  float64 // messages/s that its consumers are to receive
	Backlog float64 // messages that they have yet to receive, including those that producers still hold
}

// BrokerTruths returns all brokers, in the order in which they came.
func (c *Cluster) BrokerTruths() []BrokerTruth {
	all := make([]BrokerTruth, len(c.brokers))
	for i, b := range c.brokers {
		b.count()
		all[i] = BrokerTruth{ID: b.ID, Up: b.up, Running: b.alive(), Registered: b.registered, Leads: b == c.leader,
			Reachable: !b.unreachable, LinkKbit: b.NICKbit, CPU: b.usableCPU(), Starved: b.starved}
		if b.alive() && !b.unreachable {
			all[i].Full = b.full
		}
	}
	return all
}

// BundleTruths returns the bundles that have clients' topics, ordered by name. Each segment follows as an entry of its
// own, with the name of its bundle.
func (c *Cluster) BundleTruths() []BundleTruth {
	all := make([]BundleTruth, 0, len(c.bundles))
	for _, x := range c.flows() {
		if x.namespace == event.SystemNamespace || len(x.topics) == 0 {
			continue
		}
		t := BundleTruth{Name: c.bundleName(x.name), Namespace: x.namespace, Topics: x.topicNames(), Connected: x.served(),
			SlowConsumers: x.unread > 0, Demand: x.demand(c.Elapsed()).MsgOut}
		for _, s := range x.stuck {
			t.Stuck = max(t.Stuck, s.Kind)
		}
		if x.server != nil {
			x.server.count()
			t.Owner = x.server.ID
		}
		c.queueGap(x)
		t.Backlog = max(0, x.queue.MsgOut)
		all = append(all, t)
	}
	return all
}

// Outdated reports whether brokers will ignore an event of the channel, because its bundle already has that version.
func (c *Cluster) Outdated(bundle string, version int64) bool {
	d := c.records[bundle]
	return d != nil && d.VersionID >= version
}

// SystemOwners returns the broker that has each bundle of the system namespace, or "", by hash range. A bundle whose
// topics cannot be loaded has none.
func (c *Cluster) SystemOwners() map[event.Range]string {
	owners := map[event.Range]string{}
	for _, x := range c.sortedBundles() {
		if x.namespace != event.SystemNamespace {
			continue
		}
		if owners[x.keys] = ""; x.server != nil && (x.loaded() || x.server.frozen) {
			owners[x.keys] = x.server.ID
		}
	}
	return owners
}
