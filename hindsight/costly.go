package hindsight

import (
	"cmp"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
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
func (a *projection) suspect(broker int) bool { return a.scale.State[broker] == load.Contradictory }

// costliest returns a broker's bundle with the most attributed CPU, or none, and how many have any.
func (b *history) costliest(bundles []int) (top int32, count int) {
	top = none
	for _, i := range bundles {
		if b.cpu != nil && b.cpu[i] > 0 {
			if count++; top == none || b.cpu[i] > b.cpu[top] {
				top = int32(i)
			}
		}
	}
	return top, count
}

// explainCPU returns the advice for a broker that uses notably more CPU than its traffic explains, or nil.
func (a *projection) explainCPU(snap *balance.Snapshot, broker int) (*plan.Code, []plan.Number) {
	cpu := snap.History.Brokers[a.brokers[broker]].Background
	if cpu == 0 && a.cpu == nil {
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

// reportsCPUOverload reports whether a broker's last reported CPU is above the threshold.
func (a *projection) reportsCPUOverload(snap *balance.Snapshot, broker int) bool {
	return snap.History.Brokers[a.brokers[broker]].Usage[loadmodel.CPU]*a.perUnit(broker, loadmodel.CPU) > a.scale.Limit
}

// hedge makes an overloaded broker shed more than its presumed costs require, until its reports cover the moves. It
// counts part of the presumed CPU as if it also stayed: it can be the host's, and on real brokers the last messages
// are the cheapest. The first ones are the dearest, so a destination should get no more suspects than the broker keeps.
// The hedge is therefore at most half of its usage, and at most the price of the traffic that it reported, which its
// peers have too (TestCPULimitedBrokerIsRelieved).
func (a *projection) hedge(snap *balance.Snapshot) {
	const stays = 0.75
	for i := 0; a.cpu != nil && i < len(a.brokers); i++ {
		h := snap.History.Brokers[a.brokers[i]]
		top, _ := a.costliest(snap.Brokers[i].Bundles)
		if top != none && a.reportsCPUOverload(snap, i) && !snap.History.Bundles[a.names[top]].Followed &&
			a.cpu[top] < h.Attributed/2 {
			priced := a.scale.Cost(loadmodel.AverageTraffic(h))[loadmodel.CPU]
			a.scale.Background[i] += min(stays*min(h.Attributed, h.Usage[loadmodel.CPU]/2), priced)
		}
	}
}

// trial returns the time, in ms, until the reports show whether a broker that looks underloaded has really lost the
// presumed CPU that overloaded it. It is 0 if there is no such broker.
func (a *projection) trial(snap *balance.Snapshot) (wait int64) {
	for i, id := range a.brokers {
		h, unit := snap.History.Brokers[id], a.perUnit(i, loadmodel.CPU)
		if h.MovedAt != 0 && a.level[i] < 1 && a.reportsCPUOverload(snap, i) &&
			(h.Attributed-a.latest().broker(i).CPU)*unit > riskMargin {
			wait = max(wait, a.scale.Pending(i))
		}
	}
	return wait
}

// doubt is the share of a broker's load that may be misattributed. No plan aims at less skew than that.
func (a *projection) doubt(broker int) float64 {
	const uncertain = 0.05 // of the CPU that is attributed to its bundles
	if a.cpu == nil {
		return 0
	}
	cpu := math.Abs(a.latest().broker(broker).CPU)
	return uncertain * cpu * a.perUnit(broker, loadmodel.CPU) / cmp.Or(a.fair[a.pools.group[broker]], 1)
}

// keepPrimeSuspects leaves a bundle in place if it is presumed to cause most of its broker's unexplained CPU and the
// other bundles can bring the broker down to its fair share. It may cause all of it, and overload its destination.
func (p *planner) keepPrimeSuspects(snap *balance.Snapshot) {
	for at := 0; p.cpu != nil && at < len(p.brokers); at++ {
		top, _ := p.costliest(snap.Brokers[at].Bundles)
		all := p.latest().broker(at).CPU
		if top == none || snap.History.Bundles[p.names[top]].Followed || p.cpu[top] < all/2 {
			continue
		}
		if p.scale.LoadAt(at, p.traffic(p.latest().cost, top)) < p.fair[p.pools.group[at]] {
			p.served[at] = slices.DeleteFunc(p.served[at], func(b int32) bool { return b == top })
		}
	}
}
