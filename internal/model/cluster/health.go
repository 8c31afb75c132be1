package cluster

// Health is what a process has learned from the brokers' health checks since it started, as leader or on standby.
type Health struct {
	Passed   bool  // some check has passed, so the check itself works
	OutageAt int64 // Unix ms of the last observation in which most checks failed; 0 = there was none
}
