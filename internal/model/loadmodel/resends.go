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

// WithoutResends returns a copy of an indexed snapshot in which no NIC carries more than its broker's traffic can cost.
// In an outage, clients send their pending messages again with every reconnect. Those fill the NIC but appear in no
// statistics, and they have stopped by the time that a report shows them.
//
// The prices are those from before the outage, but at least one byte each: an earlier fault can have lowered them.
func WithoutResends(snap *balance.Snapshot, before NICPrices) *balance.Snapshot {
	out := *Reconciled(snap)
	h := *out.History
	h.Brokers, out.History = maps.Clone(h.Brokers), &h
	for id, b := range h.Brokers {
		t := AverageTraffic(b).Times(kbitPerByte)
		b.Usage[BandwidthIn] = min(b.Usage[BandwidthIn], max(1, before.In)*t.BytesIn)
		b.Usage[BandwidthOut] = min(b.Usage[BandwidthOut], max(1, before.Out)*t.BytesOut+max(1, before.Bookies)*t.BytesIn)
		b.Surplus[BandwidthIn], b.Surplus[BandwidthOut] = 0, 0
		h.Brokers[id] = b
	}
	return &out
}
