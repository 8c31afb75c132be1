package simulate

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

var _ cluster.Sampled = (*Embedded)(nil)

// Admission decides which brokers can be sampled, as that of the admin client does.
func (e *Embedded) Admission() *cluster.Admission { return &e.admission }

func (e *Embedded) askIfAdmitted(ctx context.Context, id string, f func(*Cluster) error) error {
	if err := e.admission.Of(id).Admit(ctx); err != nil {
		return err
	}
	return e.ask(ctx, f)
}

// ProcessCPU implements cluster.Sampled.
func (e *Embedded) ProcessCPU(ctx context.Context, id string) (used time.Duration, err error) {
	err = e.askIfAdmitted(ctx, id, func(c *Cluster) error {
		b, err := c.answering(id)
		if err == nil {
			b.count()
			used = time.Duration((b.cpu - b.hostCPU) / 100 * float64(time.Second))
		}
		return err
	})
	return used, err
}

// ActiveTopics implements cluster.Sampled. A topic is named BUNDLE#INDEX.
func (e *Embedded) ActiveTopics(ctx context.Context, id string) (active []cluster.ActiveTopic, err error) {
	err = e.askIfAdmitted(ctx, id, func(c *Cluster) error {
		b, err := c.answering(id)
		if err != nil {
			return err
		}
		batches := map[string]float64{}
		for _, ns := range c.cfg.Namespaces {
			batches[ns.Name] = ns.Batch
		}
		for _, s := range b.stats {
			x := c.bundles[s.Bundle]
			for i := 0; x != nil && i < len(x.topics); i++ {
				k := x.topicShare(i)
				active = append(active, cluster.ActiveTopic{Topic: s.Bundle + "#" + strconv.Itoa(i), Bundle: s.Bundle,
					Rates: cluster.Rates{k * s.Stats.MsgThroughputIn, k * s.Stats.MsgThroughputOut,
						k * (s.Stats.MsgRateIn + s.Stats.MsgRateOut)}, Profile: cluster.TopicProfile{Batch: batches[x.namespace]}})
			}
		}
		return nil
	})
	return active, err
}

// TopicCounters implements cluster.Sampled.
func (e *Embedded) TopicCounters(ctx context.Context, id, topic string) (out *cluster.TopicCounters, err error) {
	err = e.askIfAdmitted(ctx, id, func(c *Cluster) error {
		b, err := c.answering(id)
		name, index, _ := strings.Cut(topic, "#")
		i, _ := strconv.Atoi(index)
		if x := c.bundles[name]; err == nil && x != nil && x.server == b && i < len(x.topics) {
			b.count()
			t := x.total.Times(x.topicShare(i))
			out = &cluster.TopicCounters{Producers: x.producers,
				Totals: cluster.Rates{t.BytesIn, t.BytesOut, t.MsgIn + t.MsgOut}}
		}
		return err
	})
	return out, err
}

// topicShare is a topic's fraction of its bundle's traffic.
func (b *bundle) topicShare(topic int) float64 {
	total := 0.0
	for _, t := range b.topics {
		total += t.Share
	}
	return b.topics[topic].Share / max(total, 1e-12)
}
