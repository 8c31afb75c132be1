package modular

import (
	"math"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
)

// UniformLoadShedder compares the brokers with the most and the least traffic. If their message rates differ by more
// than loadBalancerMsgRateDifferenceShedderThreshold percent, or else their throughputs by more than
// loadBalancerMsgThroughputMultiplierDifferenceShedderThreshold times, it sheds maxUnloadPercentage of the difference
// from the first. Pulsar: UniformLoadShedder. It has no memory.
type UniformLoadShedder struct{ Options Options }

var (
	// uniform is the outcome when the traffic is even enough.
	uniform = plan.Code{ID: "TRAFFIC_EVEN",
		Template: "rate gap {ratePercent}% (limit {rateLimit}, 0 = off), " +
			"throughput ratio {throughputRatio} (limit {throughputLimit}, 0 = off)"}
	// rateDeltaTooSmall: the part of the rate gap that would move is below minUnloadMessage.
	rateDeltaTooSmall = plan.Code{ID: "RATE_DELTA_TOO_SMALL", Template: "rate delta {delta} < minUnloadMessage {limit}"}
	// throughputDeltaTooSmall: the part of the throughput gap that would move is below minUnloadMessageThroughput.
	throughputDeltaTooSmall = plan.Code{ID: "THROUGHPUT_DELTA_TOO_SMALL",
		Template: "throughput delta {delta} < minUnloadMessageThroughput {limit}"}
	// rateUneven: the broker has the most messages, too many more than the one with the least.
	rateUneven = plan.Code{ID: "RATE_UNEVEN",
		Template: "{most} msg/s, {percent}% above the lowest ({least} on {low}); shedding up to {budget} msg/s"}
	// throughputUneven: the broker has the most throughput, too many times that of the one with the least.
	throughputUneven = plan.Code{ID: "THROUGHPUT_UNEVEN",
		Template: "{most} bytes/s, {ratio} times the lowest ({least} on {low}); shedding up to {budget} bytes/s"}
	// countLimit: maxUnloadBundleNumPerShedding bundles are selected.
	countLimit = plan.Code{ID: "BUNDLE_COUNT_LIMIT", Template: "maxUnloadBundleNumPerShedding {limit} is reached"}
	// notMost: the broker does not have the most traffic.
	notMost = plan.Code{ID: "NOT_THE_MOST_LOADED", Template: "{value} is not the highest; {most} has {mostValue}"}
	// nothingFits is the outcome when traffic is uneven but no bundle of the broker fits the budget.
	nothingFits = plan.Code{ID: "NO_BUNDLE_FITS", Template: "no bundle of {broker} fits into {budget}"}
)

// gap is the brokers with the most and the least of one measure.
type gap struct {
	most, least    float64
	high, low      int // -1: none
	ratio, percent float64
}

func (g *gap) see(broker int, v float64) {
	if v > g.most {
		g.most, g.high = v, broker
	}
	if v < g.least {
		g.least, g.low = v, broker
	}
}

// close computes the ratios. An idle broker counts as 1, so that nothing is divided by 0.
func (g *gap) close() {
	if math.Abs(g.least) <= 1e-6 {
		g.least = 1
	}
	g.percent = (g.most - g.least) * 100 / g.least
	g.ratio = g.most / g.least
}

// uniformRun is one run over the broker with the most of a measure.
type uniformRun struct {
	*shedding
	gap     *gap
	measure measure
	whole   int32 // budget as Pulsar keeps it
	budget  float64
}

// Shed implements balance.Shedder.
func (u UniformLoadShedder) Shed(snap *balance.Snapshot, state balance.State, trace *plan.Trace) (plan.Plan,
	balance.State) {
	st := stateOf(state).next()
	s := newShedding("UniformLoadShedder", snap, st, u.Options, trace)
	rate, throughput := u.gaps(snap)
	c := snap.Settings
	rateLimit := c.LoadBalancerMsgRateDifferenceShedderThreshold
	throughputLimit := c.LoadBalancerMsgThroughputMultiplierDifferenceShedderThreshold
	r := uniformRun{shedding: s}
	switch {
	case rateLimit > 0 && rate.percent > rateLimit:
		r.gap, r.measure = &rate, byRate
	case throughputLimit > 0 && throughput.ratio > throughputLimit:
		r.gap, r.measure = &throughput, byThroughput
	}
	if r.gap == nil || r.gap.high < 0 {
		idle := uniform.Because(plan.N("ratePercent", rate.percent), plan.N("rateLimit", max(rateLimit, 0)),
			plan.N("throughputRatio", throughput.ratio), plan.N("throughputLimit", max(throughputLimit, 0)))
		for i := range snap.Brokers {
			if snap.Brokers[i].Local == nil {
				s.skipSilent(i)
			} else {
				s.skipBroker(i, idle)
			}
		}
		return s.done(idle), st
	}
	return s.done(r.run()), st
}

// gaps is the gap of both measures over the brokers with a report.
func (u UniformLoadShedder) gaps(snap *balance.Snapshot) (rate, throughput gap) {
	rate = gap{most: -1, least: math.MaxInt32, high: -1, low: -1}
	if u.Options.ExactBudget {
		rate.least = math.Inf(1)
	}
	throughput = rate
	for i := range snap.Brokers {
		if d := snap.Brokers[i].Local; d != nil {
			rate.see(i, brokerRate(d))
			throughput.see(i, brokerThroughput(d))
		}
	}
	rate.close()
	throughput.close()
	return rate, throughput
}

// run selects bundles of the broker with the most; it returns the outcome for the case that nothing is selected.
func (r *uniformRun) run() plan.Reason {
	c := r.snap.Settings
	r.budget = (r.gap.most - r.gap.least) * c.MaxUnloadPercentage
	if !r.options.ExactBudget {
		r.whole = saturate(r.budget)
		r.budget = float64(r.whole)
	}
	r.traceOthers()
	minimum, tooSmall := c.MinUnloadMessage, rateDeltaTooSmall
	if r.measure == byThroughput {
		minimum, tooSmall = c.MinUnloadMessageThroughput, throughputDeltaTooSmall
	}
	b := &r.snap.Brokers[r.gap.high]
	if !several(b.Bundles) {
		r.skipSingle(r.gap.high)
		return singleBundle.Because(plan.N("bundles", distinct(b.Bundles)))
	}
	if !(r.budget >= float64(minimum)) {
		why := tooSmall.Because(plan.N("delta", r.budget), plan.N("limit", minimum))
		r.trace.Skip("", b.ID, "", why)
		return why
	}
	budget := r.budget
	r.selectBundles()
	return nothingFits.Because(plan.S("broker", b.ID), plan.N("budget", budget))
}

func (r *uniformRun) selectBundles() {
	reason := r.why()
	limit := r.snap.Settings.MaxUnloadBundleNumPerShedding
	for _, w := range r.heaviestFirst(r.gap.high, r.measure) {
		switch {
		case limit != -1 && int64(len(r.plan.Decisions)) >= limit:
			r.leaveBundle(w.bundle, r.trace.Because(countLimit, plan.N("limit", limit)))
		case w.value <= r.budget:
			r.take(r.gap.high, w.bundle, "", reason)
			r.spend(w.value)
		default:
			r.leaveBundle(w.bundle, r.trace.Because(overBudget, plan.N("value", w.value), plan.N("budget", r.budget)))
		}
	}
	if len(r.plan.Decisions) > 0 {
		r.brokers = 1
	}
}

// spend lowers the budget: in Pulsar by the whole part of the value, in 32 bits.
func (r *uniformRun) spend(value float64) {
	if r.options.ExactBudget {
		r.budget -= value
		return
	}
	r.whole += saturate(-value)
	r.budget = float64(r.whole)
}

func (r *uniformRun) why() plan.Reason {
	low := ""
	if r.gap.low >= 0 {
		low = r.snap.Brokers[r.gap.low].ID
	}
	most, least := plan.N("most", r.gap.most), plan.N("least", r.gap.least)
	if r.measure == byRate {
		return rateUneven.Because(most, plan.N("percent", r.gap.percent), least, plan.S("low", low),
			plan.N("budget", r.budget))
	}
	return throughputUneven.Because(most, plan.N("ratio", r.gap.ratio), least, plan.S("low", low),
		plan.N("budget", r.budget))
}

// leaveBundle records that a bundle of the broker with the most stays.
func (r *uniformRun) leaveBundle(bundle int, why plan.Reason) {
	r.trace.Skip(r.snap.Bundles[bundle].Name, r.snap.Brokers[r.gap.high].ID, "", why)
}

// traceOthers records why the brokers that do not have the most are not shed.
func (r *uniformRun) traceOthers() {
	most := plan.S("most", r.snap.Brokers[r.gap.high].ID)
	for i := range r.snap.Brokers {
		b := &r.snap.Brokers[i]
		switch {
		case b.Local == nil:
			r.skipSilent(i)
		case i != r.gap.high:
			v := brokerThroughput(b.Local)
			if r.measure == byRate {
				v = brokerRate(b.Local)
			}
			r.trace.Skip("", b.ID, "", r.trace.Because(notMost, plan.N("value", v), most, plan.N("mostValue", r.gap.most)))
		}
	}
}
