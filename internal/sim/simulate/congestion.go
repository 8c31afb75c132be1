package simulate

import "fmt"

// Resource is a part of a broker that can be full.
type Resource string

// The resources.
const (
	Link Resource = "link"
	CPU  Resource = "CPU"
)

const (
	// windowTime is how long clients take to send a whole window again, in seconds.
	windowTime = 0.25
	// writeShare is the most that writes get of a full broker, because bookies and consumers have separate connections.
	writeShare = 0.6
)

// Storage is the condition of the bookies and the metadata store. The zero value is healthy.
type Storage struct {
	// Shortfall is the fraction of the producers' messages that cannot be written for now, from 0 to 1.
	Shortfall float64
	// NoLedgers means that a topic cannot be loaded. Those that are loaded go on.
	NoLedgers bool
}

// storage is a Storage and the Unix ms since when it has held.
type storage struct {
	Storage
	since int64
}

// SetStorage changes the condition of the storage. It needs Queues.Window.
func (c *Cluster) SetStorage(s Storage) {
	for _, b := range c.brokers {
		b.count()
	}
	c.storage = storage{s, c.now}
}

// Starve takes a fraction of its CPU away from a broker, as a throttled container loses it: the broker goes on
// reporting its whole limit. 0 ends that.
func (c *Cluster) Starve(id string, fraction float64) error {
	b, err := c.known(id)
	if err != nil {
		return fmt.Errorf("starve a broker: %w", err)
	}
	b.count()
	b.starved = fraction
	return nil
}

// usableCPU is what the broker's process can get, in percent of one core.
func (b *broker) usableCPU() float64 { return 100 * b.Cores * (1 - b.starved) }

// SlowConsumers makes the consumers of a namespace leave a fraction of its new messages unread, for lack of permits.
// 0 ends that. It needs Queues.Window.
func (c *Cluster) SlowConsumers(namespace string, fraction float64) {
	for _, x := range c.namespaceBundles(namespace) {
		if x.server != nil {
			x.server.count()
		}
		x.unread = fraction
	}
}

// serveWindows is serveQueues for clients with a window. Everything in flight shares the broker first come, first
// served, so a backlog delays its neighbors by as long as its window takes, however large it is.
func (b *broker) serveWindows(seconds float64) (served Traffic) {
	var writes, deliveries Traffic
	for i, x := range b.serving {
		if !x.served() {
			b.wanted[i] = Traffic{} // queueGap has its demand
			continue
		}
		b.wanted[i] = x.schedule.deliver(b.wanted[i], b.counted, seconds)
		x.queue.add(&b.wanted[i], seconds)
		x.offer = x.queue.inbound().limited(b.offered(x, x.queue.MsgIn, b.wanted[i].MsgIn, b.c.storage.Shortfall, seconds))
		writes.add(&x.offer, 1/seconds)
	}
	copies := writes.Copies / max(writes.BytesIn, 1e-9) // further ones make writes a larger part of the work
	written := b.handled(writes.Times((1 + copies/2) / (1 + copies) / writeShare))
	for i, x := range b.serving {
		if !x.served() {
			continue
		}
		demand := b.wanted[i]
		b.wanted[i] = x.offer.Times(written / seconds)
		x.queue.add(&x.offer, -written)
		stored := x.queue.MsgOut - x.queue.MsgIn*x.traffic.MsgOut/max(x.traffic.MsgIn, 1e-9)
		x.offer = x.queue.outbound().limited(b.offered(x, stored, demand.MsgOut, x.unread, seconds))
		deliveries.add(&x.offer, 1/seconds)
	}
	writes = writes.Times(written)
	delivered := b.fitting(writes, deliveries)
	for i, x := range b.serving {
		if x.served() {
			b.wanted[i].add(&x.offer, delivered/seconds)
			x.queue.add(&x.offer, -delivered)
		}
	}
	served = writes.Plus(deliveries.Times(delivered))
	if b.full = ""; delivered < 1 {
		b.full = b.scarcest(served)
	}
	return served
}

// offered returns how many of the waiting messages a bundle's clients offer to the broker in some seconds: the new
// ones at their rate and a window of older ones, or only a part of the new ones if there is a shortfall.
func (b *broker) offered(x *bundle, waiting, rate, shortfall, seconds float64) float64 {
	fresh := rate * seconds
	if shortfall > 0 {
		return max(0, min(waiting, fresh*(1-shortfall)))
	}
	window := float64(b.c.cfg.Queues.Window * len(x.topics))
	return max(0, min(waiting, fresh+min(waiting-fresh, window)*min(1, seconds/windowTime)))
}

// fitting returns the fraction of some traffic that the broker can handle besides other traffic.
func (b *broker) fitting(besides, t Traffic) (fraction float64) {
	if b.handled(besides.Plus(t)) == 1 {
		return 1
	}
	for step := 0.5; step > 1e-5; step /= 2 {
		if b.handled(besides.Plus(t.Times(fraction+step))) == 1 {
			fraction += step
		}
	}
	return fraction
}

// scarcest returns the resource of which some traffic takes the largest part.
func (b *broker) scarcest(t Traffic) Resource {
	cpu, in, out := b.work(t)
	if b.NICKbit > 0 && max(in, out)/b.NICKbit > cpu/b.usableCPU() {
		return Link
	}
	return CPU
}

func (t Traffic) inbound() Traffic {
	return Traffic{MsgIn: t.MsgIn, BytesIn: t.BytesIn, CPU: t.CPU, Copies: t.Copies}
}

func (t Traffic) outbound() Traffic { return Traffic{MsgOut: t.MsgOut, BytesOut: t.BytesOut} }

// limited returns the part of the traffic that has so many messages.
func (t Traffic) limited(messages float64) Traffic {
	if all := t.MsgIn + t.MsgOut; all > 0 {
		return t.Times(messages / all)
	}
	return Traffic{}
}

// queueGap adds to a bundle's queue what its producers have held back since they were cut off, or since the last call.
func (c *Cluster) queueGap(x *bundle) {
	if c.cfg.Queues == nil || x.gapSince < 0 {
		return
	}
	seconds := float64(c.now-max(x.gapSince, x.gapQueued)) / 1000
	x.queue, x.gapQueued = x.queue.Plus(x.demand(c.Elapsed()).Times(seconds)), c.now
}
