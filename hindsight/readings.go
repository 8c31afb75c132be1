package hindsight

import (
	"cmp"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// ratesOf converts traffic to whole numbers, so that sums do not depend on their order.
func ratesOf(t loadmodel.Traffic) [figures]float32 {
	return [...]float32{float32(math.Round(t.BytesIn)), float32(math.Round(t.BytesOut)),
		float32(math.Round(1000 * t.Messages))}
}

// read records the owners and the accepted load of a snapshot's bundles. It returns the bundles that changed owners,
// and whether any was measured again. ok is false if the snapshot has other bundles, or another order.
func (b *history) read(before *history, snap *balance.Snapshot, sameBrokers bool) (moved []int32, fresh, ok bool) {
	if len(b.names) != len(snap.Bundles) {
		return nil, false, false
	}
	var rates []float32 // the latest minute's, copied at the first change
	var sampled []int32 // bundles whose rates come from a traffic sample
	var firsts []int32  // bundles whose earlier rates were only estimates
	if len(b.minutes) == 0 {
		rates = make([]float32, len(b.names)*figures)
	}
	namespace, internal := "", false
	for i := range snap.Bundles {
		x := &snap.Bundles[i]
		if x.Name != b.names[i] {
			return nil, false, false
		}
		if b.look(before, snap, i, sameBrokers) {
			moved = append(moved, int32(i))
		}
		if x.MeasuredAt != 0 && x.MeasuredAt == b.measured[i] && b.readings.Plain(i) && before.readings.Plain(i) {
			continue
		}
		r, wasMeasured := b.readings.Of(i), b.measured[i] > 0
		if x.Namespace != namespace {
			namespace, internal = x.Namespace, !event.IsOrdinary(x.Namespace)
		}
		if internal { // the traffic of Pulsar's and Ballast's own topics is never an imbalance
			r.Traffic = loadmodel.Traffic{}
		} else if b.note(int32(i), &r); r.At == 0 && wasMeasured {
			continue
		}
		if b.topics[i], b.clients[i] = int32(min(r.Topics, maxCount)), int32(min(r.Clients, maxCount)); r.At > 0 {
			fresh, b.measured[i] = fresh || r.At != b.measured[i], r.At
		}
		if r.Quality == loadstate.Sampled {
			sampled = append(sampled, int32(i))
		}
		f := ratesOf(r.Traffic)
		if rates == nil {
			if f == [figures]float32(b.unsmoothed()[i*figures:]) {
				continue
			}
			rates = slices.Clone(b.unsmoothed())
		}
		if copy(rates[i*figures:], f[:]); !wasMeasured && len(b.minutes) > 0 {
			firsts = append(firsts, int32(i))
		}
		fresh = fresh || wasMeasured
	}
	b.backfill(firsts, rates)
	if fresh {
		if rates == nil {
			rates = b.unsmoothed()
		}
		b.record(snap.Now/60_000, b.smooth(rates, snap.Now, loadmodel.Interval(snap.Settings), sampled))
	}
	return moved, fresh, true
}

// note keeps what a reading says beyond rates.
func (b *history) note(bundle int32, r *loadmodel.Reading) {
	if r.Quality == loadstate.Rejected {
		b.odd = append(b.odd, bundle)
	}
	if t := r.Traffic; t.CPU != 0 || t.Unbatched != 0 {
		if b.extras == nil {
			b.extras = make([]extra, len(b.names))
		}
		b.extras[bundle] = extra{t.CPU, t.Unbatched / cmp.Or(t.Messages, 1)}
	}
}

// record stores the rates of a minute.
func (b *history) record(at int64, rates []float32) {
	if n := len(b.minutes); n > 0 && b.minutes[n-1].at == at {
		b.minutes = b.minutes[:n-1]
	}
	b.minutes = append(b.minutes, minute{at: at, cost: rates})
	if n := len(b.minutes); n > remembered {
		b.minutes = slices.Clone(b.minutes[n-remembered:])
	}
}

// backfill gives bundles the same rates in all of the past, which would otherwise show a step that never happened.
func (b *history) backfill(bundles []int32, rates []float32) {
	if len(bundles) == 0 {
		return
	}
	fill := func(m *minute) {
		m.cost, m.sums = slices.Clone(m.cost), nil
		for _, i := range bundles {
			copy(m.cost[i*figures:(i+1)*figures], rates[i*figures:])
		}
	}
	for t := range b.minutes {
		fill(&b.minutes[t])
	}
	for t := range b.recent {
		fill(&b.recent[t])
	}
	fill(&b.baseline)
	fill(&b.forecast)
}
