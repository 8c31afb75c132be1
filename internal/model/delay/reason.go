package delay

import (
	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/balance/plan"
)

// The verdicts on a broker whose clients are waiting.
var (
	Delayed = plan.Code{ID: "BROKER_DELAYED", Template: "the clients of {broker} wait {wait:ms}; {relief}"}
	Shared  = plan.Code{ID: "DELAY_SHARED",
		Template: "the clients of {broker} wait {wait:ms}, and too many other brokers are delayed for moves to help; " +
			"check BookKeeper and the network, or add brokers"}
	FollowsBundle = plan.Code{ID: "DELAY_FOLLOWS_BUNDLE",
		Template: "the clients of {broker} wait {wait:ms} since it received bundles from another delayed broker, so " +
			"moving them again would not help; check the clients and policies of those bundles"}
)

var reliefs = map[load.Relief]string{
	load.ReliefDue:       "it is at its real capacity",
	load.ReliefMeasuring: "Ballast is measuring its traffic before it moves more",
	load.ReliefCatchUp:   "its queues are getting shorter",
	load.ReliefFailing:   "it is failing, so its bundles leave as far as the other brokers have room",
	load.ReliefOff:       "nothing moves because of that unless ballastRelieveDelay is true and the strategy is Hindsight",
}

// ReliefOf returns what the load model has decided about a broker's delay.
func ReliefOf(snap *balance.Snapshot, broker int) load.Relief {
	if snap.History == nil {
		return load.ReliefNone
	}
	return snap.History.Brokers[snap.Brokers[broker].ID].Delay.Relief
}

// Reason returns the verdict on a broker whose clients are waiting, or else the zero reason.
func Reason(snap *balance.Snapshot, broker int) plan.Reason {
	b := &snap.Brokers[broker]
	id, wait := plan.S("broker", b.ID), plan.N("wait", b.Delay.Wait)
	switch relief := ReliefOf(snap, broker); {
	case !b.Delay.Confirmed():
		return plan.Reason{}
	case b.Delay.Shared, relief == load.ReliefShared:
		return Shared.Because(id, wait)
	case relief == load.ReliefFollows:
		return FollowsBundle.Because(id, wait)
	case relief == load.ReliefNone:
		return Delayed.Because(id, wait, plan.S("relief", "its load has not been judged yet"))
	default:
		return Delayed.Because(id, wait, plan.S("relief", reliefs[relief]))
	}
}

// IsReason reports whether a reason code is one of those that Reason returns.
func IsReason(code string) bool {
	return code == Delayed.ID || code == Shared.ID || code == FollowsBundle.ID
}

// Worst returns the broker whose clients wait longest, or -1 if none has a confirmed delay.
func Worst(snap *balance.Snapshot) int {
	worst := -1
	for i := range snap.Brokers {
		if d := snap.Brokers[i].Delay; d.Confirmed() && (worst < 0 || d.Wait > snap.Brokers[worst].Delay.Wait) {
			worst = i
		}
	}
	return worst
}
