package simulate

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/ballast-lb/ballast/internal/model/cluster"
)

// Queues makes overload hurt: the traffic that a broker cannot handle waits, moves with its bundle, and is served as
// soon as there is room. Without it, that traffic is never sent. As on real brokers, writes get through and deliveries
// fall behind, until the writes alone no longer fit.
type Queues struct {
	// LinkDelay is what a full link adds to every request. 0 is a link that drops packets instead of queueing them.
	LinkDelay time.Duration
	// Stall is how long the threads of a broker with a queue take to react, as if it were starved of CPU.
	Stall time.Duration

	// Window is how many messages of a topic its producers, and its consumers, have in flight at most; 0 = any number.
	Window int
	// KeepAlive is how long clients take to notice that their broker is silent. With it, they also back off between
	// their attempts to reconnect. 0 = they are back as soon as a broker has loaded their topic.
	KeepAlive time.Duration
}

const (
	// calmPing is how long a broker takes for a trivial request.
	calmPing = 4 * time.Millisecond
	// intake is how much of a topic's queue its broker holds, in seconds of traffic. The rest waits in the producers.
	intake = 5
)

// serveQueues reduces what each bundle wants for some seconds to what the broker can handle, queues the rest, and
// returns the sum.
func (b *broker) serveQueues(seconds float64) (served Traffic) {
	if b.unreachable {
		clear(b.wanted)
		return Traffic{}
	}
	if b.c.cfg.Queues.Window > 0 {
		return b.serveWindows(seconds)
	}
	scaled := func(t Traffic, in, out float64) Traffic {
		return Traffic{MsgIn: in * t.MsgIn, BytesIn: in * t.BytesIn, MsgOut: out * t.MsgOut, BytesOut: out * t.BytesOut,
			CPU: in * t.CPU, Copies: in * t.Copies}
	}
	var all Traffic
	for i, x := range b.serving {
		b.wanted[i] = x.schedule.deliver(b.wanted[i], b.counted, seconds)
		b.wanted[i].add(&x.queue, 1/seconds)
		all.add(&b.wanted[i], 1)
	}
	in, out := b.handled(scaled(all, 1, 0)), 1.0
	if b.handled(all) < 1 {
		out = 0
		for step := 0.5; step > 1e-4; step /= 2 {
			if b.handled(scaled(all, in, out+step)) == 1 {
				out += step
			}
		}
	}
	for i, x := range b.serving {
		x.queue, b.wanted[i] = scaled(b.wanted[i], 1-in, 1-out).Times(seconds), scaled(b.wanted[i], in, out)
	}
	return scaled(all, in, out)
}

// queued reports whether any of the broker's bundles has a queue.
func (b *broker) queued() bool {
	for _, x := range b.serving {
		if x.queue.MsgIn+x.queue.MsgOut >= 1 {
			return true
		}
	}
	return false
}

// linkDelay is what the link of a broker with a queue adds to a request: nothing if it runs out of CPU first.
func (b *broker) linkDelay() time.Duration {
	cpu, in, out := b.work(b.demand(b.c.Elapsed()))
	if cpu/(100*b.Cores) > max(in, out)/b.NICKbit {
		return 0
	}
	return b.c.cfg.Queues.LinkDelay
}

// Wait returns how long the messages of the bundle that is furthest behind wait, at the rate of its clients.
func (c *Cluster) Wait() time.Duration {
	longest := 0.0
	for _, x := range c.flows() {
		if x.server != nil {
			x.server.count()
		}
		rate := x.demand(c.Elapsed())
		if rate.MsgIn == 0 {
			continue
		}
		longest = max(longest, x.queue.MsgIn/rate.MsgIn, x.queue.MsgOut/max(rate.MsgOut, rate.MsgIn))
		if x.gapSince >= 0 {
			longest = max(longest, float64(c.now-x.gapSince)/1000)
		}
	}
	return time.Duration(longest * float64(time.Second))
}

// Demand returns the bytes/s, in and out, that a broker's clients ask for now, or an error if it is unknown.
func (c *Cluster) Demand(id string) (float64, error) {
	b, err := c.known(id)
	if err != nil {
		return 0, fmt.Errorf("read a broker's demand: %w", err)
	}
	return b.demand(c.Elapsed()).Throughput(), nil
}

// SetLink changes the speed of a broker's link, in kbit/s. With loadBalancerOverrideBrokerNicSpeedGbps, it goes on
// reporting the same speed.
func (c *Cluster) SetLink(id string, kbit float64) error {
	b, err := c.known(id)
	if err != nil {
		return fmt.Errorf("set a link's speed: %w", err)
	}
	b.count()
	b.NICKbit = kbit
	return nil
}

// Probes returns the cluster as a prober sees it, or nil if it has no Queues.
func (e *Embedded) Probes(ctx context.Context) (p cluster.Probed, err error) {
	err = e.ask(ctx, func(c *Cluster) error {
		if c.cfg.Queues != nil {
			p = probed{e}
		}
		return nil
	})
	return p, err
}

type probed struct{ *Embedded }

func (p probed) Ping(ctx context.Context, id string) (took time.Duration, err error) {
	err = p.ask(ctx, func(c *Cluster) error {
		b, err := c.answering(id)
		if err != nil {
			return err
		}
		took = calmPing
		if b.count(); b.queued() {
			took += b.linkDelay() + c.cfg.Queues.Stall
		}
		return nil
	})
	return took, err
}

func (p probed) ProbePort(ctx context.Context, id string) (took cluster.PortTimes, err error) {
	took.RoundTrip = calmPing / 4
	err = p.ask(ctx, func(c *Cluster) error {
		b, err := c.answering(id)
		if err == nil && b.queued() {
			took.RoundTrip, took.Stall = took.RoundTrip+b.linkDelay(), c.cfg.Queues.Stall
		}
		return err
	})
	return took, err
}

func (p probed) TopicFlow(ctx context.Context, id, topic string) (flow *cluster.TopicFlow, err error) {
	err = p.withTopic(ctx, id, topic, func(t *LiveTopic) { flow = &t.Flow })
	return flow, err
}

func (p probed) TopicWrites(ctx context.Context, id, topic string) (writes *cluster.TopicWrites, err error) {
	err = p.withTopic(ctx, id, topic, func(t *LiveTopic) { writes = &t.Writes })
	return writes, err
}

// withTopic passes on the topic BUNDLE#INDEX, if a broker owns it.
func (p probed) withTopic(ctx context.Context, id, topic string, do func(*LiveTopic)) error {
	return p.ask(ctx, func(c *Cluster) error {
		b, err := c.answering(id)
		name, index, _ := strings.Cut(topic, "#")
		i, _ := strconv.Atoi(index)
		if x := c.bundles[name]; err == nil && x != nil && x.server == b && i < len(x.topics) {
			do(c.liveTopic(x, i))
		}
		return err
	})
}
