package mover

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/topics/event"
)

// transactionalRest is the least time between two unloads of a bundle that uses transactions. An unload during the
// replay of its pending acknowledgments can hang the broker's transaction threads.
const transactionalRest = 30 * time.Second

// transactional reports whether a decision's bundle uses transactions, or may, where an unload can lose commits.
func (m *Mover) transactional(d plan.Decision) bool {
	return m.o.Reported && event.IsOrdinary(d.Bundle) && advise.RisksCommits(d)
}

// avoidsHints reports whether a bundle uses transactions or can come to, so that its unload must leave no hint. A hint
// that stays on the leader fails a coordinator's lookup once its broker has left, and Pulsar takes that for a finished
// commit. It stays whenever the destination takes the bundle before a client asks.
func (c *claim) avoidsHints(d plan.Decision) bool {
	guarded := c.m.o.GuardsCommits != nil && c.m.o.GuardsCommits()
	mayTransact := guarded && event.IsOrdinary(d.Bundle) && !c.leftToClients()
	return c.m.o.Hints != nil && (c.m.transactional(d) || mayTransact)
}

// hint is the destination that an unload names.
func (c *claim) hint(d plan.Decision) string {
	if c.racing || c.avoidsHints(d) {
		return ""
	}
	return d.Destination
}

// transferTransactional is transfer, except that it unloads a bundle that uses transactions only once, wherever it
// lands. The admission has required consent for that.
func (m *Mover) transferTransactional(ctx context.Context, d plan.Decision, c *claim, f *flight,
	idle bool) engine.Outcome {
	// Without a hint, a lookup at the leader would have it choose a broker, and take the bundle if it chooses itself.
	c.racing = m.transactional(d) || c.avoidsHints(d) || c.keeperStalls(ctx, d)
	if !m.transactional(d) {
		return m.transfer(ctx, d, c, f, idle)
	}
	if m.resting(d.Bundle) {
		return engine.Outcome{Result: engine.Skipped, Why: fmt.Sprintf("not started: it uses transactions and was "+
			"unloaded less than %v ago; another unload could hang the broker", transactionalRest)}
	}
	out := m.unload(ctx, d, d.Source, c, f, false)
	if out.Attempts > 0 {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.unloaded[d.Bundle] = m.o.Clock.Now()
	}
	return out
}

func (m *Mover) resting(bundle string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.o.Clock.Now()
	maps.DeleteFunc(m.unloaded, func(_ string, at time.Time) bool { return now.Sub(at) >= transactionalRest })
	_, rests := m.unloaded[bundle]
	return rests
}

// leaveToShutdown admits the unload that the source's shutdown will make, and sends nothing.
func (m *Mover) leaveToShutdown(ctx context.Context, d plan.Decision) engine.Outcome {
	_, end, refused, _ := m.request(ctx, d, func(context.Context) error { return nil })
	if refused != nil {
		refused.Decision = d
		return *refused
	}
	end()
	now := m.o.Clock.Now()
	left := balance.MoveCost{Kind: balance.CostAtShutdown, Scope: d.Bundle, Broker: d.Source, At: now.UnixMilli(),
		Until: now.Add(advise.ShutdownWithin / 2).UnixMilli()} // a drain that lasts longer renews the protection
	return engine.Outcome{Decision: d, Result: engine.Skipped, Why: left.Reason().Readable(),
		Costs: []balance.MoveCost{left}}
}
