package cluster

import "github.com/ballast-lb/ballast/balance"

// Unanswered returns the registered brokers whose requests fail or time out. While there is one, the load of the others
// does not show that the cluster is balanced.
func Unanswered(snap *balance.Snapshot) (ids []string) {
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		timedOut := b.Delay.Stalled || b.Delay.Probe >= float64(ProbeTimeout.Milliseconds())
		if timedOut || b.Stale.Code == StaleNoAnswer.ID || b.Stale.Code == "REPORT_NO_ANSWER" {
			ids = append(ids, b.ID)
		}
	}
	return ids
}
