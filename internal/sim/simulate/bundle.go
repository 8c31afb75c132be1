package simulate

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/topics/event"
)

// bundle is a bundle and what it handled.
type bundle struct {
	name      string
	namespace string
	order     uint64 // its position in a broker's statistics
	keys      event.Range
	traffic   Traffic
	shape     Shape
	steady    bool    // the shape is constant
	portion   float64 // of the configured bundle; below 1 after a split
	topics    []Topic
	names     []string // of the topics, once somebody asked for them
	producers int
	consumers int
	schedule  schedule
	segment   *Segment // whose traffic this is; nil = it is a real bundle

	server   *broker // has its topics loaded; nil = nobody
	counted  Traffic // messages and bytes since countFrom
	total    Traffic // messages and bytes since its server loaded it
	queue    Traffic // messages and bytes that wait to be served; see Queues
	from     int64   // Unix ms
	since    int64   // Unix ms since when its server has it
	gapSince int64   // Unix ms since when its clients are cut off; -1 = they are served
	last     *broker // the last one that served it
	why      Cause   // why it is about to change its broker; "" = it is not

	gapQueued  int64      // Unix ms up to which queue has the traffic of that gap
	connection connection // of its clients; see Queues.KeepAlive
	offer      Traffic    // scratch of serveWindows: the part of queue that its clients offer
	unread     float64    // see SlowConsumers
	stall      Stall      // see SetStall

	listed Traffic          // total at the last statistics pass
	waited Waiting          // likewise
	stuck  map[string]Stuck // by topic

	// its last figures that cover a whole statistics pass of one broker, or the first ones
	told   event.NamespaceBundleStats
	toldAt int64 // Unix ms; 0 = there were none
}

// demand is the traffic its clients want to have handled.
func (b *bundle) demand(elapsed time.Duration) Traffic {
	if b.steady {
		return b.traffic
	}
	return b.shaped(elapsed)
}

// shaped is apart from demand, so that the steady case is inlined.
func (b *bundle) shaped(elapsed time.Duration) Traffic {
	if d, ok := b.shape.(DemandShape); ok {
		return d.Demand(elapsed).Times(b.portion)
	}
	return b.traffic.Times(factor(b.shape, elapsed))
}

// served says whether clients reach the bundle's topics.
func (b *bundle) served() bool { return b.loaded() && !b.server.unreachable && !b.connection.lost }

// loaded says whether a running broker has the bundle's topics loaded.
func (b *bundle) loaded() bool {
	if b.server == nil || !b.server.alive() {
		return false
	}
	storage := b.server.c.storage
	return !storage.NoLedgers || b.since < storage.since
}

// stats are the rates since the last call, and starts counting anew.
func (b *bundle) stats(now int64) event.NamespaceBundleStats {
	n := len(b.topics)
	producers, consumers := b.clients()
	s := event.NamespaceBundleStats{
		ProducerCount: int32(n * producers), ConsumerCount: int32(n * consumers), Topics: int64(n),
	}
	if seconds := float64(now-b.from) / 1000; seconds > 0 {
		s.MsgRateIn, s.MsgRateOut = b.counted.MsgIn/seconds, b.counted.MsgOut/seconds
		s.MsgThroughputIn, s.MsgThroughputOut = b.counted.BytesIn/seconds, b.counted.BytesOut/seconds
	}
	b.counted, b.from, b.listed = Traffic{}, now, b.total
	b.waited = b.server.c.waitingIn(b)
	return s
}

// addNamespaces makes the bundles of the configuration, in its order, and gives each its first owner.
func (c *Cluster) addNamespaces() {
	system := Namespace{Name: event.SystemNamespace, Bundles: make([]Bundle, max(0, cmp.Or(c.cfg.System, 4)))}
	for _, ns := range append([]Namespace{system}, c.cfg.Namespaces...) {
		c.namespaces = append(c.namespaces, ns.Name)
		for i, spec := range ns.Bundles {
			keys := evenRange(i, len(ns.Bundles))
			if spec.Range != "" {
				keys, _ = event.ParseRange(spec.Range) // checked before
			}
			b := &bundle{
				namespace: ns.Name, keys: keys, name: ns.Name + "/" + keys.String(),
				traffic: spec.Traffic, shape: spec.Shape, steady: spec.Shape == nil, topics: spec.topics(keys),
				producers: cmp.Or(spec.Producers, 1), consumers: cmp.Or(spec.Consumers, 1), gapSince: -1, portion: 1,
			}
			c.addBundle(b)
			c.assignFirst(b, spec.Owner)
		}
	}
	slices.Sort(c.namespaces)
}

func (c *Cluster) addBundle(b *bundle) {
	b.from, b.order = c.now, mix(hash(b.name)^c.cfg.Seed)
	c.bundles[b.name], c.ordered = b, nil
}

// topics are the topics as given, or of equal share and spread evenly over the range.
func (s Bundle) topics(keys event.Range) []Topic {
	if s.Topics != nil {
		return slices.Clone(s.Topics)
	}
	n := cmp.Or(s.NumTopics, 1)
	out := make([]Topic, n)
	size := uint64(keys.Upper-keys.Lower) + 1
	for i := range out {
		out[i] = Topic{Hash: keys.Lower + uint32((2*uint64(i)+1)*size/(2*uint64(n))), Share: 1}
		if i < len(s.Shares) {
			out[i].Share = s.Shares[i]
		}
	}
	return out
}

// divide makes the two halves of a bundle: topics by hash, traffic by their shares.
func (b *bundle) divide(at uint32) (low, high *bundle) {
	part := func(keys event.Range) *bundle {
		p := *b
		p.keys, p.name, p.topics, p.names = keys, b.namespace+"/"+keys.String(), nil, nil
		p.counted, p.total, p.server, p.gapSince, p.toldAt = Traffic{}, Traffic{}, nil, -1, 0
		p.connection = connection{}
		mine, all := 0.0, 0.0
		for _, t := range b.topics {
			all += t.Share
			if keys.Contains(t.Hash) {
				p.topics = append(p.topics, t)
				mine += t.Share
			}
		}
		p.traffic, p.queue, p.portion = Traffic{}, Traffic{}, 0
		if all > 0 {
			p.queue = b.queue.Times(mine / all)
			p.schedule.messages *= mine / all
			p.schedule.tracked *= mine / all
			p.traffic, p.portion = b.traffic.Times(mine/all), b.portion*mine/all
		}
		return &p
	}
	return part(event.Range{Lower: b.keys.Lower, Upper: at}), part(event.Range{Lower: at, Upper: b.keys.Upper})
}

// namespaceBundles are the bundles of a namespace in range order.
func (c *Cluster) namespaceBundles(namespace string) []*bundle {
	var out []*bundle
	for _, b := range c.bundles {
		if b.namespace == namespace {
			out = append(out, b)
		}
	}
	slices.SortFunc(out, func(a, b *bundle) int { return cmp.Compare(a.keys.Lower, b.keys.Lower) })
	return out
}

func (c *Cluster) bundleOf(name string) (*bundle, error) {
	if b, ok := c.bundles[name]; ok {
		return b, nil
	}
	if _, err := event.ParseBundle(name); err != nil {
		return nil, err
	}
	return nil, fmt.Errorf("bundle %s does not exist", name)
}
