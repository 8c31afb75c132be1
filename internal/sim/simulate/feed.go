package simulate

import (
	"slices"

	"github.com/ballast-lb/ballast/topics/event"
)

// Demand is the traffic of one bundle of another cluster, such as a recorded one.
type Demand struct {
	Name       string
	Namespace  string
	Range      event.Range
	Owner      string
	Traffic    Traffic
	Topics     int        // apart from Largest, assumed to be equally busy and evenly spread over the range
	Largest    *Topic     // the busiest of them, with its fraction of the traffic; nil = unknown
	NextShares [3]float64 // fractions of the next busiest ones, where known; the simulation does not use them
	Producers  int        // of all topics together
	Consumers  int        // likewise
}

// Feed replaces the traffic of all bundles. Where the two clusters have split a namespace differently, traffic follows
// the topics' hashes. A range that no bundle covers becomes a bundle, on the demand's owner if that broker is running.
func (c *Cluster) Feed(demands []Demand) {
	for _, b := range c.brokers {
		b.count()
	}
	next := c.sortedBundles() // demands usually have the same order, which saves looking them up
	for _, x := range next {
		x.traffic, x.steady, x.topics = Traffic{}, true, x.topics[:0]
	}
	var byNamespace map[string][]*bundle // built on first use
	for i := range demands {
		d := &demands[i]
		for len(next) > 0 && next[0].name != d.Name && next[0].name < d.Name {
			next = next[1:]
		}
		if len(next) > 0 && next[0].name == d.Name {
			next[0].absorb(d)
			next = next[1:]
			continue
		}
		if x := c.bundles[d.Name]; x != nil {
			x.absorb(d)
			continue
		}
		if byNamespace == nil {
			byNamespace = map[string][]*bundle{}
			for _, x := range c.bundles {
				byNamespace[x.namespace] = append(byNamespace[x.namespace], x)
			}
		}
		covered := false
		for _, x := range byNamespace[d.Namespace] {
			if x.keys.Lower < d.Range.Upper && d.Range.Lower < x.keys.Upper {
				x.absorb(d)
				covered = true
			}
		}
		if !covered {
			c.createBundle(d)
		}
	}
	for _, x := range c.sortedBundles() {
		if len(x.names) != len(x.topics) {
			x.names = nil
		}
	}
}

// absorb adds the topics of a demand that lie in the bundle's range.
func (b *bundle) absorb(d *Demand) {
	if d.Topics == 0 {
		return
	}
	equal, rest, bytes := d.Topics, 1.0, 1+d.Traffic.Throughput()
	if t := d.Largest; t != nil && t.Share*float64(equal) > 1.5 { // among similar topics, the largest keeps changing
		if equal, rest = equal-1, 1-t.Share; b.keys.Contains(t.Hash) {
			b.topics = append(b.topics, Topic{Hash: t.Hash, Share: t.Share * bytes})
			b.traffic.add(&d.Traffic, t.Share)
		}
	}
	before, spacing := len(b.topics), (d.Range.Upper-d.Range.Lower)/uint32(equal)
	share := rest * bytes / float64(equal)
	for i := range uint32(equal) {
		if hash := d.Range.Lower + i*spacing + spacing/2; b.keys.Contains(hash) {
			b.topics = append(b.topics, Topic{Hash: hash, Share: share})
		}
	}
	b.traffic.add(&d.Traffic, rest*float64(len(b.topics)-before)/float64(equal))
	b.producers, b.consumers = (d.Producers+d.Topics/2)/d.Topics, (d.Consumers+d.Topics/2)/d.Topics
}

func (c *Cluster) createBundle(d *Demand) {
	if i, found := slices.BinarySearch(c.namespaces, d.Namespace); !found {
		c.namespaces = slices.Insert(c.namespaces, i, d.Namespace)
	}
	x := &bundle{name: d.Name, namespace: d.Namespace, keys: d.Range, steady: true, portion: 1, gapSince: -1}
	x.absorb(d)
	c.addBundle(x)
	owner := ""
	if b := c.brokerByID[d.Owner]; b != nil && b.alive() {
		owner = b.ID
	}
	c.assignFirst(x, owner)
}

// SetRegistry makes exactly these brokers run, without the delays of a start or a session timeout.
func (c *Cluster) SetRegistry(brokers []Broker) {
	wanted := map[*broker]bool{}
	for _, spec := range brokers {
		b := c.brokerByID[spec.ID]
		if b == nil {
			b = c.addBroker(spec)
		}
		if wanted[b] = true; !b.up {
			b.boot(0)
			b.resume()
		}
	}
	for _, b := range c.brokers {
		if b.up && !wanted[b] {
			b.end()
			c.deregister(b)
		}
	}
	if c.leader == nil {
		c.elect()
	}
}

// SetBackgrounds gives the brokers that exist the background load of their specs.
func (c *Cluster) SetBackgrounds(brokers []Broker) {
	for _, spec := range brokers {
		if b := c.brokerByID[spec.ID]; b != nil && b.Background != spec.Background {
			b.count()
			b.Background = spec.Background
		}
	}
}

// Demands returns the traffic that clients ask of each running broker.
func (c *Cluster) Demands() map[string]Traffic {
	all := make(map[string]Traffic, len(c.brokers))
	for _, b := range c.brokers {
		if b.registered && b.alive() {
			all[b.ID] = b.demand(c.Elapsed())
		}
	}
	return all
}

// SampleBalance is Sample with only the given background CPU, by broker id, in the loads and their ratios. The overhead
// that every real broker has would otherwise hide an imbalance. Peak includes all background load.
func (c *Cluster) SampleBalance(m Measure, backgroundCPU map[string]float64) Sample {
	peak, saved := 0.0, make([]Background, len(c.brokers))
	for i, b := range c.brokers {
		if b.registered && b.alive() {
			peak = max(peak, b.utilization())
		}
		saved[i], b.Background = b.Background, Background{CPU: backgroundCPU[b.ID]}
	}
	s := c.Sample(m)
	for i, b := range c.brokers {
		b.Background = saved[i]
	}
	s.Peak = peak
	return s
}

// Placement measures a given assignment of bundles exactly as a simulated cluster is measured.
type Placement struct {
	Config  Config // its settings, cost and policies are used
	bundles []bundle
	scratch scratch
}

// SampleBalance is Cluster.SampleBalance with each demand served by its owner.
func (p *Placement) SampleBalance(brokers []Broker, demands []Demand, m Measure,
	backgroundCPU map[string]float64) Sample {
	cfg := p.Config.withDefaults()
	c := &Cluster{cfg: cfg, settings: cfg.Settings, brokerByID: map[string]*broker{}, scratch: p.scratch}
	defer func() { p.scratch = c.scratch }()
	for _, spec := range brokers {
		b := c.addBroker(spec)
		b.up, b.registered = true, true
	}
	p.bundles = slices.Grow(p.bundles[:0], len(demands))[:len(demands)]
	for i := range demands {
		d, x := &demands[i], &p.bundles[i]
		if i == 0 || d.Namespace != demands[i-1].Namespace {
			c.namespaces = append(c.namespaces, d.Namespace)
		}
		if b := c.brokerByID[d.Owner]; b != nil {
			x.name, x.namespace, x.keys, x.steady = d.Name, d.Namespace, d.Range, true
			x.traffic, x.topics = Traffic{}, x.topics[:0]
			x.absorb(d)
			b.serving = append(b.serving, x)
		}
	}
	return c.SampleBalance(m, backgroundCPU)
}
