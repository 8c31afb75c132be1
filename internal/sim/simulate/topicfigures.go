package simulate

import (
	"fmt"
	"slices"

	"github.com/ballast-lb/ballast/topics/event"
)

// TopicFigures are what a broker tells of one topic.
type TopicFigures struct {
	Name    string // persistent://tenant/ns/name, or a segment's
	Bundle  string
	Stats   event.NamespaceBundleStats // of the last statistics pass: the topic's part of its bundle
	Counted Traffic                    // messages and bytes since the broker loaded it
	Since   int64                      // Unix ms when its clients connected

	Listed   Traffic // Counted at ListedAt
	ListedAt int64   // Unix ms of the last statistics pass, or else when it was loaded
	Waited   Waiting // at ListedAt
	Stuck    Stuck
	Fragile  bool // see Config.Fragile
}

// TopicFigures are those of all topics that a broker serves. The topics of a bundle have equal parts of what it does.
func (c *Cluster) TopicFigures(id string) ([]TopicFigures, error) {
	b, err := c.answering(id)
	if err != nil {
		return nil, err
	}
	b.count()
	last := make(map[string]event.NamespaceBundleStats, len(b.parts))
	for _, s := range b.parts {
		last[s.Bundle] = s.Stats
	}
	var out []TopicFigures
	for _, x := range b.serving {
		for _, name := range x.topicNames() {
			out = append(out, x.topicFigures(name, last[x.name]))
		}
	}
	return out, nil
}

// topicFigures returns those of one topic, given the bundle's last statistics.
func (b *bundle) topicFigures(name string, s event.NamespaceBundleStats) TopicFigures {
	part := 1 / float64(len(b.topicNames()))
	s.MsgRateIn, s.MsgRateOut = s.MsgRateIn*part, s.MsgRateOut*part
	s.MsgThroughputIn, s.MsgThroughputOut = s.MsgThroughputIn*part, s.MsgThroughputOut*part
	producers, consumers := b.clients()
	s.ProducerCount, s.ConsumerCount, s.Topics = int32(producers), int32(consumers), 1
	return TopicFigures{Name: name, Bundle: b.server.c.bundleName(b.name), Stats: s, Counted: b.total.Times(part),
		Since: max(b.since, b.connection.since), Listed: b.listed.Times(part), ListedAt: b.from, Waited: b.waited.part(part),
		Stuck: b.stuck[name], Fragile: slices.Contains(b.server.c.cfg.Fragile, name)}
}

// figuresOf returns those of one topic of a bundle that has a server.
func (b *bundle) figuresOf(topic int) TopicFigures {
	var last event.NamespaceBundleStats
	for _, s := range b.server.parts {
		if s.Bundle == b.name {
			last = s.Stats
		}
	}
	return b.topicFigures(b.topicNames()[topic], last)
}

// topicNames are names for the bundle's topics that lie in its range.
func (b *bundle) topicNames() []string {
	for i := 0; len(b.names) < len(b.topics); i++ {
		if name := fmt.Sprintf("persistent://%s/topic-%d", b.namespace, i); b.keys.Contains(event.TopicHash(name)) {
			b.names = append(b.names, name)
		}
	}
	return b.names
}
