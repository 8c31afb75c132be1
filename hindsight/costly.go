package hindsight

import (
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// Advice on CPU that traffic does not explain.
var (
	otherWork = plan.Code{ID: "HOST_HAS_OTHER_WORK",
		Template: "{broker} has {cpu}% background CPU load, so it gets less traffic: check what else runs on its host"}
	cpuStays = plan.Code{ID: "CPU_STAYS_ON_BROKER",
		Template: "{cpu}% of the CPU of {broker} is expected to stay when bundles leave, so it gets less traffic: check " +
			"what else runs on its host, or else {bundles} remaining bundles, such as {bundle}"}
	costlyBundles = plan.Code{ID: "CPU_BEYOND_TRAFFIC",
		Template: "{broker} uses {cpu}% of its CPU beyond what its traffic explains, so it gets less traffic: that is " +
			"attributed to {bundles} of its bundles, most of all {bundle}; check their batching and subscriptions"}
)

// suspect reports whether a broker's load data contradicts itself.
func (a *projection) suspect(broker int) bool {
	return a.scale.State[broker] == loadstate.Contradictory
}

// costliest returns a broker's bundle with the most attributed CPU, or none, and how many have any.
func (b *history) costliest(bundles []int) (top int32, count int) {
	top = none
	for _, i := range bundles {
		if b.extras != nil && b.extras[i].cpu > 0 {
			if count++; top == none || b.extras[i].cpu > b.extras[top].cpu {
				top = int32(i)
			}
		}
	}
	return top, count
}

// explainCPU returns the advice for a broker that uses notably more CPU than its traffic explains, or nil.
func (a *projection) explainCPU(snap *balance.Snapshot, broker int) (*plan.Code, []plan.Number) {
	cpu := snap.History.Brokers[a.brokers[broker]].Background
	if cpu == 0 && a.extras == nil {
		return nil, nil
	}
	numbers := func(cpu float64) []plan.Number {
		return []plan.Number{plan.S("broker", a.brokers[broker]),
			plan.N("cpu", percent(cpu/a.scale.Capacity[broker][loadmodel.CPU]))}
	}
	if a.scale.HostIsBusy(broker) {
		return &otherWork, numbers(cpu)
	}
	top, count := a.costliest(snap.Brokers[broker].Bundles)
	code, attributed := &costlyBundles, a.latest().broker(broker).CPU
	if top == none || cpu+attributed < riskMargin*a.scale.Capacity[broker][loadmodel.CPU] {
		return nil, nil
	}
	if cpu > attributed {
		code = &cpuStays
	}
	return code, append(numbers(cpu+attributed), plan.N("bundles", count), plan.S("bundle", a.names[top]))
}

// withinStep reports whether a move stays within what can be moved before the brokers' CPU is measured again.
func (p *planner) withinStep(bundle, from, to int32) bool {
	return p.extras == nil ||
		p.scale.WithinStep(int(from), int(to), p.carried[from], p.carried[to], p.traffic(p.latest().cost, bundle))
}

// awaitReadings leaves the brokers whose CPU costs are provisional out of a rebalance.
func (c *cycle) awaitReadings() {
	for i := range c.skew.brokers {
		if x, wait := &c.skew.brokers[i], c.scale.Provisional(i); wait > 0 && x.Wait != never {
			x.State, x.Wait, c.skew.due[i] = plan.Holding, max(x.Wait, wait), false
			c.skew.lasting = c.skew.lasting && i != c.top
		}
	}
}

// spreadingFails reports whether an overloaded broker with costly bundles has a peer that is not overloaded.
func (c *cycle) spreadingFails(broker int) bool {
	peers := c.sharing[c.pools.group[broker]]
	return c.latest().broker(broker).CPU > 0 && slices.ContainsFunc(peers, func(i int) bool {
		return !c.closed[i] && c.scale.UtilizationAt(i, c.latest().broker(i)) <= c.scale.Threshold
	})
}
