package simulate

import (
	"fmt"
	"slices"

	"github.com/ballast-lb/ballast/topics/event"
)

// Arrange puts a hash range on a broker at once, and its clients do not notice. It splits the bundles that reach
// beyond the range. A bundle that is not served, or a broker that is not running, is passed over. Nothing is
// published, so it is for a cluster that nobody follows.
func (c *Cluster) Arrange(bundle, id string) error {
	name, err := event.ParseBundle(bundle)
	if err != nil {
		return fmt.Errorf("arrange a bundle: %w", err)
	}
	to := c.brokerByID[id]
	if to == nil || !to.alive() || !to.registered || to.unreachable {
		return nil
	}
	c.cut(name.Namespace, name.Range.Lower)
	c.cut(name.Namespace, name.Range.Upper)
	for _, x := range c.namespaceBundles(name.Namespace) {
		if x.keys.Lower >= name.Range.Lower && x.keys.Upper <= name.Range.Upper && x.server != to && c.settled(x) {
			c.put(x, to)
		}
	}
	return nil
}

// settled reports whether a bundle is served, and not about to move.
func (c *Cluster) settled(x *bundle) bool {
	d := c.records[x.name]
	return x.served() && d != nil && d.State == event.Owned && d.DstBroker == x.server.ID
}

// put makes a broker the owner of a bundle whose topics are loaded, without loading them again.
func (c *Cluster) put(x *bundle, b *broker) {
	since, storage := x.since, c.storage
	c.setRecord(x.name, c.next(c.records[x.name], event.Owned, b.ID, ""))
	c.storage.NoLedgers, x.last = false, b
	c.serve(x, b)
	x.since, c.storage = since, storage
}

// cut makes a hash a boundary of a namespace's bundles.
func (c *Cluster) cut(namespace string, at uint32) {
	for _, x := range c.namespaceBundles(namespace) {
		if x.keys.Lower >= at || x.keys.Upper <= at || !c.settled(x) {
			continue
		}
		owner := x.server
		owner.count()
		low, high := x.divide(at)
		c.remove(x)
		c.setRecord(x.name, nil)
		for _, child := range []*bundle{low, high} {
			c.addBundle(child)
			c.put(child, owner)
		}
	}
}

func (c *Cluster) remove(x *bundle) {
	c.serve(x, nil)
	delete(c.bundles, x.name)
	c.ordered = nil
}

// SplitBusiest starts to split the busiest bundle of a namespace into halves of its topics, as Pulsar or an operator
// would. It does nothing if no served bundle has several topics.
func (c *Cluster) SplitBusiest(namespace string) error {
	var busiest *bundle
	for _, x := range c.namespaceBundles(namespace) {
		if len(x.topics) > 1 && c.settled(x) && (busiest == nil || x.traffic.MsgIn > busiest.traffic.MsgIn) {
			busiest = x
		}
	}
	if busiest == nil {
		return nil
	}
	return c.split(busiest.name, "flow_or_qps_equally_divide", nil, func(error) {}) // nobody waits for it
}

// DeleteNamespace deletes a namespace with its bundles and topics.
func (c *Cluster) DeleteNamespace(namespace string) {
	for _, x := range c.namespaceBundles(namespace) {
		c.remove(x)
		if d := c.records[x.name]; d != nil {
			c.write(d.DstBroker, x.name, nil)
		}
	}
	c.namespaces = slices.DeleteFunc(c.namespaces, func(name string) bool { return name == namespace })
}

// DeleteTopics deletes the last topic of each bundle of a namespace, with its traffic and its backlog.
func (c *Cluster) DeleteTopics(namespace string) {
	for _, x := range c.namespaceBundles(namespace) {
		last := len(x.topics) - 1
		if last < 0 {
			continue
		}
		if x.server != nil {
			x.server.count()
		}
		left := 1 - x.topicShare(last)
		for _, t := range []*Traffic{&x.traffic, &x.queue, &x.counted, &x.total, &x.listed} {
			*t = t.Times(left)
		}
		x.topics, x.names = x.topics[:last], nil
	}
}
