package loadmodel

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/topics/event"
)

// Brokers work per entry and per wake-up, but report messages and bytes, so equal traffic can cost several times as
// much CPU in one bundle as in another. The CPU that prices do not explain is presumed to belong to the broker's
// bundles. Every move tests that presumption: once the reports cover the move, each suspect's part is scaled until the
// parts on each broker add up again. Bundles that brought nothing along drop out. What stayed behind is then expected
// to stay with further moves too, and it is the host's when no suspect is left.
const (
	// In fractions of a broker's CPU.
	excessMin = 0.12 // a new excess is at least this large,
	busyCPU   = 0.4  // on a broker that uses this much, or is expected to
	noiseCPU  = 0.04 // smaller differences are ignored

	// steady is the fraction by which traffic can change before the offset between the measurements of CPU and traffic
	// can explain a residual.
	steady = 0.15
	// conclusive is the fraction of an excess that must fail to follow moves before the rest is expected to stay.
	conclusive = 0.25
	// reserve is the fraction of its part that a remaining suspect then keeps, and of its price that any bundle costs.
	reserve = 0.1
	// acquitted scales the suspicion of a bundle whose namespace costs nothing extra on another broker.
	acquitted = 0.02
	// warmUp is the time after its start, in ms, in which a broker's own JIT can look like other work on its host.
	warmUp = 600_000
	// leastShare bounds how many bundles of a broker are tracked.
	leastShare = 0.0002
)

// attributed is the CPU of the costly bundles that a broker owns now.
func (s *step) attributed(broker int) (sum float64) {
	for _, i := range s.tallies[broker].costly {
		sum += s.h.Bundles[s.snap.Bundles[i].Name].CPU
	}
	return sum
}

// attribute assigns the CPU that the prices and the earlier attribution leave unexplained.
func (s *step) attribute(p *prices) {
	residuals, others := make([]float64, len(s.brokers)), make([]float64, 0, len(s.brokers))
	for i := range s.brokers {
		if x := s.averaged(i); x.ok && x.measured[CPU] {
			others = append(others, x.usage[CPU]-p.Cost(x.traffic)[CPU])
		}
	}
	overhead := max(0, median(others, 0)) // what every broker uses beyond its traffic
	var due []int
	vanished := 0.0 // from the destinations of an experiment
	for i := range s.brokers {
		b, x := &s.brokers[i], &s.latest[i]
		residuals[i] = x.usage[CPU] - overhead - p.Cost(x.traffic)[CPU] - s.attributed(i) - b.Background
		if s.residualIsDue(i, residuals[i], p.cpuExplained) {
			due, vanished = append(due, i), vanished+boolean(s.tested[i])*clamp(-residuals[i], 0, s.attributed(i))
		}
	}
	if len(due) == 0 {
		return
	}
	if len(s.past.Bundles) == 0 {
		s.h.ProvisionalUntil = s.snap.Now + Interval(s.snap.Settings) + ReportDelay
	}
	snap := *s.snap
	snap.History = s.h
	readings, cheap := ReadingsOf(&snap), map[string]bool{}
	owned := make([][]int, len(s.brokers))
	for i := range snap.Bundles {
		b, owner := &snap.Bundles[i], snap.BrokerIndex(snap.Bundles[i].Owner)
		if owner < 0 || !event.IsOrdinary(b.Name) {
			continue
		}
		owned[owner] = append(owned[owner], i)
		if t := readings.Of(i).Traffic; t.CPU <= 0 && t.Bytes() > 0 && s.brokers[owner].State == load.Consistent &&
			residuals[owner] < noiseCPU*s.latest[owner].limit[CPU] {
			cheap[b.Namespace] = true
		}
	}
	for _, i := range due {
		suspects := make([]suspect, len(owned[i]))
		for k, bundle := range owned[i] {
			b, r := &snap.Bundles[bundle], readings.Of(bundle)
			r.Traffic.CPU = 0
			x := suspect{name: b.Name, BundleHistory: s.h.Bundles[b.Name], priced: p.Cost(r.Traffic)[CPU]}
			if x.suspicion = x.priced; residuals[i] > 0 {
				x.suspicion = plausibleCPU(r.Traffic) + maxCPUPerClient*float64(r.Clients)
				if cheap[b.Namespace] {
					x.suspicion *= acquitted
				}
			}
			suspects[k] = x
		}
		s.distribute(i, suspects, residuals[i], vanished)
	}
}

// residualIsDue reports whether a broker's unexplained CPU must be attributed now. A new one has to outlast the offset
// between the measurements of CPU and traffic, and more than that unless the broker is overloaded.
func (s *step) residualIsDue(broker int, residual float64, priced bool) bool {
	b, x, now := &s.brokers[broker], &s.latest[broker], s.snap.Now
	limit, expected := x.limit[CPU], x.usage[CPU]-residual
	weight := weightsOf(s.snap, s.h.Weights).CPU
	overloaded := weight*max(x.usage[CPU], expected) > overloadLimit(s.snap)*limit
	known := len(s.tallies[broker].costly) > 0 || b.Background > 0
	usable := x.ok && x.measured[CPU] && !x.unitless && weight > 0 && b.State == load.Consistent
	if residual < 0 && x.usage[CPU] >= saturation*limit {
		residual = 0 // the reading is only a lower bound
	}
	size := math.Abs(residual) / limit
	if !usable || size <= noiseCPU ||
		!known && !overloaded && (!priced || size <= excessMin || max(x.usage[CPU], expected) <= busyCPU*limit) {
		b.Residual, b.ResidualBytes, b.ResidualSince = 0, 0, 0
		return usable && known && s.tested[broker]
	}
	if bytes := x.traffic.Bytes(); b.Residual*residual <= 0 || math.Abs(bytes-b.ResidualBytes) > steady*bytes+IdleBytes {
		b.ResidualSince, b.ResidualBytes = now, bytes
	}
	b.Residual = residual
	unwatched := s.first || overloaded && s.unwatched() // it may have lasted for long
	// One reading of a few seconds says little about the minute that the CPU was measured over.
	aligned := Interval(s.snap.Settings) == UsageInterval(s.snap.Settings)
	return unwatched && (residual > 0 || s.anyOverloaded()) && !s.lagging() ||
		s.tested[broker] && (known || aligned && overloaded && residual > 0) ||
		now-b.ResidualSince >= residualHold(s.snap, overloaded)
}

// anyOverloaded reports whether a broker's CPU is above the overload threshold. Only then is it urgent to know that
// another one's bundles are cheap.
func (s *step) anyOverloaded() bool {
	weight, limit := weightsOf(s.snap, s.h.Weights).CPU, overloadLimit(s.snap)
	return slices.ContainsFunc(s.latest, func(x sample) bool { return weight*x.usage[CPU] > limit*x.limit[CPU] })
}

// residualHold is how long a residual must last, in ms: beyond the next statistics, or several of them.
func residualHold(snap *balance.Snapshot, overloaded bool) int64 {
	if overloaded {
		return UsageInterval(snap.Settings) + ReportDelay/2
	}
	return patience * UsageInterval(snap.Settings)
}

// Pending returns the time, in ms, until the model accounts for an overload that a broker reports: until the reports
// cover its moves, or until its unexplained CPU is attributed. It is 0 if the model is waiting for neither.
func (s *Scale) Pending(broker int) int64 {
	until := int64(0)
	switch b := s.snap.History.Brokers[s.snap.Brokers[broker].ID]; {
	case b.MovedAt != 0:
		until = b.MovedAt + 2*UsageInterval(s.snap.Settings) + ReportDelay
	case b.ResidualSince != 0:
		until = b.ResidualSince + residualHold(s.snap, true)
	default:
		return 0
	}
	return max(until-s.snap.Now, 1)
}

// retract forgets a provisional attribution if the next statistics show that the traffic was not steady.
func (s *step) retract() {
	if s.snap.Now >= s.h.ProvisionalUntil {
		s.h.ProvisionalUntil = 0
		return
	}
	var was, is float64
	for i := range s.snap.Bundles {
		b, before := &s.snap.Bundles[i], s.earlier(i)
		if _, costly := s.h.Bundles[b.Name]; costly && before != nil && before.Known && b.MeasuredAt != before.MeasuredAt {
			was, is = was+TrafficOf(&before.Stats).Bytes(), is+TrafficOf(&b.Stats).Bytes()
		}
	}
	if math.Abs(is-was) <= 2*steady*was+IdleBytes {
		return
	}
	s.h.Bundles, s.ownsBundles, s.h.ProvisionalUntil, s.h.Revision = nil, false, 0, s.past.Revision+1
	for i := range s.brokers {
		b := &s.brokers[i]
		b.Usage[CPU], b.Attributed, b.Background = max(0, b.Usage[CPU]-b.Attributed-b.Background), 0, 0
	}
}

// suspect is a bundle that can have caused a broker's residual.
type suspect struct {
	load.BundleHistory
	name      string
	priced    float64 // CPU of its traffic
	suspicion float64 // relative to the others
}

// distribute divides a residual among a broker's bundles and its host. After a move it is a correction, in proportion
// to what each was assumed to cost. Otherwise it can be a new excess, for which every bundle is a suspect. vanished is
// the CPU that did not arrive with the bundles of an experiment.
func (s *step) distribute(broker int, suspects []suspect, residual, vanished float64) {
	b, noise := &s.brokers[broker], noiseCPU*s.latest[broker].limit[CPU]
	assumed, suspicion := b.Background, 0.0
	for k := range suspects {
		assumed, suspicion = assumed+math.Abs(suspects[k].CPU), suspicion+suspects[k].suspicion
	}
	fresh, stays := math.Abs(residual), 0.0
	if s.tested[broker] && assumed > 0 || residual < 0 && s.attributed(broker)+b.Background >= -residual-noise {
		fresh = 0
	}
	if s.tested[broker] && residual > 0 {
		stays = (1 - reserve) * min(1, ratio(min(residual, vanished), conclusive*(b.Attributed+b.Background)))
	}
	host := b.Background + residual*ratio(b.Background+fresh*boolean(suspicion == 0), assumed+fresh)
	total := 0.0
	for k := range suspects {
		x := &suspects[k]
		weight := math.Abs(x.CPU) + fresh*ratio(x.suspicion, suspicion)
		x.CPU = max(x.CPU+residual*ratio(weight, assumed+fresh), -(1-reserve)*x.priced)
		if x.CPU > 0 && !x.Moved && !x.Followed {
			part := stays
			if x.priced+x.CPU+host > overloadLimit(s.snap)*s.latest[broker].limit[CPU] {
				part = 1 - reserve // no broker could take the bundle, so no move would ever test the presumption
			}
			x.CPU, host = (1-part)*x.CPU, host+part*x.CPU
		}
		total += math.Abs(x.CPU)
	}
	total += max(0, host)
	tracked := &s.tallies[broker].costly
	*tracked = (*tracked)[:0]
	for _, x := range suspects {
		if total < noise || math.Abs(x.CPU) < leastShare*total {
			x.CPU = 0
		} else {
			*tracked = append(*tracked, s.snap.BundleIndex(x.name))
		}
		s.setBundle(x.name, load.BundleHistory{CPU: x.CPU, Followed: x.Followed || x.Moved})
	}
	slices.Sort(*tracked)
	if b.Background = max(0, host) * boolean(total >= noise); b.Background == 0 || len(*tracked) > 0 {
		b.BackgroundSince = 0
	} else if b.BackgroundSince == 0 && !s.first && s.snap.Now-s.snap.Brokers[broker].StartedAt > warmUp {
		b.BackgroundSince = s.snap.Now
	}
	b.Residual, b.ResidualSince, s.h.Revision, s.tested[broker] = 0, 0, s.past.Revision+1, true
}
