package connect

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/engine"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/control/leader"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/topics/event"
)

// Protection returns which namespaces are pinned where transactions are enabled. Extensible needs no protection.
func (c *Cluster) Protection() advise.Protection {
	if c.Extensible() {
		return advise.Protection{}
	}
	return advise.ProtectionOf(c.Settings.Ballast.BallastProtectTransactions)
}

// protectCommits makes a Service check each bundle before it is unloaded.
func (c *Cluster) protectCommits(s *leader.Service, cache *admin.Cache) {
	if s.Engine.Protection.Detected {
		p := c.newCommitProtector(s.Mover)
		if s.Mover, s.Cluster = p, (configWatch{cache, p}); s.Engine.Mode == engine.Advise {
			p.advise(s)
		}
	}
}

// advise makes a Service that starts no move check the moves of each plan before its next observation.
func (p *commitProtector) advise(s *leader.Service) {
	v, planned := &advisedViewer{Viewer: s.Viewer, search: p.search()}, s.Planned
	s.Viewer, s.Planned = v, func(cy *engine.Cycle) {
		if v.cycle.Store(cy); planned != nil {
			planned(cy)
		}
	}
}

type advisedViewer struct {
	cluster.Viewer
	search transactionSearch
	cycle  atomic.Pointer[engine.Cycle] // the latest one, until its moves are checked
}

// Look implements cluster.Viewer. The engine keeps the findings.
func (v *advisedViewer) Look(ctx context.Context, now time.Time) (*cluster.Look, error) {
	look, err := v.Viewer.Look(ctx, now)
	cy := v.cycle.Swap(nil)
	if err != nil || cy == nil {
		return look, err
	}
	checked := *look
	checked.Snapshot, _ = v.search(ctx, look.Snapshot, cy.Verdict.Run)
	return &checked, nil
}

// configWatch notices in the leader's own reads that transactions were enabled while Ballast runs.
type configWatch struct {
	*admin.Cache
	protector *commitProtector
}

// RuntimeConfig implements cluster.Cluster.
func (w configWatch) RuntimeConfig(ctx context.Context) (map[string]string, error) {
	config, err := w.Cache.RuntimeConfig(ctx)
	w.protector.enabled.CompareAndSwap(false, config[advise.TransactionsKey] == "true")
	return config, err
}

// transactionSearch adds to a snapshot what a leader would learn about transactions by starting some decisions, and
// reports whether there was anything. It is for one goroutine at a time.
type transactionSearch = func(context.Context, *balance.Snapshot, []plan.Decision) (*balance.Snapshot, bool)

// TransactionSearch returns a search for the rounds of one dry run.
func (c *Cluster) TransactionSearch() transactionSearch { return c.newCommitProtector(nil).search() }

// search returns a search that checks a bundle again after surveyEvery, or as soon as a failed check no longer pins it.
func (p *commitProtector) search() transactionSearch {
	checked := map[string]time.Time{}
	return func(ctx context.Context, before *balance.Snapshot, decisions []plan.Decision) (*balance.Snapshot, bool) {
		ctx, cancel := context.WithTimeout(ctx, effectsLimit)
		defer cancel()
		maps.DeleteFunc(checked, func(_ string, at time.Time) bool { return time.Since(at) > surveyEvery })
		snap, first := before, true
		for _, d := range decisions {
			if !p.enabled.Load() || !guard.Pinnable(d) || !checked[d.Bundle].IsZero() ||
				snap.Costs.Transactional(event.NamespaceOf(d.Bundle)) {
				continue
			}
			costs, why := p.checkAutomatic(ctx, d)
			if why == "" || first && ctx.Err() != nil { // a check that takes too long by itself is not repeated either
				checked[d.Bundle] = time.Now()
			}
			if ctx.Err() != nil {
				break // a dry run does not wait for a long plan's checks
			}
			snap, first = snap.WithCosts(costs...), false
		}
		return snap, snap != before
	}
}

// commitProtector checks each bundle for transactions just before it is unloaded. It stops an automatic move, holds a
// drain's move until the source has no coordinator, and tells the mover to spare commits.
type commitProtector struct {
	leader.Mover
	cluster      *Cluster
	detector     *transactionDetector
	coordinators *coordinatorWatch
	enabled      atomic.Bool // protection is on, and some broker has had transactions enabled

	mu         sync.Mutex
	pinned     map[string]time.Time // by namespace: when a check found transactions
	unanswered map[string]time.Time // by broker: when a check for a manual move or a drain failed
}

func (c *Cluster) newCommitProtector(next leader.Mover) *commitProtector {
	p := &commitProtector{Mover: next, cluster: c, detector: newTransactionDetector(c.Admin),
		coordinators: newCoordinatorWatch(c),
		pinned:       map[string]time.Time{}, unanswered: map[string]time.Time{}}
	p.enabled.Store(c.Protection().Detected && c.LosesCommits())
	return p
}

// Run implements leader.Mover.
func (p *commitProtector) Run(ctx context.Context, d plan.Decision) engine.Outcome {
	var costs []balance.MoveCost
	var wait string
	checked := d
	switch {
	case !p.enabled.Load() || !event.IsOrdinary(d.Bundle):
	case guard.Pinnable(d):
		costs, wait = p.checkAutomatic(ctx, d)
	case d.Action != plan.Split:
		var risky bool
		if costs, risky = p.checkOrdered(ctx, d); risky {
			checked.Warnings = append(slices.Clip(d.Warnings), advise.CommitsCanBeLost.Because())
		}
		if risky && guard.ForADrain(d) {
			if coordinators := p.coordinators.awaited(ctx, d.Source); len(coordinators) > 0 {
				costs, wait = append(costs, coordinators...), "the transaction coordinators must leave "+d.Source+" first"
			}
		}
	}
	if wait != "" && ctx.Err() == nil { // after the end of ctx the mover skips the move itself, and says why
		return engine.Outcome{Decision: d, Result: engine.Skipped, Why: wait, Costs: costs}
	}
	out := p.Mover.Run(ctx, checked)
	if out.Result == engine.Done && out.Owner != "" && d.Destination != "" {
		out.Decision.Destination = out.Owner // Pulsar may have been left to choose, which is no miss
	}
	if ctx.Err() == nil {
		out.Costs = append(out.Costs, costs...)
	}
	return out
}

// checkAutomatic returns the findings about an automatic decision, and why it must not run, if so.
func (p *commitProtector) checkAutomatic(ctx context.Context, d plan.Decision) (costs []balance.MoveCost, why string) {
	namespace, protection := event.NamespaceOf(d.Bundle), p.cluster.Protection()
	if p.pinnedSincePlan(namespace) {
		return nil, "not started: the check before another move found that " + namespace + " uses transactions"
	}
	costs, err := p.detector.check(ctx, d)
	p.mu.Lock()
	for _, c := range costs {
		p.pinned[c.Scope] = time.Now()
	}
	p.mu.Unlock()
	if err != nil && !protection.Declared(namespace) {
		now := time.Now()
		costs = append(costs, balance.MoveCost{Kind: balance.CostUnchecked, Scope: namespace, At: now.UnixMilli(),
			Until: now.Add(uncheckedMemory).UnixMilli()})
		return costs, fmt.Sprintf("cannot tell whether %s uses transactions: %v", namespace, err)
	}
	account, _ := balance.MoveCosts(nil).With(costs...)
	if pinned := protection.Pins(account, namespace); !pinned.IsZero() {
		why = pinned.Readable()
	}
	return costs, why
}

// pinnedSincePlan reports whether a namespace was found so recently that queued moves were planned without knowing.
func (p *commitProtector) pinnedSincePlan(namespace string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.pinned, func(_ string, at time.Time) bool { return time.Since(at) > planLife })
	return !p.pinned[namespace].IsZero()
}

// checkOrdered returns the findings about a manual move or a drain's, and whether it can lose commits. It delays a
// large drain as little as possible: idle bundles are not checked, nor those of a broker that has just failed a check.
func (p *commitProtector) checkOrdered(ctx context.Context, d plan.Decision) (costs []balance.MoveCost, risky bool) {
	namespace, protection := event.NamespaceOf(d.Bundle), p.cluster.Protection()
	if advise.RisksCommits(d) || !protection.Pins(nil, namespace).IsZero() {
		return nil, true
	}
	if guard.ForADrain(d) && d.MsgRate == 0 && d.Throughput == 0 && d.Topics == 0 {
		return nil, false
	}
	p.mu.Lock()
	unanswered := time.Since(p.unanswered[d.Source]) < uncheckedMemory
	p.mu.Unlock()
	if unanswered {
		return nil, !protection.Declared(namespace)
	}
	began := time.Now()
	costs, err := p.detector.check(ctx, d)
	if err != nil && time.Since(began) > shortcutLimit {
		p.mu.Lock()
		p.unanswered[d.Source] = time.Now()
		p.mu.Unlock()
	}
	return costs, err != nil && !protection.Declared(namespace) ||
		slices.ContainsFunc(costs, func(c balance.MoveCost) bool { return c.Scope == namespace })
}
