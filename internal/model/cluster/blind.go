package cluster

import "github.com/ballast-lb/ballast/balance/plan"

// Reasons in Look.Blind.
var (
	// BlindBroker means that the load data of one broker is unreadable or contradictory. The others can be balanced.
	BlindBroker = plan.Code{ID: "BLIND_BROKER", Template: "the load of {broker} is unknown: {why}"}
	// BlindCluster means that too little load data is usable to balance the cluster. It comes first in Look.Blind.
	BlindCluster = plan.Code{ID: "BLIND_CLUSTER", Template: "cannot balance the cluster: {why}"}
)

// CannotBalance returns why the cluster cannot be balanced for lack of load data, or the zero reason if it can.
func (l *Look) CannotBalance() plan.Reason {
	for _, why := range l.Blind {
		if why.Code == BlindCluster.ID {
			return why
		}
	}
	return plan.Reason{}
}

// StaleNoAnswer is the Broker.Stale of a broker that does not answer admin requests. It may be dead.
var StaleNoAnswer = plan.Code{ID: "STALE_NO_ANSWER",
	Template: "{broker} is registered but not responding"}
