package engine

import (
	"cmp"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	slowLoad       = 15 * time.Second   // from this load time on, a bundle is expensive to move
	slowLoadMemory = 7 * 24 * time.Hour // unless a later move shows that it has become fast
	maxCosts       = 512 << 10          // bytes of the account in a checkpoint
	maxWarnings    = 3                  // of each kind in one decision
)

// Load is how long a broker owned a bundle before it served its topics, or before the mover gave up waiting.
type Load struct {
	Broker string `json:"broker"`
	Millis int64  `json:"millis"`
}

// withCosts takes the findings of an observation into the account, and returns the observation with the whole account.
func (e *Engine) withCosts(look *cluster.Look) *cluster.Look {
	snap := look.Snapshot
	if len(e.state.Costs)+len(snap.Costs) == 0 {
		return look
	}
	costs, added := e.state.Costs.Current(snap.Now).With(snap.Costs.Current(snap.Now).All()...)
	if e.state.Costs = costs; added {
		e.local.Recorded.Status = "" // the next cycle writes a checkpoint
	}
	out, bare := *look, *snap
	bare.Costs = nil
	out.Snapshot = bare.WithCosts(costs.All()...)
	return &out
}

// noteLoads takes in the load times of an outcome at a time in Unix ms. A fast load shows that the earlier slow ones
// were not the bundle's fault, or that their cause is gone.
func (s *State) noteLoads(out *Outcome, at int64) {
	bundle := out.Decision.Bundle
	for i, l := range out.Loads {
		switch served := i == len(out.Loads)-1 && !out.Unserved; {
		case l.Millis >= slowLoad.Milliseconds():
			s.Costs, _ = s.Costs.With(balance.MoveCost{Kind: balance.CostSlowLoad, Scope: bundle, Broker: l.Broker,
				Millis: l.Millis, At: at + int64(i), Until: at + slowLoadMemory.Milliseconds()})
		case served:
			s.Costs = withoutSlowLoads(s.Costs, bundle)
		}
	}
}

// withoutSlowLoads forgets that a bundle was slow. What it inherited in a split still applies to the other parts.
func withoutSlowLoads(costs balance.MoveCosts, bundle string) balance.MoveCosts {
	var rest []balance.MoveCost
	for _, c := range costs.Of(bundle) {
		if c.Kind == balance.CostSlowLoad {
			for _, c.Scope = range remainder(c.Scope, bundle) {
				rest = append(rest, c)
			}
		}
	}
	costs, _ = costs.Without(func(c balance.MoveCost) bool {
		return c.Kind == balance.CostSlowLoad && c.Concerns(bundle)
	}).With(rest...)
	return costs
}

// remainder returns the names of the ranges of a bundle below and above one of its parts.
func remainder(bundle, part string) (names []string) {
	whole, wholeErr := event.ParseBundle(bundle)
	cut, cutErr := event.ParseBundle(part)
	for _, r := range [...]event.Range{{Lower: whole.Range.Lower, Upper: cut.Range.Lower},
		{Lower: cut.Range.Upper, Upper: whole.Range.Upper}} {
		if wholeErr == nil && cutErr == nil && r.Lower < r.Upper {
			names = append(names, event.BundleName{Namespace: whole.Namespace, Range: r}.String())
		}
	}
	return names
}

// warn adds to each decision that disconnects clients what it is known to cost them.
func warn(snap *balance.Snapshot, decisions []plan.Decision) {
	for i := range decisions {
		d := &decisions[i]
		if d.Warnings = nil; d.Action != plan.Split || d.UnloadAfter {
			d.Warnings = Warnings(snap.CostsOf(d.Bundle))
		}
	}
}

// Warnings describes the costs of one bundle, which are ordered by age: a few of each kind, and the last load time.
func Warnings(costs []balance.MoveCost) (warnings []plan.Reason) {
	listed := map[balance.CostKind]int{balance.CostSlowLoad: maxWarnings - 1}
	for _, c := range costs {
		why := c.Reason()
		same := func(r plan.Reason) bool { return r.Text == why.Text }
		if !why.IsZero() && listed[c.Kind] < maxWarnings && !slices.ContainsFunc(warnings, same) {
			warnings = append(warnings, why)
			listed[c.Kind]++
		}
	}
	return warnings
}

// boundedCosts returns as much of an account as a checkpoint has room for. It keeps transactions first and load times
// second, because the other findings are checked again before a move.
func boundedCosts(costs balance.MoveCosts) balance.MoveCosts {
	if len(costs) == 0 || sized(costs) <= maxCosts {
		return costs
	}
	rank := map[balance.CostKind]int{balance.CostTransactions: 2, balance.CostSlowLoad: 1}
	all := costs.All()
	slices.SortStableFunc(all, func(a, b balance.MoveCost) int {
		return cmp.Or(cmp.Compare(rank[b.Kind], rank[a.Kind]), cmp.Compare(b.At, a.At))
	})
	for sized(costs) > maxCosts {
		all = all[:len(all)*maxCosts/sized(costs)*9/10]
		costs, _ = balance.MoveCosts(nil).With(all...)
	}
	return costs
}
