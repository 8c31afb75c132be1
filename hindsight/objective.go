package hindsight

import (
	"slices"

	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// The planner greedily minimizes
//
//	sum over brokers of (risk + skew) + price * topics moved / topics per broker
//
//	risk = sum over outlooks of weight * ramp(utilization)
//	skew = max(0, mean load of recent minutes / fair share - 1), in a pool that is due; see trigger.go
//
// An outlook is traffic that the cluster should be ready for: the short-term forecast, or a peak of the last day.
const (
	riskMargin = 0.2  // risk starts this far below the overload threshold
	maxPrice   = 0.15 // per topic, so that a broker with few topics is relieved too
	riskPrice  = 4.9  // price of a move that reduces risk
	skewPrice  = 0.02 // price of a move that reduces skew, times that skew
	peakWeight = 0.04 // of a past peak, for each time it occurred; the forecast weighs 1
	throttled  = 1.1  // the presumed demand on a saturated broker, over its traffic
	brimful    = 0.95 // the utilization of a stated capacity from which a broker's clients may wait
)

// ramp is 0 up to riskMargin below the limit, and rises cubically to 1 at the limit. Beyond it the slope still grows,
// so that leveling two overloaded brokers is a gain.
func ramp(utilization, limit float64) float64 {
	x := max(0, 1+(utilization-limit)/riskMargin)
	if x > 1 {
		return x*x + x - 1
	}
	return x * x * x
}

// outlook is one assumption about the traffic of every bundle.
type outlook struct {
	weight  float64
	rates   []float32                   // by bundle
	surge   map[int32]loadmodel.Traffic // bundles that differ from rates
	brokers []loadmodel.Traffic         // totals, including planned moves
}

// addOutlooks adds the forecast, which comes first, and the remembered peaks.
func (a *projection) addOutlooks(peaks []peak, surges [][]surge) {
	from := func(m *minute, weight float64) outlook {
		o := outlook{weight: weight, rates: m.cost, brokers: make([]loadmodel.Traffic, len(a.brokers))}
		for i := range o.brokers {
			o.brokers[i] = m.broker(i)
		}
		return o
	}
	a.outlooks = []outlook{from(&a.forecast, 1)}
	a.unthrottle(&a.outlooks[0])
	for k, bundles := range surges {
		o := from(&a.baseline, min(1, peakWeight*float64(peaks[k].Times)))
		o.surge = make(map[int32]loadmodel.Traffic, len(bundles))
		for _, s := range bundles {
			if at := a.owner[s.bundle]; at >= 0 {
				usual := a.traffic(o.rates, s.bundle)
				if a.extras != nil {
					s.traffic = s.traffic.WithUnbatched(a.extras[s.bundle].unbatched)
					s.traffic.CPU = usual.CPU
				}
				o.brokers[at] = o.brokers[at].Plus(s.traffic).Minus(usual)
				o.surge[s.bundle] = s.traffic
			}
		}
		a.outlooks = append(a.outlooks, o)
	}
}

// unthrottle raises the traffic of saturated brokers, which serve less than their clients ask for, and adds their
// catch-up. That is only a presumption, so each one's utilization without it becomes the ceiling for the brokers that
// relieve it. A broker whose clients wait has that ceiling too, even before its relief is due.
func (a *projection) unthrottle(o *outlook) {
	saturated := make([]bool, len(a.brokers))
	for i := range a.brokers {
		saturated[i] = a.delayed[i] || a.scale.Throttles(i) && a.utilization(i, a.latest().broker(i)) > a.scale.Threshold
		if saturated[i] || a.waits(i) {
			if a.ceiling == nil {
				a.ceiling, o.surge = make([]float64, len(a.brokers)), map[int32]loadmodel.Traffic{}
			}
			a.ceiling[i] = max(a.utilization(i, o.brokers[i]), a.scale.Threshold)
		}
	}
	for b := int32(0); a.ceiling != nil && int(b) < len(a.owner); b++ {
		if at := a.owner[b]; at >= 0 && saturated[at] {
			o.surge[b] = a.traffic(o.rates, b).Times(throttled).Plus(a.readings.Of(int(b)).CatchUp)
			o.brokers[at] = o.brokers[at].Plus(o.surge[b]).Minus(a.traffic(o.rates, b))
		}
	}
}

// inherits reports whether a broker, with one more bundle or none, would only take over a saturated one's overload, or
// the waiting of its clients.
func (p *planner) inherits(broker, gained, saturated int32) bool {
	if p.ceiling == nil || p.ceiling[saturated] == 0 {
		return false
	}
	o := &p.outlooks[0]
	t := o.brokers[broker]
	if gained != none {
		t = t.Plus(p.traffic(o.rates, gained))
	}
	for _, b := range p.served[broker] {
		if presumed, ok := o.surge[b]; ok {
			t = t.Plus(p.traffic(o.rates, b)).Minus(presumed)
		}
	}
	ceiling := p.ceiling[saturated]
	if p.waits(int(saturated)) {
		ceiling = min(ceiling, max(p.brim(int(broker)), p.scale.Threshold))
	}
	return exact(p.utilization(int(broker), t)-ceiling) >= 0
}

// waits reports whether a broker's clients are waiting, and plans are to consider that.
func (a *projection) waits(broker int) bool {
	relief := a.scale.Relief(broker)
	return relief != loadstate.ReliefNone && relief != loadstate.ReliefOff
}

// brim is the utilization up to which a broker keeps no client waiting. An observed limit has been carried in full,
// whereas protocol overhead takes a part of a stated speed.
func (a *projection) brim(broker int) float64 {
	if a.scale.ObservedLimit(broker).Value > 0 {
		return 1
	}
	return brimful
}

// onlyShifts reports whether a bundle of a saturated broker would fill another one about as much, even if it were alone
// there. Its move would only interrupt its clients, so it is for its neighbors to leave.
func (p *planner) onlyShifts(bundle, from, to int32) bool {
	const leastGain = 0.1
	if p.ceiling == nil || p.ceiling[from] == 0 {
		return false
	}
	o := &p.outlooks[0]
	return p.utilization(int(to), p.expected(o, bundle)) > (1-leastGain)*p.utilization(int(from), o.brokers[from])
}

// commonOverhead is the median utilization that is not load. Using each broker's own would turn the noise of CPU
// readings into moves; a difference that lasts is part of the model's load.
func (a *projection) commonOverhead() float64 {
	overheads := make([]float64, len(a.brokers))
	for i := range overheads {
		t := a.latest().broker(i)
		overheads[i] = a.scale.UtilizationAt(i, t) - a.scale.ExpectedLoad(i, t)
	}
	slices.Sort(overheads)
	return max(0, overheads[(len(overheads)-1)/2])
}

// utilization leaves out a broker's unexplained usage as noise, unless it has lasted or keeps clients waiting.
func (a *projection) utilization(broker int, t loadmodel.Traffic) float64 {
	if a.burdened[broker] || a.delayed[broker] {
		return a.scale.UtilizationAt(broker, t)
	}
	return a.scale.ExpectedLoad(broker, t) + a.overhead
}

// expected is a bundle's traffic in an outlook. The bundle none has no traffic.
func (a *projection) expected(o *outlook, bundle int32) loadmodel.Traffic {
	if t, ok := o.surge[bundle]; ok || bundle == none {
		return t
	}
	return a.traffic(o.rates, bundle)
}

// none stands for no bundle.
const none = -1

// riskWith is a broker's risk if it gained one bundle and lost another.
func (a *projection) riskWith(broker, gained, lost int32) (risk float64) {
	if !a.scale.Measured {
		return 0
	}
	for k := range a.outlooks {
		o := &a.outlooks[k]
		t := o.brokers[broker].Plus(a.expected(o, gained)).Minus(a.expected(o, lost))
		risk += o.weight * ramp(a.utilization(int(broker), t), a.scale.Threshold)
	}
	return risk
}

// addedRisk is how much the total risk rises if a bundle moves and another, or none, comes back. It is 0 if it falls.
func (p *planner) addedRisk(from, to, bundle, back int32) float64 {
	added := p.riskWith(to, bundle, back) - p.risk[to]
	if added <= 0 && back == none {
		return 0
	}
	return max(0, exact(added+p.riskWith(from, back, bundle)-p.risk[from]))
}
