package simulate

import (
	"slices"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// Segment is a part of a scalable topic. It has counters and a backlog of its own, so its broker serves it like a
// bundle with one topic. It goes wherever its host goes, which is the bundle with the hash of its name.
type Segment struct {
	cluster.Segment
	Sealed bool

	flow   *bundle // not among Cluster.bundles
	stored float64 // bytes that it had received when it was last loaded
	busyAt int64   // Unix ms when it was created, or last too busy to be merged
}

// Owner returns the broker that has loaded the segment, or "".
func (s *Segment) Owner() string {
	if !s.flow.loaded() {
		return ""
	}
	return s.flow.server.ID
}

// segments returns those of all scalable topics.
func (c *Cluster) segments() (all []*Segment) {
	for _, t := range c.scalable {
		all = append(all, t.Segments...)
	}
	return all
}

// flows returns everything that brokers serve: the bundles, ordered by name, and then the segments.
func (c *Cluster) flows() []*bundle {
	all := slices.Clip(c.sortedBundles())
	for _, s := range c.segments() {
		all = append(all, s.flow)
	}
	return all
}

// holds reports whether the name of a topic or a segment belongs to the bundle.
func (b *bundle) holds(name string) bool {
	_, namespace := event.Topic(name)
	return b.segment == nil && b.namespace == namespace && b.keys.Contains(event.TopicHash(name))
}

// hostOf returns the bundle of a segment, or nil if its namespace does not exist.
func (c *Cluster) hostOf(segment string) *bundle {
	all := c.sortedBundles()
	if i := slices.IndexFunc(all, func(x *bundle) bool { return x.holds(segment) }); i >= 0 {
		return all[i]
	}
	return nil
}

// bundleName returns that of the bundle, or of the segment, that has a name.
func (c *Cluster) bundleName(name string) string {
	if cluster.IsSegment(name) {
		return c.hostOf(name).name
	}
	return name
}

// serveSegments gives a bundle's segments the server that it has.
func (c *Cluster) serveSegments(host *bundle) {
	for _, s := range c.segments() {
		if host.holds(s.flow.name) && s.flow.server != host.server {
			if host.server != nil {
				s.stored += s.flow.total.BytesIn // loading resets it
			}
			c.serve(s.flow, host.server)
		}
	}
}

// addUpSegments counts the segments of a statistics pass with their bundles.
func (b *broker) addUpSegments() {
	if b.parts = b.stats; len(b.c.scalable) == 0 {
		return
	}
	b.stats = nil
	for _, part := range b.parts {
		part.Bundle = b.c.bundleName(part.Bundle)
		i := slices.IndexFunc(b.stats, func(s event.NamedBundleStats) bool { return s.Bundle == part.Bundle })
		if i < 0 {
			b.stats = append(b.stats, part)
			continue
		}
		sum, s := &b.stats[i].Stats, part.Stats
		sum.MsgRateIn, sum.MsgThroughputIn = sum.MsgRateIn+s.MsgRateIn, sum.MsgThroughputIn+s.MsgThroughputIn
		sum.MsgRateOut, sum.MsgThroughputOut = sum.MsgRateOut+s.MsgRateOut, sum.MsgThroughputOut+s.MsgThroughputOut
		sum.ProducerCount, sum.ConsumerCount = sum.ProducerCount+s.ProducerCount, sum.ConsumerCount+s.ConsumerCount
		sum.Topics += s.Topics
		b.totals.BundleCount--
	}
}
