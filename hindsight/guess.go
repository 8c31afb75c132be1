package hindsight

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/topics/event"
)

// estimate finds what bundles cost of which nothing is known, as brokers may publish only their heaviest: an equal part
// each of what their broker handles beyond the others, but no more than the lightest of those, unless they are new, as
// parts of one that was split. Those of the system namespace cost nothing: what a broker handled may be of a minute
// ago, and is gone. It says whether anything is new.
func (b *history) estimate(before *history, snap *balance.Snapshot) bool {
	if len(b.minutes) == 0 || !b.holes {
		return false
	}
	cost, blank := b.minutes[len(b.minutes)-1].cost, make([]int, len(b.brokers))
	some := false
	for i, at := range b.owner {
		if cost[i*figures] != cost[i*figures] && at >= 0 {
			some = true
			if event.IsOrdinary(snap.Bundles[i].Namespace) {
				blank[at]++
			}
		}
	}
	if !some {
		return false
	}
	known, lightest, topics := b.sum(cost), make([][figures]float32, len(b.brokers)), make([]int64, len(b.brokers))
	for i, at := range b.owner {
		if c := [figures]float32(cost[i*figures:]); at >= 0 && c[0] == c[0] && blank[at] > 0 {
			topics[at] += int64(b.topics[i])
			if l := &lightest[at]; *l == [figures]float32{} || c[bytesIn]+c[bytesOut] < l[bytesIn]+l[bytesOut] {
				*l = c
			}
		}
	}
	if b.guess = before.guess; b.guess == nil {
		b.guess = slices.Repeat([]float32{unknown}, len(cost))
	}
	own := before.guess == nil
	for i, at := range b.owner {
		if at < 0 || cost[i*figures] == cost[i*figures] || b.guess[i*figures] == b.guess[i*figures] {
			continue
		}
		if !event.IsOrdinary(snap.Bundles[i].Namespace) {
			if !own {
				b.guess, own = slices.Clone(b.guess), true
			}
			clear(b.guess[i*figures : (i+1)*figures])
			continue
		}
		all, count, ok := handled(&snap.Brokers[at])
		if !ok {
			continue
		}
		if !own {
			b.guess, own = slices.Clone(b.guess), true
		}
		b.topics[i] = int32(min(max(1, (count-topics[at])/int64(blank[at])), maxCount))
		for f := range all {
			rest := max(0, float64(all[f])-known[int(at)*figures+f]) / float64(blank[at])
			if most := float64(lightest[at][f]); known[int(at)*figures+f] > 0 && b.measured[i] != later {
				rest = min(rest, most)
			}
			b.guess[i*figures+f] = float32(math.Round(rest))
		}
	}
	return own
}

// handled are the figures and topics of a broker as it reports them, false if they are none that can be.
func handled(b *balance.Broker) (all [figures]float32, topics int64, ok bool) {
	t, ok := loadmodel.Reported(b)
	switch {
	case b.Load != nil:
		topics = b.Load.Topics
	case b.Local != nil:
		topics = b.Local.NumTopics
	}
	return [figures]float32{float32(t.BytesIn), float32(t.BytesOut), float32(1000 * t.Messages)}, topics, ok
}
