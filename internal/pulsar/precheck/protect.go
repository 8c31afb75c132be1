package precheck

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/admission"
	"github.com/ballast-lb/ballast/internal/control/guard"
	"github.com/ballast-lb/ballast/internal/model/advise"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/internal/pulsar/admin"
	"github.com/ballast-lb/ballast/topics/event"
)

// configWatch notices in the leader's own reads that transactions were enabled while Ballast runs.
type configWatch struct {
	*admin.Cache
	protector *commitProtector
	noticed   *atomic.Bool // may be nil
}

// RuntimeConfig implements cluster.Cluster.
func (w configWatch) RuntimeConfig(ctx context.Context) (map[string]string, error) {
	config, err := w.Cache.RuntimeConfig(ctx)
	if config[advise.TransactionsKey] == "true" {
		w.protector.enabled.Store(true)
		if w.noticed != nil {
			w.noticed.Store(true)
		}
	}
	return config, err
}

// commitProtector checks each bundle for transactions before it is unloaded. It stops an automatic move, and an
// ordered one without consent. It holds a drain's move until the source has no coordinator, and tells the mover which
// bundles use transactions.
type commitProtector struct {
	cluster      *Cluster
	clock        cluster.Clock
	found        *findings
	detector     *transactionDetector
	coordinators *coordinatorWatch
	ahead        lookahead
	enabled      atomic.Bool // some broker has had transactions enabled

	mu         sync.Mutex
	pinned     map[string]time.Time // by namespace: when a check found transactions
	unanswered map[string]time.Time // by broker: when a check for a manual move or a drain failed
}

func (c *Cluster) newCommitProtector(on Inspector, clock cluster.Clock, found *findings) *commitProtector {
	p := &commitProtector{cluster: c, clock: clock, found: found, detector: newTransactionDetector(on, clock),
		coordinators: newCoordinatorWatch(on, clock, c.Logger), ahead: lookahead{due: map[string]time.Time{}},
		pinned: map[string]time.Time{}, unanswered: map[string]time.Time{}}
	p.enabled.Store(c.LosesCommits)
	return p
}

func (p *commitProtector) check(ctx context.Context, d plan.Decision) (f finding) {
	switch {
	case !p.enabled.Load() || !event.IsOrdinary(d.Bundle):
	case guard.Pinnable(d):
		return p.checkAutomatic(ctx, d)
	case changesOwner(d):
		var race *balance.MoveCost
		if f.costs, race = p.checkOrdered(ctx, d); race == nil {
			break
		}
		if f.risksCommits = true; d.Waives(plan.AtShutdown) {
			break
		}
		if len(admission.Refusing(d, admission.Facts{Costs: []balance.MoveCost{*race}})) > 0 {
			f.costs = append(f.costs, *race)
		} else if d.Is(plan.Drain) {
			if coordinators := p.coordinators.awaited(ctx, d.Source); len(coordinators) > 0 {
				f.costs = append(f.costs, coordinators...)
				f.skip = "the transaction coordinators must leave " + d.Source + " first"
			}
		}
	}
	return f
}

func changesOwner(d plan.Decision) bool { return closesTopics(d) && d.Topic == "" }

func (p *commitProtector) preview(ctx context.Context, snap *balance.Snapshot, d plan.Decision) finding {
	if !guard.Pinnable(d) || snap.Costs.Transactional(event.NamespaceOf(d.Bundle)) {
		return finding{}
	}
	return p.check(ctx, d)
}

// checkAutomatic skips an automatic decision if its namespace is pinned, or cannot be checked.
func (p *commitProtector) checkAutomatic(ctx context.Context, d plan.Decision) finding {
	namespace, protection := event.NamespaceOf(d.Bundle), p.cluster.Protection
	if p.pinnedSincePlan(namespace) {
		return finding{skip: "not started: an earlier check found that " + namespace + " uses transactions"}
	}
	topics, err := p.detector.check(ctx, d)
	f := finding{costs: p.pin(topics), err: err}
	if err != nil && !protection.Declared(namespace) {
		now := p.clock.Now()
		f.costs = append(f.costs, balance.MoveCost{Kind: balance.CostUnchecked, Scope: namespace, At: now.UnixMilli(),
			Until: now.Add(uncheckedMemory).UnixMilli()})
		f.skip = fmt.Sprintf("cannot tell whether %s uses transactions: %v", namespace, err)
		return f
	}
	account, _ := balance.MoveCosts(nil).With(f.costs...)
	if pinned := protection.Pins(account, namespace); !pinned.IsZero() {
		f.skip = pinned.Readable()
	} else if p.pinnedSincePlan(namespace) { // while this check was waiting
		f.skip = "not started: another check found that " + namespace + " uses transactions"
	}
	return f
}

// pin stops the queued moves in the namespaces of topics that use transactions, and returns a finding for each.
func (p *commitProtector) pin(topics []string) (found []balance.MoveCost) {
	now, seen := p.clock.Now(), map[string]bool{}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, topic := range topics {
		if namespace := namespaceOfTopic(topic); !seen[namespace] {
			seen[namespace], p.pinned[namespace] = true, now
			found = append(found, balance.MoveCost{Kind: balance.CostTransactions, Scope: namespace, Topic: topic,
				At: now.UnixMilli(), Until: now.Add(transactionMemory).UnixMilli()})
		}
	}
	return found
}

// pinnedSincePlan reports whether a namespace was found so recently that queued moves were planned without knowing.
func (p *commitProtector) pinnedSincePlan(namespace string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.pinned, func(_ string, at time.Time) bool { return p.clock.Now().Sub(at) > p.cluster.PlanLife })
	return !p.pinned[namespace].IsZero()
}

// commitRaces returns a finding for each namespace in which a command's decisions can lose commits. Those that it has
// no time for are left to the check before each move.
func (c *Cluster) commitRaces(ctx context.Context, ds []plan.Decision) (found []balance.MoveCost) {
	if !c.LosesCommits || !c.Protection.Detected {
		return nil
	}
	p, seen := c.newCommitProtector(c.Admin, cluster.SystemClock{}, &findings{}), map[string]bool{}
	for _, d := range ds {
		if namespace := event.NamespaceOf(d.Bundle); !seen[namespace] && changesOwner(d) {
			_, race := p.checkOrdered(ctx, d)
			if expiring(ctx) {
				break
			}
			if race != nil {
				seen[namespace], found = true, append(found, c.marked(*race))
			}
			cluster.Progressed(ctx)
		}
	}
	return found
}

// checkOrdered returns the pins that the check of a manual move or a drain's has found, and a finding if that move can
// lose commits.
func (p *commitProtector) checkOrdered(ctx context.Context, d plan.Decision) (pins []balance.MoveCost,
	race *balance.MoveCost) {
	namespace, protection := event.NamespaceOf(d.Bundle), p.cluster.Protection
	detail, memory := "brokers race for the free bundle; stop its transactional clients first", raceMemory
	if !advise.RisksCommits(d) && protection.Pins(nil, namespace).IsZero() && !p.pinnedSincePlan(namespace) {
		topics, err := p.searchOrdered(ctx, d)
		switch pins = p.pin(topics); {
		case p.pinnedSincePlan(namespace):
		case err != nil && !protection.Declared(namespace):
			detail, memory = "the check for transactions has failed: "+err.Error(), uncheckedMemory
		default:
			return pins, nil
		}
	}
	now := p.clock.Now()
	return pins, &balance.MoveCost{Kind: balance.CostCommitRace, Scope: namespace, Detail: detail, At: now.UnixMilli(),
		Until: now.Add(memory).UnixMilli()}
}

// searchOrdered delays a large drain as little as possible. For an idle bundle it asks only the coordinators, and it
// does not ask a broker that has just failed to answer.
func (p *commitProtector) searchOrdered(ctx context.Context, d plan.Decision) (topics []string, err error) {
	if d.Is(plan.Drain) && d.MsgRate == 0 && d.Throughput == 0 && d.Topics == 0 {
		topics, _ = p.detector.survey(ctx, freshSurveyAge)
		return topics, nil
	}
	p.mu.Lock()
	maps.DeleteFunc(p.unanswered, func(_ string, at time.Time) bool { return p.clock.Now().Sub(at) >= uncheckedMemory })
	_, unanswered := p.unanswered[d.Source]
	p.mu.Unlock()
	if unanswered {
		return nil, fmt.Errorf("%s did not answer an earlier one", d.Source)
	}
	began := p.clock.Now()
	if topics, err = p.detector.check(ctx, d); err != nil && p.clock.Now().Sub(began) > shortcutLimit {
		p.mu.Lock()
		p.unanswered[d.Source] = p.clock.Now()
		p.mu.Unlock()
	}
	return topics, err
}
