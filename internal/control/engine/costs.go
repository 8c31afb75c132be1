package engine

import (
	"cmp"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/control/admission"
	"github.com/ballast-lb/ballast/internal/model/cluster"
	"github.com/ballast-lb/ballast/topics/event"
)

// SlowLoad is the load time from which a bundle is costly to move.
const SlowLoad = 15 * time.Second

const (
	slowLoadMemory = 7 * 24 * time.Hour // unless a later move shows that it has become fast
	maxCosts       = 512 << 10          // bytes of State.Costs in a checkpoint
	maxWarnings    = 3                  // of each kind in one decision
)

// Load is how long a broker owned a bundle before it served its topics, or before the mover gave up waiting.
type Load struct {
	Broker string `json:"broker"`
	Millis int64  `json:"millis"`
}

// withCosts merges the move costs that an observation has found into State.Costs, and returns the observation with all
// known costs.
func (e *Engine) withCosts(look *cluster.Look) *cluster.Look {
	if look == nil || len(e.state.Costs)+len(look.Snapshot.Costs) == 0 {
		return look
	}
	out, snap := *look, *look.Snapshot
	costs, added := e.state.Costs.Current(snap.Now).With(snap.Costs.Current(snap.Now).All()...)
	costs, _ = costs.With(snap.Costs.All()...) // an expired finding withdraws an earlier one
	costs = costs.Current(snap.Now)
	if e.state.Costs = costs; added {
		e.local.Recorded.Status = "" // the next cycle writes a checkpoint
	}
	out.Snapshot, snap.Costs = &snap, costs
	return &out
}

// CostsAfter returns the known move costs after a record of the decision log.
func CostsAfter(costs balance.MoveCosts, r *Record) balance.MoveCosts {
	switch {
	case r.State != nil && r.State.Costs != nil:
		return r.State.Costs
	case r.Outcome != nil:
		costs, _ = costs.With(r.Outcome.Costs...)
		return withLoads(costs, r.Outcome, r.At)
	}
	return costs
}

// withLoads adds the load times of an outcome at a time in Unix ms. A fast load shows that the earlier slow ones were
// not the bundle's fault, or that their cause is gone.
func withLoads(costs balance.MoveCosts, out *Outcome, at int64) balance.MoveCosts {
	bundle := out.Decision.Bundle
	for i, l := range out.Loads {
		switch served := i == len(out.Loads)-1 && !out.Unserved; {
		case l.Millis >= SlowLoad.Milliseconds():
			costs, _ = costs.With(balance.MoveCost{Kind: balance.CostSlowLoad, Scope: bundle, Broker: l.Broker,
				Millis: l.Millis, At: at + int64(i), Until: at + slowLoadMemory.Milliseconds()})
		case served:
			costs = withoutSlowLoads(costs, bundle)
		}
	}
	return costs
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

// Warn completes each decision with its intent, and with what it is known to cost the clients that it disconnects.
func Warn(snap *balance.Snapshot, decisions []plan.Decision) {
	for i := range decisions {
		d := &decisions[i]
		d.Intent = d.Purpose()
		if d.Warnings = nil; d.Action != plan.Split || d.UnloadAfter {
			spared := func(c balance.MoveCost) bool { return admission.Spares(*d, c) }
			d.Warnings = DescribeCosts(slices.DeleteFunc(slices.Clone(snap.CostsOf(d.Bundle)), spared))
		}
	}
}

// LastLoad returns how long the bundle of a decision took to load last time, if that was slow, and otherwise 0.
func LastLoad(d plan.Decision) time.Duration {
	slow := balance.MoveCost{Kind: balance.CostSlowLoad}.Reason().Code
	for _, why := range d.Warnings {
		for _, n := range why.Numbers {
			if why.Code == slow && n.Name == "unserved" {
				return time.Duration(n.Value) * time.Millisecond
			}
		}
	}
	return 0
}

// Warnings lists the warnings of decisions, except those already in told. A warning about a namespace appears once.
func Warnings(decisions []plan.Decision, told []plan.LeftOut) (warnings []plan.LeftOut) {
	wide := balance.MoveCost{Kind: balance.CostTransactions}.Reason().Code
	type subject struct{ code, name string }
	subjectOf := func(bundle string, why plan.Reason) subject {
		if why.Code == wide {
			return subject{why.Code, event.NamespaceOf(bundle)}
		}
		return subject{why.Code, bundle}
	}
	known := map[subject]bool{}
	for _, l := range told {
		known[subjectOf(l.Bundle, l.Why)] = true
	}
	for _, d := range decisions {
		for _, why := range d.Warnings {
			if s := subjectOf(d.Bundle, why); !known[s] {
				warnings, known[s] = append(warnings, plan.LeftOut{Bundle: d.Bundle, Why: why}), why.Code == wide
			}
		}
	}
	return warnings
}

// DescribeCosts describes the costs of a bundle, which are ordered by age: a few of each kind, and the last load time.
func DescribeCosts(costs []balance.MoveCost) (warnings []plan.Reason) {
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

// boundedCosts returns as many costs as fit into a checkpoint. It keeps transactions first and load times second,
// because the other findings are checked again before a move.
func boundedCosts(costs balance.MoveCosts) balance.MoveCosts {
	size := sized(costs)
	if size <= maxCosts {
		return costs
	}
	rank := map[balance.CostKind]int{balance.CostTransactions: 2, balance.CostSlowLoad: 1}
	all := costs.All()
	slices.SortStableFunc(all, func(a, b balance.MoveCost) int {
		return cmp.Or(cmp.Compare(rank[b.Kind], rank[a.Kind]), cmp.Compare(b.At, a.At))
	})
	for ; size > maxCosts; size = sized(costs) {
		all = all[:len(all)*maxCosts/size*9/10]
		costs, _ = balance.MoveCosts(nil).With(all...)
	}
	return costs
}
