package hindsight

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/topics/event"
)

// estimate asks the load model for the traffic of the bundles without a usable reading, and reports whether it did.
// An estimate moves with its bundle. It is renewed once a minute, but not while broker totals can predate a move.
func (b *history) estimate(before *history, snap *balance.Snapshot) bool {
	if len(b.minutes) == 0 || !b.holes {
		return false
	}
	b.guess = before.guess
	latest := b.latest()
	renew := len(before.minutes) > 0 && before.latest().at != latest.at && snap.Now-b.movedAt >= loadmodel.SettleMillis
	believed := func(i int) (loadmodel.Traffic, bool) {
		rates := b.costs(latest.cost, i)
		if renew {
			rates = latest.cost[i*figures:]
		}
		return trafficOf(rates), rates[0] == rates[0]
	}
	var missing []int
	for i, at := range b.owner {
		if x := latest.cost[i*figures]; x == x || at < 0 || !event.IsOrdinary(snap.Bundles[i].Namespace) {
			continue
		}
		_, reports := loadmodel.Reported(&snap.Brokers[at])
		if _, ok := believed(i); !ok && reports {
			missing = append(missing, i)
		}
	}
	if len(missing) == 0 {
		return false
	}
	model := loadmodel.OfReadings(snap, believed)
	if b.guess = slices.Clone(b.guess); b.guess == nil {
		b.guess = slices.Repeat([]float32{unknown}, len(latest.cost))
	}
	for _, i := range missing {
		t := model.Bundle(i)
		for f, rate := range [figures]float64{t.BytesIn, t.BytesOut, 1000 * t.Messages} {
			b.guess[i*figures+f] = float32(math.Round(rate))
		}
	}
	b.estimateTopics(snap, slices.DeleteFunc(missing, func(i int) bool { return snap.Bundles[i].Stats.Topics > 0 }))
	return true
}

// estimateTopics gives each of the bundles an equal part of the topics that its broker reports beyond the others.
func (b *history) estimateTopics(snap *balance.Snapshot, bundles []int) {
	counted, parts := make([]int64, len(b.brokers)), make([]int64, len(b.brokers))
	for _, i := range bundles {
		b.topics[i] = 0
		parts[b.owner[i]]++
	}
	for i, at := range b.owner {
		if at >= 0 {
			counted[at] += int64(b.topics[i])
		}
	}
	for _, i := range bundles {
		at, reported := b.owner[i], int64(0)
		switch x := &snap.Brokers[at]; {
		case x.Load != nil:
			reported = x.Load.Topics
		case x.Local != nil:
			reported = x.Local.NumTopics
		}
		b.topics[i] = int32(min(max(1, (reported-counted[at])/parts[at]), maxCount))
	}
}
