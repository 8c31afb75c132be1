package brokerwatch

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/util/fetch"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// probeWindow is how long after a move its brokers are scraped.
	probeWindow = 2 * time.Minute
	// ScrapeShare bounds the cost: the pause after a scrape is at least this many times its duration.
	ScrapeShare = 40
	// coldWrite is how long the first write to a topic can take on a healthy broker, in ms.
	coldWrite = 2000
	// coldStart is how long a broker's metrics can show its first minute: they cover the last finished one, and
	// metricsBufferResponse keeps them for another.
	coldStart = 3 * time.Minute
	// relievedBelow is the fraction of a utilization near overload below which that load explains no latency any more.
	relievedBelow = 0.8
	// manyTopics is the number of topics from which a strained broker is not scraped. It renders about 15 kB for each.
	manyTopics = 1000
)

// impact follows publish latency and reconnects on a broker that took part in a move, for the guard.
type impact struct {
	first, moved time.Time // when its first and its last move began
	delivered    fetch.State[cluster.Counters]
	warned       bool
}

// currentLatency returns publishLatency, or 0 if a high reading has expired: it is old, or it may cover an overload
// that has ended. Brokers summarize latency per finished statistics period, so even a new reading can be from then.
func (b *probed) currentLatency(snap *balance.Snapshot, i int, now time.Time) float64 {
	latency, relieved := b.publishLatency(&snap.Brokers[i]), false
	if u, ok := snap.Brokers[i].Resources(); ok && snap.Settings != nil {
		near := NearOverload(snap)
		if Utilization(u) >= near {
			b.busy = now
		}
		relieved = Utilization(u) < relievedBelow*near && b.judged.Sub(b.busy) < probeWindow
	}
	if latency > placement.SlowLatency && (relieved || now.Sub(b.judged) > slowLife) {
		return 0
	}
	return latency
}

// publishLatency returns the latency that says whether a broker is slow. Topics that are being loaded or closed raise
// the 99th percentile of a healthy broker severalfold, so around its moves only the median can raise the result.
// On an idle broker the percentile is one cold write, which must not count when the broker has traffic again.
// On one that has just started, it shows how long the first topics took to load.
func (b *probed) publishLatency(broker *balance.Broker) float64 {
	s := b.counters.State()
	if !s.At.After(b.judged) {
		return b.latency
	}
	latency := max(s.Value.Latency, 0)
	if s.At.After(b.first) && s.At.Sub(b.moved) <= probeWindow && s.Value.Median > 0 {
		latency = max(min(latency, b.latency), s.Value.Median)
	}
	t, known := loadmodel.Reported(broker)
	idle := known && t.Idle()
	starting := broker.StartedAt > 0 && s.At.Sub(time.UnixMilli(broker.StartedAt)) < coldStart
	cold := idle && latency <= coldWrite || starting && cmp.Or(s.Value.Median, latency) <= coldWrite
	if cold && latency > placement.SlowLatency {
		latency = 0
	}
	b.latency, b.judged = latency, s.At
	return latency
}

// Busy reports whether a client bundle had traffic in the last observation. Only then is a move worth a scrape.
func (p *HealthMonitor) Busy(bundle string) bool {
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.snap == nil {
		return false
	}
	i := p.snap.BundleIndex(bundle)
	return i >= 0 && !event.IsSystem(p.snap.Bundles[i].Namespace) &&
		loadmodel.TrafficOf(&p.snap.Bundles[i].Stats).Bytes() > 0
}

// Moving announces that a bundle is about to move between brokers. It does not block.
func (p *HealthMonitor) Moving(now time.Time, bundle string, brokers ...string) {
	if !p.Busy(bundle) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, id := range brokers {
		i := p.snap.BrokerIndex(id)
		if i < 0 {
			continue
		}
		b := p.of(&p.snap.Brokers[i])
		if now.Sub(b.moved) > probeWindow {
			b.impact = impact{first: now}
		}
		b.moved = now
		p.scrape(id, now, 0)
	}
}

// Relieving announces that a broker is shedding load because it is overloaded or its clients are waiting.
func (p *HealthMonitor) Relieving(now time.Time, broker string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.snap == nil {
		return
	}
	if i := p.snap.BrokerIndex(broker); i >= 0 {
		p.of(&p.snap.Brokers[i]).relieved = now
	}
}

// spares reports whether a scrape would be a heavy burden: the broker is large and was strained.
func (p *HealthMonitor) spares(id string, now time.Time) bool {
	if p.snap == nil || p.snap.BrokerIndex(id) < 0 {
		return false
	}
	b, broker := p.brokers[id], &p.snap.Brokers[p.snap.BrokerIndex(id)]
	var topics int64
	for _, bundle := range broker.Bundles {
		topics += int64(p.snap.Bundles[bundle].Stats.Topics)
	}
	strained := now.Sub(b.busy) <= probeWindow || now.Sub(b.relieved) <= probeWindow
	return strained && topics >= manyTopics
}

// scrape reads a broker's metrics unless the last reading is younger than maxAge or than the configured interval.
func (p *HealthMonitor) scrape(id string, now time.Time, maxAge time.Duration) {
	if v := &p.brokers[id].counters; p.interval > 0 && !p.spares(id, now) {
		v.Refresh(&p.reads, now, max(maxAge, p.interval, ScrapeShare*v.State().Took),
			func(ctx context.Context) (cluster.Counters, error) {
				return p.read(cluster.WithClass(ctx, cluster.ClassMeasurement), id)
			})
	}
}

// TakeReadings scrapes the snapshot's brokers of recent moves when that is due, and returns the new readings, or nil.
// Each reading is returned once, so only the leader's own observations may call it.
func (p *HealthMonitor) TakeReadings(snap *balance.Snapshot, now time.Time) *cluster.Harm {
	p.mu.Lock()
	defer p.mu.Unlock()
	var readings []cluster.Clients
	for i := range snap.Brokers {
		id := snap.Brokers[i].ID
		b := p.brokers[id]
		if b == nil || now.Sub(b.moved) > probeWindow {
			continue
		}
		p.scrape(id, now, 0)
		s := b.counters.State()
		failed := s.Err != nil && !errors.Is(s.Err, cluster.ErrNotAdmitted)
		if failed && !b.warned {
			p.logger.Warn("cannot read a broker's metrics, so client latency and reconnects do not slow down its moves; "+
				"set ballastClientMetricsInterval=0s to stop trying", "broker", id, "error", s.Err)
		}
		b.warned = failed
		if s.At.After(b.delivered.At) {
			readings = append(readings, b.deliver(id, s))
		}
	}
	if readings == nil {
		return nil
	}
	return &cluster.Harm{At: now.UnixMilli(), Brokers: readings}
}

// deliver turns a scrape into a reading. Brokers summarize latency per finished statistics period, so a scrape up to
// the start of the first move shows the latency before it.
func (b *impact) deliver(id string, s fetch.State[cluster.Counters]) cluster.Clients {
	c := cluster.Clients{Broker: id, Latency: s.Value.Latency, Reconnects: -1, Baseline: !s.At.After(b.first)}
	last := b.delivered
	if opened := s.Value.Connections - last.Value.Connections; !last.At.IsZero() && last.Value.Connections >= 0 &&
		opened >= 0 {
		c.Reconnects = opened / s.At.Sub(last.At).Seconds()
	}
	b.delivered = s
	return c
}
