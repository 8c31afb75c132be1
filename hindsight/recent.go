package hindsight

import (
	"math"
	"slices"
	"time"
)

// Statistics of a few seconds are noisier than those of a minute, and every swing would look like a reason to move. So
// a minute's rates are the mean of its readings, or what a bundle has kept up for two readings if that is a surge over
// this minute or an earlier one (tweets with noise).

// unsmoothed returns the rates of the latest readings.
func (b *history) unsmoothed() []float32 {
	if n := len(b.recent); n > 0 {
		return b.recent[n-1].cost
	}
	return b.latest().cost
}

// smooth takes in the rates at now, and returns those of the minute. Times are in ms. The sampled bundles keep theirs,
// which have already outlasted a burst.
func (b *history) smooth(rates []float32, now, interval int64, sampled []int32) []float32 {
	window := time.Minute.Milliseconds()
	if interval >= window {
		return rates
	}
	from := now - window + interval/2 // a reading stands until the next one, and the latest for half an interval
	b.recent = append(b.recent, minute{at: now, cost: rates})
	for len(b.recent) > 1 && b.recent[1].at <= from {
		b.recent = b.recent[1:]
	}
	if b.recent[0].at > from { // the first readings can predate the traffic
		return rates
	}
	mean, least := make([]float64, len(rates)), slices.Clone(rates)
	for k, m := range b.recent {
		until := from + window
		if k+1 < len(b.recent) {
			until = b.recent[k+1].at
		}
		weight := float64(until-max(m.at, from)) / float64(window)
		for f, x := range m.cost {
			if mean[f] += weight * float64(x); until > now-interval {
				least[f] = min(least[f], x)
			}
		}
	}
	for f, kept := range least {
		least[f] = float32(math.Round(mean[f]))
		usual := least[f]
		if n := len(b.minutes); n > 1 {
			usual = min(usual, b.minutes[n-2].cost[f])
		}
		if kept > surgeFactor*usual {
			least[f] = max(least[f], kept)
		}
	}
	for _, i := range sampled {
		copy(b.costs(least, int(i)), b.costs(rates, int(i)))
	}
	return least
}
