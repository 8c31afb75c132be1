package modular

import (
	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/plan"
)

// OverloadShedder sheds from every broker whose weighted maximum usage reaches
// loadBalancerBrokerOverloadedThresholdPercentage, enough to get 5 points below it if load follows throughput.
// Pulsar: OverloadShedder. It has no memory.
type OverloadShedder struct{ Options Options }

var (
	// belowOverload: the broker is not overloaded.
	belowOverload = plan.Code{ID: "BELOW_OVERLOAD_THRESHOLD", Template: "usage {usage:%} < overload threshold " +
		"{threshold:%}"}
	// overloaded: the broker is at or above the overload threshold.
	overloaded = plan.Code{ID: "OVERLOADED",
		Template: "usage {usage:%} >= overload threshold {threshold:%}, {needed} bytes/s must be shed"}
	// noneOverloaded is the outcome when no broker is overloaded.
	noneOverloaded = plan.Code{ID: "NONE_OVERLOADED",
		Template: "no broker has a usage of {threshold:%} or more and movable bundles"}
)

// Shed implements balance.Shedder.
func (o OverloadShedder) Shed(snap *balance.Snapshot, state balance.State, trace *plan.Trace) (plan.Plan,
	balance.State) {
	st := stateOf(state).next()
	s := newShedding("OverloadShedder", snap, st, o.Options, trace)
	threshold := float64(snap.Settings.LoadBalancerBrokerOverloadedThresholdPercentage) / 100
	usage := weightedUsage(snap)
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		switch {
		case b.Local == nil:
			s.skipSilent(i)
			continue
		case usage[i] < threshold:
			s.skipBroker(i, s.trace.Because(belowOverload, plan.N("usage", usage[i]), plan.N("threshold", threshold)))
			continue
		case !several(b.Bundles):
			s.skipSingle(i)
			continue
		}
		need := brokerThroughput(b.Local) * (usage[i] - threshold + margin)
		s.takeUntil(i, need, overloaded.Because(plan.N("usage", usage[i]), plan.N("threshold", threshold),
			plan.N("needed", need)))
	}
	return s.done(noneOverloaded.Because(plan.N("threshold", threshold))), st
}
