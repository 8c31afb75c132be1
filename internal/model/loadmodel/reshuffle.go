package loadmodel

import (
	"maps"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
)

// longestHold, in ms, lets the model follow the reports on a cluster whose bundles never stop moving.
const longestHold = 600_000

// reshuffled reports whether much of the traffic has just changed owners, ignoring moves before a time (Unix ms).
// Brokers then report usage and traffic for different sets of bundles, which says nothing about what traffic costs.
func reshuffled(snap *balance.Snapshot, since int64) bool {
	const much = 0.1
	moved, all := 0.0, 0.0
	for i := range snap.Bundles {
		b := &snap.Bundles[i]
		t, _ := measuredTraffic(b)
		if all += t.Bytes(); b.OwnerSince > max(since, snap.Now-SettleMillis) {
			moved += t.Bytes()
		}
	}
	return moved > much*all
}

// holdPrices rewrites the averages in h so that traffic costs what it did before. It does nothing if the brokers
// together use far more than that predicts: the earlier prices were then too low.
func holdPrices(h, before *load.History, snap *balance.Snapshot) {
	const farMore = 1.5
	latest := samplesOf(snap)
	p, held := fitPrices(averaged(snap, latest, before), before), map[string]load.BrokerHistory{}
	var predicted, reported Vector
	for i := range snap.Brokers {
		id := snap.Brokers[i].ID
		b, ok := h.Brokers[id]
		if !ok {
			continue
		}
		past, seen := before.Brokers[id]
		if seen && past.Limit != b.Limit {
			continue
		}
		is, was := p.Cost(averageTraffic(b)), p.Cost(averageTraffic(past))
		for r := range b.Usage {
			if latest[i].measured[r] {
				b.Usage[r] = max(0, past.Usage[r]+is[r]-was[r])
				predicted[r], reported[r] = predicted[r]+b.Usage[r], reported[r]+latest[i].usage[r]
			}
		}
		b.Background, b.BackgroundSince = past.Background, past.BackgroundSince
		held[id] = b
	}
	for r := range reported {
		if reported[r] > farMore*predicted[r] {
			return
		}
	}
	maps.Copy(h.Brokers, held)
}
