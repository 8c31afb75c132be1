package hindsight

import (
	"slices"

	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

const (
	baselineMinutes = 360 // the baseline is a plain mean up to this age, then an exponential one
	maxAcceleration = 3   // times the previous rise: a single step is not a trend
)

// trafficOf converts stored rates.
func trafficOf[T float32 | float64](f []T) loadmodel.Traffic {
	return loadmodel.Traffic{BytesIn: float64(f[bytesIn]), BytesOut: float64(f[bytesOut]),
		Messages: float64(f[messages]) / 1000}
}

func (m *minute) broker(i int) loadmodel.Traffic {
	t := trafficOf(m.sums[i*figures:])
	if m.more != nil {
		t = t.Plus(m.more[i])
	}
	return t
}

func (b *history) latest() *minute { return &b.minutes[len(b.minutes)-1] }

// traffic returns a bundle's traffic at some rates. A discount was measured at the latest ones, and shrinks with lower
// rates, which would otherwise cost less than nothing.
func (b *history) traffic(rates []float32, bundle int32) loadmodel.Traffic {
	t := trafficOf(b.costs(rates, int(bundle)))
	if b.extras == nil {
		return t
	}
	x, latest := b.extras[bundle], trafficOf(b.costs(b.latest().cost, int(bundle))).Bytes()
	if t.CPU = x.cpu; x.cpu < 0 && t.Bytes() < latest {
		t.CPU *= t.Bytes() / latest
	}
	return t.WithUnbatched(x.unbatched)
}

// updateBaseline folds a finished minute into each bundle's long-term mean.
func (b *history) updateBaseline(before *history) {
	latest, mean := b.latest().cost, b.baseline.cost
	finished := len(before.minutes) > 0 && before.latest().at != b.latest().at
	if finished {
		b.age++
	}
	if b.age == 0 {
		b.baseline = minute{cost: latest}
		return
	}
	if !finished {
		return
	}
	mean = slices.Clone(mean)
	past, weight := b.minutes[len(b.minutes)-2].cost, 1/float32(min(b.age, baselineMinutes))
	for f := range mean {
		mean[f] += float32(weight * (past[f] - mean[f]))
	}
	b.baseline = minute{cost: mean}
}

// updateForecast extrapolates by a minute the bundles whose traffic has risen twice in a row. A step does that too, to
// the average that it falls in and to the next, so three rises are needed after samples have shown one (surges). A
// dip right after a rise counts only half, or destinations would be chosen for their noise (tweets with noise). The
// other bundles keep their latest rates.
func (b *history) updateForecast() {
	last := len(b.minutes) - 1
	b.forecast = minute{cost: b.latest().cost}
	if last < 3 {
		return
	}
	rates := slices.Clone(b.forecast.cost)
	for i, measured := range b.measured {
		t := last
		if measured/60_000 < b.minutes[last].at && rates[i*figures] == b.minutes[last-1].cost[i*figures] {
			t-- // its broker has not reported in this minute yet
		}
		for f := i * figures; f < (i+1)*figures; f++ {
			past := func(k int) float32 { return b.minutes[max(0, t-k)].cost[f] }
			rise := past(1) - past(2)
			if dip := min(past(1)-rates[f], rise, rates[f]/2); dip > 0 {
				rates[f] += dip / 2
				continue
			}
			if b.surged >= b.minutes[max(0, t-2)].at {
				rise = min(rise, maxAcceleration*(past(2)-past(3)))
			}
			rates[f] += max(0, min(rates[f]-past(1), maxAcceleration*rise))
		}
	}
	b.forecast.cost = rates
}
