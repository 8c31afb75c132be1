package loadmodel

import (
	"maps"
	"math"

	"github.com/ballast-lb/ballast/balance"
)

// NICPrices are the bytes that a NIC carries per byte of traffic.
type NICPrices struct {
	In      float64 `json:"in"`      // received per byte that producers send
	Out     float64 `json:"out"`     // sent per byte that consumers receive
	Bookies float64 `json:"bookies"` // sent per byte that producers send
}

// NICPrices returns the prices of the brokers' averaged reports, to two decimals.
func (s *Scale) NICPrices() NICPrices {
	bytes := func(price float64) float64 { return math.Round(100*price/kbitPerByte) / 100 }
	return NICPrices{bytes(s.inPerByte), bytes(s.outPerByte), bytes(s.outPerByteIn)}
}

// WithoutResends returns a copy of an indexed snapshot in which each NIC carries what its broker's traffic can cost.
// In an outage, clients send their pending messages again with every reconnect. Those fill the NIC but appear in no
// statistics, and they have stopped by the time that a report shows them. Such a report also lacks the writes to
// bookies, which would make traffic seem too cheap to explain an overload.
//
// The prices are those from before the outage. An earlier fault can have lowered them, so each can rise to one byte.
func WithoutResends(snap *balance.Snapshot, before NICPrices) *balance.Snapshot {
	least := prices{inPerByte: kbitPerByte * before.In, outPerByte: kbitPerByte * before.Out,
		outPerByteIn: kbitPerByte * before.Bookies}
	most := prices{inPerByte: kbitPerByte * max(1, before.In), outPerByte: kbitPerByte * max(1, before.Out),
		outPerByteIn: kbitPerByte * max(1, before.Bookies)}
	out := *Reconciled(snap)
	m, h := Of(&out), *out.History
	h.Brokers, out.History = maps.Clone(h.Brokers), &h
	for i, latest := range m.latest {
		b, seen := h.Brokers[snap.Brokers[i].ID]
		if !seen {
			continue
		}
		for _, r := range [...]int{BandwidthIn, BandwidthOut} {
			b.Usage[r] = clamp(b.Usage[r], least.Cost(AverageTraffic(b))[r], most.Cost(AverageTraffic(b))[r])
			if latest.usage[r] > (1+steady)*most.Cost(m.Traffic(i))[r] { // its own totals can include resent messages
				b.Surplus[r] = 0
			}
		}
		h.Brokers[snap.Brokers[i].ID] = b
	}
	return &out
}
