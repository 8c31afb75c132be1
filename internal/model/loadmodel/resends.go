package loadmodel

import (
	"maps"
	"math"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
)

// NICPrices are the bytes that a NIC carries per byte of traffic.
type NICPrices struct {
	In      float64 `json:"in"`                // received per byte that producers send
	Out     float64 `json:"out"`               // sent per byte that consumers receive
	Bookies float64 `json:"bookies"`           // sent per byte that producers send
	Traffic float64 `json:"traffic,omitempty"` // bytes/s of the mean broker when they were measured
}

// NICPrices returns the prices of the brokers' averaged reports, to two decimals.
func (s *Scale) NICPrices() NICPrices {
	bytes := func(price float64) float64 { return math.Round(100*price/kbitPerByte) / 100 }
	return NICPrices{bytes(s.inPerByte), bytes(s.outPerByte), bytes(s.outPerByteIn),
		math.Round(meanTraffic(s.latest).Bytes())}
}

// bounds returns what traffic can cost now that the mean broker has this many bytes/s. An earlier fault can have
// lowered a price, so each can rise to one byte. What exceeds one byte can be other usage of the NIC, which does not
// grow with the traffic.
func (p NICPrices) bounds(traffic float64) (least, most prices) {
	convert := func(bound func(price float64) float64) prices {
		return prices{inPerByte: kbitPerByte * bound(p.In), outPerByte: kbitPerByte * bound(p.Out),
			outPerByteIn: kbitPerByte * bound(p.Bookies)}
	}
	measured := min(1, ratio(p.Traffic, traffic))
	return convert(func(price float64) float64 { return min(price, 1+measured*(price-1)) }),
		convert(func(price float64) float64 { return max(price, 1) })
}

// WithoutResends returns a copy of an indexed snapshot in which each NIC carries what its broker's traffic can cost,
// judged by the prices from before an outage. In an outage, clients send their pending messages again with every
// reconnect. Those fill the NIC but appear in no statistics, and they have stopped by the time that a report shows
// them. Such a report also lacks the writes to bookies, which would make traffic seem too cheap to explain an overload.
func WithoutResends(snap *balance.Snapshot, before NICPrices) *balance.Snapshot {
	out := *Reconciled(snap)
	m, h := Of(&out), *out.History
	h.Brokers, out.History = maps.Clone(h.Brokers), &h
	least, most := before.bounds(meanTraffic(m.latest).Bytes())
	eachNIC := func(correct func(i, r int, b *load.BrokerHistory)) {
		for i := range snap.Brokers {
			if b, seen := h.Brokers[snap.Brokers[i].ID]; seen {
				correct(i, BandwidthIn, &b)
				correct(i, BandwidthOut, &b)
				h.Brokers[snap.Brokers[i].ID] = b
			}
		}
	}
	eachNIC(func(i, r int, b *load.BrokerHistory) {
		b.Usage[r] = clamp(b.Usage[r], least.Cost(AverageTraffic(*b))[r], most.Cost(AverageTraffic(*b))[r])
		if m.latest[i].usage[r] > (1+steady)*most.Cost(m.Traffic(i))[r] { // its own totals can include resent messages
			b.Surplus[r] = 0
		}
	})
	// The higher prices explain an overload, but add none: a broker's topics can be cheaper, as non-persistent ones are.
	repriced := NewScale(&out)
	eachNIC(func(i, r int, b *load.BrokerHistory) {
		usage := func(s *Scale, r int) float64 { return s.Fixed[i][r] + s.Cost(m.AllTraffic(i))[r] }
		switch limit := &b.Delay.Limit; {
		case b.Delay.Relief != load.ReliefDue || limit.Resource == CPU:
			safe := (1 - steady) * ratio(m.Limit, m.Weight[r]) * m.Capacity[i][r]
			b.Surplus[r] -= max(0, usage(repriced, r)-max(usage(m.Scale, r), safe))
		case limit.Resource == r && usage(m.Scale, r) > 0: // its clients wait, so it is as full at any prices
			limit.Value *= ratio(max(usage(repriced, BandwidthIn), usage(repriced, BandwidthOut)), usage(m.Scale, r))
		}
	})
	return &out
}
