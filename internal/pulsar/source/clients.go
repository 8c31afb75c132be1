package source

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/util/fetch"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// probeWindow is how long after a move its brokers are scraped.
	probeWindow = 2 * time.Minute
	// probeShare bounds the cost: the pause after a scrape is at least this many times its duration.
	probeShare = 40
)

// ClientProbe reads publish latency and reconnect rates for the guard, only of brokers that recently took part in a
// move of a bundle with traffic. It never measures load. A nil probe reads nothing. It is safe for concurrent use.
type ClientProbe struct {
	read     func(ctx context.Context, broker string) (cluster.Counters, error)
	interval time.Duration
	logger   *slog.Logger
	reads    fetch.Group

	mu      sync.Mutex
	snap    *balance.Snapshot // of the last observation
	brokers map[string]*probed
}

type probed struct {
	first, moved time.Time // when its first and its last move began
	counters     fetch.Value[cluster.Counters]
	delivered    fetch.State[cluster.Counters]
	warned       bool
}

// NewClientProbe returns a probe that scrapes a broker at most once per interval, or nil if interval is 0.
func NewClientProbe(read func(ctx context.Context, broker string) (cluster.Counters, error), interval time.Duration,
	logger *slog.Logger) *ClientProbe {
	if interval <= 0 {
		return nil
	}
	return &ClientProbe{read: read, interval: interval, logger: logger, brokers: map[string]*probed{}}
}

// Close cancels the scrapes in flight and waits for them.
func (p *ClientProbe) Close() {
	if p != nil {
		p.reads.Close()
	}
}

// Moving announces that a bundle is about to move between brokers. It does not block.
func (p *ClientProbe) Moving(now time.Time, bundle string, brokers ...string) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.snap == nil {
		return
	}
	if i := p.snap.BundleIndex(bundle); i < 0 || event.IsSystem(p.snap.Bundles[i].Namespace) ||
		loadmodel.TrafficOf(&p.snap.Bundles[i].Stats).Bytes() == 0 {
		return
	}
	for _, id := range brokers {
		if id == "" {
			continue
		}
		if p.brokers[id] == nil {
			p.brokers[id] = &probed{first: now}
		}
		p.brokers[id].moved = now
		p.scrape(id, now)
	}
}

func (p *ClientProbe) scrape(id string, now time.Time) {
	v := &p.brokers[id].counters
	v.Refresh(&p.reads, now, max(p.interval, probeShare*v.State().Took),
		func(ctx context.Context) (cluster.Counters, error) { return p.read(ctx, id) })
}

// observe starts the scrapes that are due, sets the known latencies in the snapshot and returns the new readings.
func (p *ClientProbe) observe(snap *balance.Snapshot, now time.Time, standby bool) *cluster.Harm {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.snap = snap
	maps.DeleteFunc(p.brokers, func(id string, b *probed) bool {
		return standby || now.Sub(b.moved) > probeWindow || snap.BrokerIndex(id) < 0
	})
	var readings []cluster.Clients
	for i := range snap.Brokers {
		id := snap.Brokers[i].ID
		b := p.brokers[id]
		if b == nil {
			continue
		}
		p.scrape(id, now)
		s := b.counters.State()
		if s.Err != nil && !b.warned {
			p.logger.Warn("cannot read a broker's metrics, so client latency and reconnects do not slow down its moves; "+
				"set ballastClientMetricsInterval=0s to stop trying", "broker", id, "error", s.Err)
		}
		b.warned = s.Err != nil
		snap.Brokers[i].PublishLatency = max(s.Value.Latency, 0)
		if s.At.After(b.delivered.At) {
			readings = append(readings, b.deliver(id, s))
		}
	}
	if readings == nil {
		return nil
	}
	return &cluster.Harm{At: now.UnixMilli(), Brokers: readings}
}

// deliver turns a scrape into a reading. Brokers summarize latency per finished statistics period, so the scrape at
// the start of the first move shows the latency before it.
func (b *probed) deliver(id string, s fetch.State[cluster.Counters]) cluster.Clients {
	c := cluster.Clients{Broker: id, Latency: s.Value.Latency, Reconnects: -1, Baseline: s.At.Equal(b.first)}
	last := b.delivered
	if opened := s.Value.Connections - last.Value.Connections; !last.At.IsZero() && last.Value.Connections >= 0 &&
		opened >= 0 {
		c.Reconnects = opened / s.At.Sub(last.At).Seconds()
	}
	b.delivered = s
	return c
}
