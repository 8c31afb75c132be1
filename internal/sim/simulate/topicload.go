package simulate

import (
	"context"

	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// TopicLoads divides the bundles of a broker's last statistics pass among their topics.
func (e *Embedded) TopicLoads(ctx context.Context, id string) (out []cluster.TopicLoad, err error) {
	err = e.ask(ctx, func(c *Cluster) error {
		b, err := c.answering(id)
		if err != nil {
			return err
		}
		for _, s := range b.stats {
			out = append(out, c.topicLoads(s)...)
		}
		return nil
	})
	return out, err
}

// topicLoads finds the topics by range, because the bundle may have been split since it was measured.
func (c *Cluster) topicLoads(s event.NamedBundleStats) (out []cluster.TopicLoad) {
	name, err := event.ParseBundle(s.Bundle)
	if err != nil {
		return nil
	}
	parts := []*bundle{c.bundles[s.Bundle]}
	if parts[0] == nil {
		parts = c.namespaceBundles(name.Namespace)
	}
	var topics []Topic
	total := 0.0
	for _, part := range parts {
		for _, t := range part.topics {
			if name.Range.Contains(t.Hash) {
				topics, total = append(topics, t), total+t.Share
			}
		}
	}
	for _, t := range topics {
		k := t.Share / max(total, 1e-12)
		out = append(out, cluster.TopicLoad{Namespace: name.Namespace, Hash: t.Hash, Stats: event.NamespaceBundleStats{
			MsgRateIn: k * s.Stats.MsgRateIn, MsgRateOut: k * s.Stats.MsgRateOut, Topics: 1,
			MsgThroughputIn: k * s.Stats.MsgThroughputIn, MsgThroughputOut: k * s.Stats.MsgThroughputOut}})
	}
	return out
}
