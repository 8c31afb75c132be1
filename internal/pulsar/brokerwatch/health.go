package brokerwatch

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/model/placement"
	"github.com/ballast-lb/ballast/internal/util/fetch"
)

const (
	// HealthLimit is how long a health check may run before its broker counts as unhealthy.
	HealthLimit = 10 * time.Second
	// HealthValid is how long a passed health check vouches for a destination.
	HealthValid = 2 * time.Second
	// scrapeWait is how long a move waits for a broker's latency. Large brokers take longer, and are judged later.
	scrapeWait = 3 * time.Second

	recheckUnhealthy = 10 * time.Second // between checks of a broker that fails
	recheckPeers     = time.Minute      // of the others meanwhile
	recheckSlow      = time.Minute      // between scrapes of a slow broker
	slowLife         = 2 * time.Minute  // of a reading that is high
	latencyLife      = 5 * time.Minute  // of a reading, while no broker is slow
	latencyPeers     = 4                // brokers that a high latency is compared with
)

// HealthCheck runs a broker's health check. It returns nil if the check passes or cannot be requested.
type HealthCheck = func(ctx context.Context, broker string) error

// HealthMonitor reads brokers' health and client impact, and records them in snapshots. Both cost the broker work, so
// it reads only on demand, around moves, until a fault that it found is over, and to watch for outages. A nil monitor
// reads nothing. It is safe for concurrent use.
type HealthMonitor struct {
	read     func(ctx context.Context, broker string) (cluster.Counters, error)
	interval time.Duration
	logger   *slog.Logger
	reads    fetch.Group

	mu      sync.Mutex
	healthy HealthCheck       // nil until CheckWith
	snap    *balance.Snapshot // a copy of the last observation
	brokers map[string]*probed
	patrol  patrol
}

// probed is what is known of one run of a broker.
type probed struct {
	startedAt int64
	health    fetch.Value[string] // the error of the check; "" = passed
	counters  fetch.Value[cluster.Counters]
	latency   float64   // ms; see publishLatency
	judged    time.Time // when the scrape behind it started
	busy      time.Time // when it was last near overload
	relieved  time.Time // when a move last began to relieve it
	impact
}

// NewHealthMonitor returns a monitor that scrapes a broker at most once per interval, or never if interval is 0.
func NewHealthMonitor(read func(ctx context.Context, broker string) (cluster.Counters, error), interval time.Duration,
	logger *slog.Logger) *HealthMonitor {
	return &HealthMonitor{read: read, interval: interval, logger: logger, brokers: map[string]*probed{}}
}

// CheckWith sets the health check, which Check and Warm need, and returns p.
func (p *HealthMonitor) CheckWith(healthy HealthCheck) *HealthMonitor {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.healthy = healthy
	return p
}

// Inline makes a new monitor read in its caller's goroutine, as simulated time requires. It returns p.
func (p *HealthMonitor) Inline() *HealthMonitor {
	p.reads.Inline = true
	return p
}

// Close cancels the reads in flight and waits for them.
func (p *HealthMonitor) Close() {
	if p != nil {
		p.reads.Close()
	}
}

// Last returns the last observation, which must not be changed, or nil if there was none.
func (p *HealthMonitor) Last() *balance.Snapshot {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.snap
}

// Judged takes in a snapshot whose delays have been judged.
func (p *HealthMonitor) Judged(snap *balance.Snapshot) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.snap = detach(snap)
}

// Inquiry says what Check reads.
type Inquiry struct {
	Brokers []string      // nil = all
	Latency bool          // scrape them too
	MaxAge  time.Duration // of a passed health check that is reused
	Wait    time.Duration // limit of each wait; 0 = HealthLimit
}

// Check reads the brokers' health and returns a copy of snap with all that is known. A nil snap stands for the last
// observation; without one the result is nil. If a broker looks bad, Check reads its peers too, since a fault that
// they share is not that broker's.
func (p *HealthMonitor) Check(ctx context.Context, clock cluster.Clock, snap *balance.Snapshot,
	q Inquiry) *balance.Snapshot {
	if p == nil {
		return snap
	}
	if p.mu.Lock(); snap == nil {
		snap = p.snap
	}
	if p.mu.Unlock(); snap == nil {
		return nil
	}
	if q.Brokers == nil {
		q.Brokers = snap.BrokerIDs()
	}
	snap = p.ask(ctx, clock, snap, q)
	var failing, high bool
	var peers []string
	for i := range snap.Brokers {
		if b := &snap.Brokers[i]; slices.Contains(q.Brokers, b.ID) {
			failing, high = failing || failsCheck(b), high || b.PublishLatency > placement.SlowLatency
		} else if b.Stale.IsZero() {
			peers = append(peers, b.ID)
		}
	}
	if failing {
		snap = p.ask(ctx, clock, snap, Inquiry{Brokers: peers, MaxAge: q.MaxAge, Wait: q.Wait})
	}
	if high && q.Latency {
		q.Brokers, q.MaxAge = peers[:min(len(peers), latencyPeers)], recheckPeers
		snap = p.ask(ctx, clock, snap, q)
	}
	return snap
}

// ask starts the reads that are due and waits for those that can change a broker from good to bad.
func (p *HealthMonitor) ask(ctx context.Context, clock cluster.Clock, snap *balance.Snapshot,
	q Inquiry) *balance.Snapshot {
	now := clock.Now()
	var checks, scrapes []fetch.Done
	var limit time.Duration
	p.mu.Lock()
	for _, id := range q.Brokers {
		i := snap.BrokerIndex(id)
		if i < 0 || snap.Brokers[i].Stale.Code == cluster.StaleNoAnswer.ID {
			continue // waiting for it would only delay the caller
		}
		b := p.of(&snap.Brokers[i])
		if b.failure(now) != "" {
			p.check(id, now, min(q.MaxAge, recheckUnhealthy), p.healthy)
			continue
		}
		if b.health.State().Err != nil { // the last one was not sent
			p.check(id, now, 0, p.healthy)
		} else {
			p.check(id, now, q.MaxAge, p.healthy)
		}
		if s := b.health.State(); s.Running != nil {
			checks, limit = append(checks, s.Running), max(limit, HealthLimit-now.Sub(s.Started))
		}
		if q.Latency {
			p.scrape(id, now, 0)
			if s := b.counters.State(); now.Sub(s.At) > slowLife && s.Err == nil && now.Sub(s.Started) < scrapeWait {
				scrapes = append(scrapes, s.Running)
			}
		}
	}
	p.mu.Unlock()
	if q.Wait > 0 {
		limit = min(limit, q.Wait)
	}
	fetch.Wait(ctx, limit, checks...)
	fetch.Wait(ctx, scrapeWait-clock.Now().Sub(now), scrapes...)
	out := detach(snap)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.record(out, clock.Now())
	return out
}

// Warm runs another kind of health check on brokers of the last observation, and waits for it up to a limit.
func (p *HealthMonitor) Warm(ctx context.Context, now time.Time, brokers []string, limit time.Duration,
	healthy HealthCheck) {
	var checks []fetch.Done
	p.mu.Lock()
	for _, id := range brokers {
		if i := p.snap.BrokerIndex(id); i >= 0 {
			p.of(&p.snap.Brokers[i])
			checks = append(checks, p.check(id, now, 0, routine(healthy)))
		}
	}
	p.mu.Unlock()
	fetch.Wait(ctx, limit, checks...)
}

// detach copies a snapshot so that its brokers can be changed.
func detach(snap *balance.Snapshot) *balance.Snapshot {
	out := *snap
	out.Brokers = slices.Clone(snap.Brokers)
	return &out
}

func (p *HealthMonitor) of(b *balance.Broker) *probed {
	if p.brokers[b.ID] == nil {
		p.brokers[b.ID] = &probed{startedAt: b.StartedAt}
	}
	return p.brokers[b.ID]
}

func (p *HealthMonitor) check(id string, now time.Time, maxAge time.Duration,
	healthy HealthCheck) fetch.Done {
	return p.brokers[id].health.Refresh(&p.reads, now, maxAge, func(ctx context.Context) (string, error) {
		err := healthy(ctx, id)
		if err == nil || errors.Is(err, cluster.ErrNotAdmitted) { // the latter leaves the last result standing
			return "", err
		}
		return err.Error(), ctx.Err()
	})
}

// routine marks a health check that no move or command waits for.
func routine(healthy HealthCheck) HealthCheck {
	return func(ctx context.Context, broker string) error {
		return healthy(cluster.WithClass(ctx, cluster.ClassHealth), broker)
	}
}

// failure returns why the broker is unhealthy, or "".
func (b *probed) failure(now time.Time) string {
	s := b.health.State()
	if s.Value == "" && s.Running != nil && now.Sub(s.Started) >= HealthLimit {
		return fmt.Sprintf("no answer within %v", HealthLimit)
	}
	return s.Value
}

func failsCheck(b *balance.Broker) bool { return b.CurrentHealth().CheckError != "" }

// record writes what is known into a snapshot's brokers.
func (p *HealthMonitor) record(snap *balance.Snapshot, now time.Time) {
	for i := range snap.Brokers {
		if b := p.brokers[snap.Brokers[i].ID]; b != nil {
			h := snap.Brokers[i].CurrentHealth()
			h.CheckError = b.failure(now)
			snap.Brokers[i].SetHealth(h)
			if s := b.health.State(); !s.At.IsZero() && s.Value == "" {
				p.patrol.Passed = true
			}
			snap.Brokers[i].PublishLatency = b.currentLatency(snap, i, now)
		}
	}
}

// Observe records what is known in the snapshot, and follows up on faults.
func (p *HealthMonitor) Observe(snap *balance.Snapshot, now time.Time, standby bool) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.brokers, func(id string, b *probed) bool {
		i := snap.BrokerIndex(id)
		return i < 0 || b.startedAt > 0 && snap.Brokers[i].StartedAt > b.startedAt ||
			standby && now.Sub(b.health.State().Started) > recheckPeers && b.failure(now) == ""
	})
	p.record(snap, now)
	p.followUp(snap, now, standby)
	p.watchOutage(snap, now, standby)
	before := p.snap
	p.snap = detach(snap)
	for i := 0; before != nil && i < len(snap.Brokers); i++ { // the last delays stand until Judged
		if k := before.BrokerIndex(snap.Brokers[i].ID); k >= 0 {
			p.snap.Brokers[i].Delay = before.Brokers[k].Delay
		}
	}
}

// followUp reads the brokers with a fault again, and forgets latencies that nothing depends on any more.
func (p *HealthMonitor) followUp(snap *balance.Snapshot, now time.Time, standby bool) {
	var failing, slow bool
	for i := range snap.Brokers {
		failing = failing || failsCheck(&snap.Brokers[i])
		if !standby && placement.IsSlow(snap, i) {
			slow = true
			p.of(&snap.Brokers[i])
			p.scrape(snap.Brokers[i].ID, now, recheckSlow)
		}
	}
	if !failing {
		p.patrol.calm = now
	}
	// A standby may not know that a broker is stalled, and needs prompt news only of an outage's end.
	eager := !standby || !placement.Outage(snap).IsZero()
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		if failing && p.healthy != nil && b.Stale.Code != cluster.StaleNoAnswer.ID {
			maxAge := recheckPeers
			if failsCheck(b) && eager || !failsCheck(b) && p.of(b).health.State().Started.Before(p.patrol.calm) {
				maxAge = recheckUnhealthy
			}
			p.of(b)
			p.check(b.ID, now, maxAge, routine(p.healthy))
		}
		if known := p.brokers[b.ID]; known != nil && !slow && b.PublishLatency > 0 &&
			now.Sub(known.counters.State().Started) > latencyLife {
			b.PublishLatency, known.latency = 0, 0
			known.counters.Reset()
		}
	}
}
