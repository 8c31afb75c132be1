package plan

// Trigger says what a strategy makes of one broker, and when it will act.
type Trigger struct {
	Broker string      `json:"broker"`
	State  BrokerState `json:"state"`
	// Share is the load that the strategy judges by, and Threshold the load above which it rebalances the broker. Both are
	// multiples of the broker's fair share. Threshold is 0 while imbalance is not acted on.
	Share     float64 `json:"share"`
	Threshold float64 `json:"threshold"`
	// Wait is the time until the strategy acts if nothing changes, in ms. It is 0 if it acts now, and -1 if never.
	Wait int64 `json:"wait"`
}

// BrokerState names a strategy's judgment of a broker.
type BrokerState string

// The states of a broker, from the least to the most urgent.
const (
	Idle        BrokerState = "idle"        // it has too little traffic to be worth a move
	Balanced    BrokerState = "balanced"    // it is within the threshold
	Holding     BrokerState = "holding"     // it is above the threshold, which may be temporary
	Deferred    BrokerState = "deferred"    // rebalancing waits for further restarts
	Underloaded BrokerState = "underloaded" // it has less than half of its fair share
	Imbalanced  BrokerState = "imbalanced"  // it is above the threshold, and that will last
	Confirming  BrokerState = "confirming"  // it reports an overload that its bundles do not explain yet
	Overloaded  BrokerState = "overloaded"  // its utilization is above the overload threshold
)
