package loadmodel

import (
	"cmp"
	"maps"

	"github.com/ballast-lb/ballast/balance"
)

// WithoutResends returns a copy of an indexed snapshot that ignores each reported NIC overload that traffic cannot
// explain. In an outage, clients send their pending messages again with every reconnect. Those fill the NIC, but they
// have stopped by the time that a report shows them.
func WithoutResends(snap *balance.Snapshot) *balance.Snapshot {
	out := *Reconciled(snap)
	m, h := Of(&out), *out.History
	h.Brokers, out.History = maps.Clone(h.Brokers), &h
	expected := quorumPrice(cmp.Or(h.WriteQuorum, 1))
	for i, id := range snap.BrokerIDs() {
		b, seen := h.Brokers[id]
		if !seen {
			continue
		}
		traffic := m.Traffic(i) // of its bundles, because its own totals can include resent messages
		for r := BandwidthIn; r <= BandwidthOut; r++ {
			if m.latest[i].usage[r] > (1+steady)*max(m.Cost(traffic)[r], expected.cost(traffic)[r]) {
				b.Surplus[r] = 0
			}
		}
		h.Brokers[id] = b
	}
	return &out
}
