package engine

import (
	"cmp"
	"slices"

	"github.com/ballast-lb/ballast/balance/plan"
)

// Splitting is a value of ballastSplit.
type Splitting string

// Every value but SplitOff splits for balance where the cluster has automatic splitting enabled. Where it has not,
// SplitOn and SplitAuto still do, and also enforce Pulsar's bundle size limits in its place.
const (
	SplitBalance Splitting = "balance"
	SplitAuto    Splitting = "auto" // like SplitOn for Modular and Simple, like SplitBalance for Extensible
	SplitOn      Splitting = "on"
	SplitOff     Splitting = "off"
)

var (
	// SplitByCluster: the cluster's own splitting is on.
	SplitByCluster = plan.Code{ID: "SPLITTING_LEFT_TO_CLUSTER",
		Template: "the cluster splits bundles by itself ({key} is true)"}
	// SplitUnclear: nobody knows whether it is on.
	SplitUnclear = plan.Code{ID: "SPLITTING_UNCLEAR",
		Template: "the cluster's automatic split setting is unreadable, so no bundle is split"}
	// AndSplits is the outcome of a cycle that splits bundles.
	AndSplits = plan.Code{ID: "SPLITS", Template: "{splits} splits: {why}; {moves} moves: {outcome}"}
)

// split plans a round of splits besides the moves. Where a bundle is to be both split and moved the split comes first,
// and the guard holds the move back: its parts may move by themselves afterwards. All other splits follow the moves, so
// that many of them do not use up the budget of a cycle while a broker is overloaded.
func (e *Engine) split(p *planning) {
	if e.o.Manager == nil || p.Review != nil || !e.splitsRequested() {
		return
	}
	const key = "loadBalancerAutoBundleSplitEnabled"
	switch config := p.looked.Config; {
	case config == nil:
		p.trace.Skip("", "", "", SplitUnclear.Because())
		return
	case isOn(config, "loadBalancerEnabled") && isOn(config, key):
		p.trace.Skip("", "", "", SplitByCluster.Because(plan.S("key", key)))
		return
	}
	// The rules ask whether the cluster splits: here it is Ballast that does.
	snap, set := *p.snap, *p.snap.Settings
	set.LoadBalancerAutoBundleSplitEnabled, snap.Settings = true, &set
	made, next := e.o.Manager.Split(&snap, e.remembered(), p.trace)
	e.memory = next
	p.Plan.Advice = append(slices.Clip(p.Plan.Advice), made.Advice...)
	if len(made.Decisions) == 0 {
		return
	}
	moves, splits := p.Plan.Decisions, slices.Clone(made.Decisions)
	for i := range splits { // the parts of a costly bundle stay until the strategy has a reason to move one
		splits[i].UnloadAfter = splits[i].UnloadAfter && len(snap.CostsOf(splits[i].Bundle)) == 0
	}
	p.Plan.Outcome = AndSplits.Because(plan.N("splits", len(splits)), plan.S("why", made.Outcome.String()),
		plan.N("moves", len(moves)), plan.S("outcome", cmp.Or(p.Plan.Outcome.String(), "no details")))
	p.Plan.Counts = append(slices.Clip(p.Plan.Counts), made.Counts...)
	p.Plan.Decisions = nil
	for _, m := range moves {
		if i := slices.IndexFunc(splits, func(d plan.Decision) bool { return d.Bundle == m.Bundle }); i >= 0 {
			p.Plan.Decisions = append(p.Plan.Decisions, splits[i])
			splits = slices.Delete(splits, i, i+1)
		}
		p.Plan.Decisions = append(p.Plan.Decisions, m)
	}
	p.Plan.Decisions = append(p.Plan.Decisions, splits...)
}
