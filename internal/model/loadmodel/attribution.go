package loadmodel

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// Equal traffic can cost several times as much CPU in one bundle as in another, for example by its subscriptions' type.
// A broker's residual is its measured CPU less what the model accounts for. One that lasts is divided among its
// bundles, or after a move among those that came.
const (
	// In fractions of a broker's CPU.
	excessMin = 0.12 // a residual of this size matters on a busy broker that is not overloaded
	noiseCPU  = 0.04 // smaller differences are ignored

	// steady is the fraction by which traffic can change before the offset between the measurements of CPU and traffic
	// can explain a residual.
	steady = 0.15
	// acquitted scales the suspicion of a bundle whose namespace costs nothing extra on another broker.
	acquitted = 0.02
	// Once the fraction conclusive of an excess has failed to follow moves, the fraction stays of the rest is expected to
	// stay too: it belongs to few of the bundles, or to none.
	conclusive, stays = 0.25, 0.9
	// warmUp is the time after its start, in ms, in which a broker's own JIT can look like other work on its host.
	warmUp = 600_000
)

// attributed is the CPU of the costly bundles that a broker owns now.
func (s *step) attributed(broker int) (sum float64) {
	for _, i := range s.tallies[broker].costly {
		sum += s.h.Bundles[s.snap.Bundles[i].Name].CPU
	}
	return sum
}

// known reports whether any CPU is attributed to a broker or its bundles.
func (s *step) known(broker int) bool {
	return len(s.tallies[broker].costly) > 0 || s.brokers[broker].Background > 0
}

// used is a broker's CPU as it was last measured.
func (s *step) used(broker int) float64 {
	if c := &s.brokers[broker].CPU; c.At != 0 {
		return c.Used
	}
	return s.latest[broker].usage[CPU]
}

// overloadsCPU reports whether a usage of CPU is above a broker's overload threshold.
func (s *step) overloadsCPU(broker int, cpu float64) bool {
	return weightsOf(s.snap, s.h.Weights).CPU*cpu > overloadThreshold(s.snap)*s.latest[broker].capacity[CPU]
}

// measurable reports whether a broker's measured CPU belongs to the bundles that it owns now.
func (s *step) measurable(broker int) bool {
	b, x := &s.brokers[broker], &s.latest[broker]
	if s.snap.Brokers[broker].Delay.Confirmed() && !s.outgrown(broker) {
		return false
	}
	if b.CPU.At != 0 {
		return s.cpu[broker].anchored && b.State != loadstate.Contradictory
	}
	return x.ok && x.measured[CPU] && !x.unitless && b.State == loadstate.Consistent
}

// attribute assigns the residuals that are due. What most brokers have apart from their moves is their fixed cost.
// What nearly all have now, which is the lower quartile of three or more, is a rise on their common host. Neither
// belongs to a bundle.
func (s *step) attribute(p *prices) {
	residuals, overload := make([]float64, len(s.brokers)), false
	for i := range s.brokers {
		s.endDiscounts(i)
	}
	var present, settled, hosts []float64
	for i := range s.brokers {
		b, x := &s.brokers[i], &s.latest[i]
		traffic := x.traffic.Plus(Traffic{CPU: s.attributed(i)}) // a report has the traffic that its CPU belongs to
		if s.cpu[i].anchored {
			traffic = s.accounts()[i].all()
		}
		residuals[i], overload = s.used(i)-p.Cost(traffic)[CPU]-b.Background, overload || s.overloadsCPU(i, s.used(i))
		if s.cpu[i].anchored || x.ok && x.measured[CPU] {
			present, hosts = append(present, residuals[i]), append(hosts, b.CPU.Host)
		}
		if earlier := s.averaged(i); s.cpu[i].anchored && b.MovedAt == 0 && !s.known(i) {
			settled = append(settled, residuals[i])
		} else if x.ok && x.measured[CPU] {
			settled = append(settled, earlier.usage[CPU]-p.Cost(earlier.traffic)[CPU])
		}
	}
	overhead, usualHost := max(0, median(settled, 0)), median(hosts, 0)
	if slices.Sort(present); len(present) > 2 {
		overhead = max(overhead, median(present[:(len(present)+1)/2], 0))
	}
	var due []int
	host := func(i int) float64 { return max(0, s.brokers[i].CPU.Host-usualHost) * boolean(s.cpu[i].anchored) }
	vanished := 0.0 // from the destinations of the last moves
	for i, x := range s.latest {
		if residuals[i] -= overhead; !s.cpu[i].anchored && x.usage[CPU] >= saturation*x.capacity[CPU] {
			residuals[i] = max(0, residuals[i]) // the report is only a lower bound, and no reading would correct it soon
		}
		if s.cpu[i].anchored && !s.evident(i, residuals[i]) { // it counts only as far as the report agrees
			reported := x.usage[CPU] - p.Cost(x.traffic)[CPU] - overhead
			residuals[i] = clamp(residuals[i], min(0, reported), max(0, reported))
		}
		if s.residualIsDue(i, residuals[i], host(i), p.cpuExplained, overload) {
			due = append(due, i)
			vanished += boolean(s.cpu[i].afterMove) * max(0, min(-residuals[i], s.attributed(i)))
		}
	}
	if len(due) == 0 {
		return
	}
	suspects := s.suspects(p, residuals)
	for _, i := range due {
		s.distribute(i, suspects[i], residuals[i], host(i))
		s.keepBack(i, suspects[i], min(residuals[i], vanished)*boolean(s.cpu[i].afterMove))
		s.settle(i, suspects[i], host(i))
	}
	s.booked = nil
}

// evident reports whether readings alone show a residual. They cover fewer seconds than the statistics do, so a small
// first one can be a burst of traffic.
func (s *step) evident(broker int, residual float64) bool {
	return s.cpu[broker].anchored && (s.known(broker) || math.Abs(residual) > 2*steady*(s.used(broker)-residual))
}

// residualIsDue reports whether a broker's residual must be attributed now. A new one has to outlast the offset between
// the measurements of CPU and traffic, and more than that unless the broker is overloaded.
func (s *step) residualIsDue(broker int, residual, host float64, priced, overload bool) bool {
	b, x, now := &s.brokers[broker], &s.latest[broker], s.snap.Now
	size, highest := math.Abs(residual)/x.capacity[CPU], s.used(broker)-min(0, residual)
	overloaded, busy := s.overloadsCPU(broker, highest), s.overloadsCPU(broker, 2*highest)
	usable := s.measurable(broker) && weightsOf(s.snap, s.h.Weights).CPU > 0
	known, evident := s.known(broker), s.evident(broker, residual)
	correction := usable && known && (s.cpu[broker].afterMove || s.restart[broker])
	if !usable || size <= noiseCPU || !known && !overloaded && !(priced && busy && size > excessMin) {
		b.Residual, b.ResidualBytes, b.ResidualSince = 0, 0, 0
		return correction || usable && known && host-b.Background > noiseCPU*x.capacity[CPU]
	}
	if bytes := x.traffic.Bytes(); b.Residual*residual <= 0 || math.Abs(bytes-b.ResidualBytes) > steady*bytes+IdleBytes {
		b.ResidualSince, b.ResidualBytes = now, bytes
	}
	b.Residual = residual
	mayBeOld := s.first && (overloaded || !s.delays.Sampled) || overloaded && s.unwatched()
	unwatched := mayBeOld && (residual > 0 || overload) && !s.lagging()
	begins := correction || unwatched ||
		evident && overloaded && (s.sampled[broker] || s.cpu[broker].afterMove || residual < 0)
	follows := now < b.CPU.ProvisionalUntil && (evident || residual*s.attributed(broker) < 0)
	due := begins || follows || now-b.ResidualSince >= residualHold(s.snap, b, overloaded)
	if begins || due && overloaded {
		b.CPU.ProvisionalUntil = now + Interval(s.snap.Settings) + ReportDelay
	}
	return due
}

// bytesAround returns a bundle's bytes per second before and after the last statistics, or 0s if it is new.
func (s *step) bytesAround(bundle int) (was, is float64) {
	before := s.earlier(bundle)
	if before == nil {
		return 0, 0
	}
	return adjustedReading(before, s.past).Traffic.Bytes(), adjustedReading(&s.snap.Bundles[bundle], s.h).Traffic.Bytes()
}

// endDiscounts forgets the discounts of a broker's bundles whose traffic has fallen. A discount belongs to a surge, or
// to statistics that still show one.
func (s *step) endDiscounts(broker int) {
	s.tallies[broker].costly = slices.DeleteFunc(s.tallies[broker].costly, func(i int) bool {
		name := s.snap.Bundles[i].Name
		if s.h.Bundles[name].CPU >= 0 {
			return false
		}
		was, is := s.bytesAround(i)
		ended := is < (1-2*steady)*was
		if ended {
			s.setBundle(name, loadstate.BundleHistory{})
			s.booked = nil
		}
		return ended
	})
}

// residualHold is how long a residual must last, in ms: beyond a burst, the next statistics, or several.
func residualHold(snap *balance.Snapshot, b *loadstate.BrokerHistory, overloaded bool) int64 {
	switch {
	case !overloaded:
		return patience * UsageInterval(snap.Settings)
	case b.CPU.At != 0:
		return 3 * ReportDelay / 2
	}
	return UsageInterval(snap.Settings) + ReportDelay/2
}

// suspect is a bundle as a possible cause of a residual.
type suspect struct {
	loadstate.BundleHistory
	bundle    int
	priced    float64 // CPU of its traffic
	suspicion float64 // relative to the others
}

// suspects lists the client bundles by owner.
func (s *step) suspects(p *prices, residuals []float64) [][]suspect {
	all, readings, cheap := make([][]suspect, len(s.brokers)), s.readings(), map[string]bool{}
	for i := range s.snap.Bundles {
		b := &s.snap.Bundles[i]
		if owner := s.snap.BrokerIndex(b.Owner); owner >= 0 && event.IsOrdinary(b.Name) {
			r := readings.Of(i)
			priced := p.Cost(r.Traffic)[CPU] - r.Traffic.CPU
			suspicion := priced + maxCPUPerClient*float64(r.Clients)
			all[owner] = append(all[owner], suspect{s.h.Bundles[b.Name], i, priced, suspicion})
			cheap[b.Namespace] = cheap[b.Namespace] || r.Traffic.CPU <= 0 && r.Traffic.Bytes() > 0 && s.measurable(owner) &&
				residuals[owner] < noiseCPU*s.latest[owner].capacity[CPU]
		}
	}
	for _, owned := range all {
		for k, x := range owned {
			if cheap[s.snap.Bundles[x.bundle].Namespace] {
				owned[k].suspicion *= acquitted
			}
		}
	}
	return all
}

// distribute divides a residual among a broker's bundles, or among those that have just come. It first undoes what was
// attributed in the other direction. The background is corrected like a bundle, but is at least the host's work.
func (s *step) distribute(broker int, suspects []suspect, residual, host float64) {
	b, afterMove := &s.brokers[broker], s.cpu[broker].afterMove
	arrivals := afterMove && slices.ContainsFunc(suspects, func(x suspect) bool { return x.Moved })
	share := ratio(b.Background, b.Background+max(0, s.attributed(broker))) * boolean(residual < 0 || afterMove)
	background := max(host, b.Background+share*residual)
	residual += b.Background - background
	sign := math.Copysign(1, residual)
	spread := func(most float64, weight func(x *suspect) float64) {
		weights, total := make([]float64, len(suspects)), 0.0
		for k := range suspects {
			weights[k] = max(0, weight(&suspects[k])) * boolean(suspects[k].Moved || !arrivals)
			total += weights[k]
		}
		part := sign * min(most, ratio(math.Abs(residual), total))
		for k, w := range weights {
			suspects[k].CPU += part * w
		}
		residual -= part * total
	}
	spread(1, func(x *suspect) float64 { return -sign * x.CPU })
	if sign < 0 {
		spread(1, func(x *suspect) float64 { return x.priced + x.CPU })
	} else {
		spread(math.Inf(1), func(x *suspect) float64 { return x.suspicion + max(0, x.CPU) })
	}
	b.Background = max(host, background+residual)
}

// keepBack turns the CPU of a broker's suspects into background, as far as some has stayed that was expected to leave.
// It also does so if no broker could take a bundle, because no move would ever test that one.
func (s *step) keepBack(broker int, suspects []suspect, stayed float64) {
	b := &s.brokers[broker]
	evidence := clamp(ratio(stayed, conclusive*(b.Attributed+b.Background)), 0, 1)
	for k := range suspects {
		if x := &suspects[k]; x.CPU > 0 && !x.Moved && !x.Followed {
			part := stays * max(evidence, boolean(s.overloadsCPU(broker, x.priced+x.CPU+b.Background)))
			x.CPU, b.Background = (1-part)*x.CPU, b.Background+part*x.CPU
		}
	}
}

// settle records the result of distribute, without what has become too small to matter.
func (s *step) settle(broker int, suspects []suspect, host float64) {
	b, capacity, total := &s.brokers[broker], s.latest[broker].capacity[CPU], 0.0
	for _, x := range suspects {
		total += math.Abs(x.CPU)
	}
	tracked := &s.tallies[broker].costly
	*tracked = (*tracked)[:0]
	for _, x := range suspects {
		if x.CPU *= boolean(total+b.Background-host >= noiseCPU*capacity && significant(math.Abs(x.CPU)) > 0); x.CPU != 0 {
			*tracked = append(*tracked, x.bundle)
		}
		s.setBundle(s.snap.Bundles[x.bundle].Name, loadstate.BundleHistory{CPU: x.CPU, Followed: x.Followed || x.Moved})
	}
	busyHost := host >= excessMin*capacity && (b.MovedAt == 0 || b.BackgroundSince != 0)
	if !s.cpu[broker].anchored { // the CPU has outlasted every suspect, and the averages must restart from this report
		busyHost = len(*tracked) == 0 && !s.first && s.snap.Now-s.snap.Brokers[broker].StartedAt > warmUp
		s.restart[broker] = true
	}
	if b.Background *= boolean(b.Background >= noiseCPU*capacity); b.Background == 0 || !busyHost {
		b.BackgroundSince = 0
	} else if b.BackgroundSince == 0 {
		b.BackgroundSince = s.snap.Now
	}
	b.Residual, b.ResidualSince, s.h.Revision = 0, 0, s.past.Revision+1
}
