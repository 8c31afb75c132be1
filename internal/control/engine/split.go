package engine

import (
	"cmp"
	"slices"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/split"
	"github.com/ballast-lb/ballast/internal/model/splitplan"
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
	// SplitByCluster means that Pulsar's automatic splitting is enabled.
	SplitByCluster = plan.Code{ID: "SPLITTING_LEFT_TO_CLUSTER",
		Template: "the cluster splits bundles by itself ({key} is true)"}
	// SplitUnclear means that the setting could not be read.
	SplitUnclear = plan.Code{ID: "SPLITTING_UNCLEAR",
		Template: "the cluster's automatic split setting is unreadable, so no bundle is split"}
	// AndSplits is the outcome of a cycle that splits bundles.
	AndSplits = plan.Code{ID: "SPLITS", Template: "{splits} splits: {why}; {moves} moves: {outcome}"}
)

// split enforces Pulsar's bundle size limits if the operator has asked for that and the cluster does not. If a bundle
// is to be both split and moved, the split comes first and the guard blocks the move; its parts can move later. All
// other splits follow the moves, so that they do not use up the cycle's budget while a broker is overloaded.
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
	// The split rules apply only if automatic splitting is enabled, and here Ballast performs it.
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

// SplitNotAllowed says which setting keeps Ballast from splitting for balance.
var SplitNotAllowed = plan.Code{ID: "SPLIT_NOT_ALLOWED", Template: "no split is considered: {why}"}

// TopicsWanted returns the statistics that the next observation should carry in Looked.Topics.
func (e *Engine) TopicsWanted() splitplan.Request { return e.local.Splits.Wanted }

// splitsForbidden returns why bundles must not be split for balance, or "". Splits cannot be undone, so by default they
// need the cluster's own consent.
func (e *Engine) splitsForbidden(p *planning) string {
	switch config := p.looked.Config; {
	case e.o.Split == SplitOff || e.o.Split == "":
		return "ballastSplit is off"
	case !slices.Contains(p.snap.Settings.SupportedNamespaceBundleSplitAlgorithms, string(split.SpecifiedPositions)):
		return "supportedNamespaceBundleSplitAlgorithms lacks " + string(split.SpecifiedPositions)
	case e.splitsRequested():
		return ""
	case config == nil:
		return "the brokers' configuration cannot be read"
	case !isOn(config, "loadBalancerEnabled") || !isOn(config, "loadBalancerAutoBundleSplitEnabled"):
		return "automatic splitting is disabled on the cluster; set ballastSplit=on to split anyway"
	}
	return ""
}

// splitsRequested reports whether the operator has asked for splits even where the cluster makes none.
func (e *Engine) splitsRequested() bool {
	return e.o.Split == SplitOn || e.o.Split == SplitAuto && e.o.Reported
}
