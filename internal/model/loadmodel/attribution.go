package loadmodel

import (
	"maps"
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// Equal traffic can cost several times as much CPU in one bundle as in another, for example by its subscriptions' type.
// A broker's residual is its measured CPU less what the model accounts for. One that lasts is divided among its
// bundles, or after a move among those that came. A bundle's part is a discount if it is negative. What stays when the
// bundles leave is the broker's background CPU.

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

// setBundle records what a bundle costs. Without CPU it is forgotten.
func (s *step) setBundle(name string, cost loadstate.BundleHistory) {
	if s.h.Bundles[name], s.revised, s.booked = cost, true, nil; cost.CPU == 0 {
		delete(s.h.Bundles, name)
	}
}

// sumAttributed adds up History.Bundles by owner.
func (s *step) sumAttributed() {
	for _, b := range s.brokers {
		b.attributed, b.costly = 0, false
	}
	for _, name := range slices.Sorted(maps.Keys(s.h.Bundles)) {
		if b := s.ownerOf(name); b != nil {
			b.attributed, b.costly = b.attributed+s.h.Bundles[name].CPU, true
		}
	}
}

// restartAttributed sets the brokers' averages of attributed CPU to the cost of the bundles that they own now.
func (s *step) restartAttributed() {
	s.sumAttributed()
	for _, b := range s.brokers {
		if b.latest.ok {
			b.h.Attributed = b.attributed
		}
	}
}

// known reports whether any CPU is attributed to a broker or its bundles.
func (b *broker) known() bool { return b.costly || b.h.Background > 0 }

// overloadsCPU reports whether a usage of CPU is above a broker's overload threshold.
func (s *step) overloadsCPU(b *broker, cpu float64) bool {
	return s.weight[CPU]*cpu > s.threshold*b.latest.capacity[CPU]
}

// measurable reports whether a broker's measured CPU belongs to the bundles that it owns now.
func (s *step) measurable(b *broker) bool {
	switch {
	case b.Delay.Confirmed() && !b.outgrown(s.now):
		return false
	case b.h.CPU.At != 0:
		return b.anchored && b.h.State != loadstate.Contradictory
	}
	return b.latest.ok && b.latest.measured[CPU] && !b.latest.unitless && b.h.State == loadstate.Consistent
}

// attribute assigns the residuals that are due.
func (s *step) attribute() {
	s.endDiscounts()
	s.findResiduals()
	overload := slices.ContainsFunc(s.brokers, func(b *broker) bool { return s.overloadsCPU(b, b.usedCPU()) })
	var due []*broker
	vanished := 0.0 // from the destinations of the last moves
	for _, b := range s.brokers {
		if s.residualIsDue(b, overload) {
			due = append(due, b)
			vanished += boolean(b.afterMove) * max(0, min(-b.residual, b.attributed))
		}
	}
	if len(due) == 0 {
		return
	}
	suspects := s.suspects()
	for _, b := range due {
		distribute(b, suspects[b])
		s.keepBack(b, suspects[b], min(b.residual, vanished)*boolean(b.afterMove))
		s.settle(b, suspects[b])
	}
	s.sumAttributed()
}

// findResiduals sets each broker's residual and hostWork. What most brokers have apart from their moves is their fixed
// cost. What nearly all have now, which is the lower quartile of three or more, is a rise on their common host. Neither
// belongs to a bundle, so both are left out.
func (s *step) findResiduals() {
	var present, settled, hosts []float64
	for _, b := range s.brokers {
		traffic := b.latest.traffic.Plus(Traffic{CPU: b.attributed}) // a report has the traffic that its CPU belongs to
		if b.anchored {
			traffic = s.account(b).all()
		}
		b.residual = b.usedCPU() - s.Cost(traffic)[CPU] - b.h.Background
		reported := b.latest.ok && b.latest.measured[CPU]
		if b.anchored || reported {
			present, hosts = append(present, b.residual), append(hosts, b.h.CPU.Host)
		}
		if earlier := b.averaged(s.h.WriteQuorum); b.anchored && b.h.MovedAt == 0 && !b.known() {
			settled = append(settled, b.residual)
		} else if reported {
			settled = append(settled, earlier.usage[CPU]-s.Cost(earlier.traffic)[CPU])
		}
	}
	overhead, usualHost := max(0, median(settled, 0)), median(hosts, 0)
	if slices.Sort(present); len(present) > 2 {
		overhead = max(overhead, median(present[:(len(present)+1)/2], 0))
	}
	for _, b := range s.brokers {
		b.hostWork = max(0, b.h.CPU.Host-usualHost) * boolean(b.anchored)
		if b.residual -= overhead; !b.anchored && b.latest.usage[CPU] >= saturation*b.latest.capacity[CPU] {
			b.residual = max(0, b.residual) // the report is only a lower bound, and no reading would correct it soon
		}
		if b.anchored && !b.evident() { // it counts only as far as the report agrees
			reported := b.latest.usage[CPU] - s.Cost(b.latest.traffic)[CPU] - overhead
			b.residual = clamp(b.residual, min(0, reported), max(0, reported))
		}
	}
}

// evident reports whether readings alone show a broker's residual. They cover fewer seconds than the statistics do, so
// a small first one can be a burst of traffic.
func (b *broker) evident() bool {
	return b.anchored && (b.known() || math.Abs(b.residual) > 2*steady*(b.usedCPU()-b.residual))
}

// residualIsDue reports whether a broker's residual must be attributed now. A new one has to outlast the offset between
// the measurements of CPU and traffic, and more than that unless the broker is overloaded. overload means that some
// broker is.
func (s *step) residualIsDue(b *broker, overload bool) bool {
	h, size, highest := &b.h, math.Abs(b.residual)/b.latest.capacity[CPU], b.usedCPU()-min(0, b.residual)
	overloaded, busy := s.overloadsCPU(b, highest), s.overloadsCPU(b, 2*highest)
	usable := s.measurable(b) && s.weight[CPU] > 0
	correction := usable && b.known() && (b.afterMove || b.restart)
	if !usable || size <= noiseCPU || !b.known() && !overloaded && !(s.cpuExplained && busy && size > excessMin) {
		h.Residual, h.ResidualBytes, h.ResidualSince = 0, 0, 0
		return correction || usable && b.known() && b.hostWork-h.Background > noiseCPU*b.latest.capacity[CPU]
	}
	bytes := b.latest.traffic.Bytes()
	if h.Residual*b.residual <= 0 || math.Abs(bytes-h.ResidualBytes) > steady*bytes+IdleBytes {
		h.ResidualSince, h.ResidualBytes = s.now, bytes
	}
	h.Residual = b.residual
	mayBeOld := s.first && (overloaded || !s.delays.Sampled) || overloaded && s.unwatched()
	unwatched := mayBeOld && (b.residual > 0 || overload) && !s.lagging()
	begins := correction || unwatched || b.evident() && overloaded && (b.sampled || b.afterMove || b.residual < 0)
	follows := s.now < h.CPU.ProvisionalUntil && (b.evident() || b.residual*b.attributed < 0)
	due := begins || follows || s.now-h.ResidualSince >= residualHold(s.snap, h, overloaded)
	if begins || due && overloaded {
		h.CPU.ProvisionalUntil = s.now + s.interval + ReportDelay
	}
	return due
}

// endDiscounts forgets the discounts of bundles whose traffic has fallen. A discount belongs to a surge, or to
// statistics that still show one.
func (s *step) endDiscounts() {
	for name, cost := range s.h.Bundles {
		is, was := s.snap.BundleIndex(name), s.before.BundleIndex(name)
		if cost.CPU >= 0 || was < 0 || s.ownerOf(name) == nil {
			continue
		}
		before := adjustedReading(&s.before.Bundles[was], s.past).Traffic.Bytes()
		if adjustedReading(&s.snap.Bundles[is], s.h).Traffic.Bytes() < (1-2*steady)*before {
			s.setBundle(name, loadstate.BundleHistory{})
		}
	}
	s.sumAttributed()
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
	bundle    *balance.Bundle
	priced    float64 // CPU of its traffic
	suspicion float64 // relative to the others
}

// suspects lists the client bundles by owner.
func (s *step) suspects() map[*broker][]suspect {
	all, readings, cheap := map[*broker][]suspect{}, s.readings(), map[string]bool{}
	for i := range s.snap.Bundles {
		b := &s.snap.Bundles[i]
		if owner := s.broker(b.Owner); owner != nil && event.IsOrdinary(b.Name) {
			r := readings.Of(i)
			priced := s.Cost(r.Traffic)[CPU] - r.Traffic.CPU
			all[owner] = append(all[owner], suspect{s.h.Bundles[b.Name], b, priced, priced + maxCPUPerClient*float64(r.Clients)})
			cheap[b.Namespace] = cheap[b.Namespace] || r.Traffic.CPU <= 0 && r.Traffic.Bytes() > 0 && s.measurable(owner) &&
				owner.residual < noiseCPU*owner.latest.capacity[CPU]
		}
	}
	for _, owned := range all {
		for k, x := range owned {
			if cheap[x.bundle.Namespace] {
				owned[k].suspicion *= acquitted
			}
		}
	}
	return all
}

// distribute divides a broker's residual among its bundles, or among those that have just come. It first undoes what
// was attributed in the other direction. The background is corrected like a bundle, but is at least the host's work.
func distribute(b *broker, suspects []suspect) {
	arrivals := b.afterMove && slices.ContainsFunc(suspects, func(x suspect) bool { return x.Moved })
	share := ratio(b.h.Background, b.h.Background+max(0, b.attributed)) * boolean(b.residual < 0 || b.afterMove)
	background := max(b.hostWork, b.h.Background+share*b.residual)
	rest := b.residual + (b.h.Background - background)
	sign := math.Copysign(1, rest)
	spread := func(most float64, weight func(x *suspect) float64) {
		weights, total := make([]float64, len(suspects)), 0.0
		for k := range suspects {
			weights[k] = max(0, weight(&suspects[k])) * boolean(suspects[k].Moved || !arrivals)
			total += weights[k]
		}
		part := sign * min(most, ratio(math.Abs(rest), total))
		for k, w := range weights {
			suspects[k].CPU += part * w
		}
		rest -= part * total
	}
	spread(1, func(x *suspect) float64 { return -sign * x.CPU })
	if sign < 0 {
		spread(1, func(x *suspect) float64 { return x.priced + x.CPU })
	} else {
		spread(math.Inf(1), func(x *suspect) float64 { return x.suspicion + max(0, x.CPU) })
	}
	b.h.Background = max(b.hostWork, background+rest)
}

// keepBack turns the CPU of a broker's suspects into background, as far as some has stayed that was expected to leave.
// It also does so if no broker could take a bundle, because no move would ever test that one.
func (s *step) keepBack(b *broker, suspects []suspect, stayed float64) {
	evidence := clamp(ratio(stayed, conclusive*(b.h.Attributed+b.h.Background)), 0, 1)
	for k := range suspects {
		if x := &suspects[k]; x.CPU > 0 && !x.Moved && !x.Followed {
			part := stays * max(evidence, boolean(s.overloadsCPU(b, x.priced+x.CPU+b.h.Background)))
			x.CPU, b.h.Background = (1-part)*x.CPU, b.h.Background+part*x.CPU
		}
	}
}

// settle records the result of distribute, without what has become too small to matter.
func (s *step) settle(b *broker, suspects []suspect) {
	h, capacity, total, costly := &b.h, b.latest.capacity[CPU], 0.0, false
	for _, x := range suspects {
		total += math.Abs(x.CPU)
	}
	for _, x := range suspects {
		x.CPU *= boolean(total+h.Background-b.hostWork >= noiseCPU*capacity && significant(math.Abs(x.CPU)) > 0)
		costly = costly || x.CPU != 0
		s.setBundle(x.bundle.Name, loadstate.BundleHistory{CPU: x.CPU, Followed: x.Followed || x.Moved})
	}
	busyHost := b.hostWork >= excessMin*capacity && (h.MovedAt == 0 || h.BackgroundSince != 0)
	if !b.anchored { // the CPU has outlasted every suspect, and the averages must restart from this report
		busyHost, b.restart = !costly && !s.first && s.now-b.StartedAt > warmUp, true
	}
	if h.Background *= boolean(h.Background >= noiseCPU*capacity); h.Background == 0 || !busyHost {
		h.BackgroundSince = 0
	} else if h.BackgroundSince == 0 {
		h.BackgroundSince = s.now
	}
	h.Residual, h.ResidualSince, s.revised = 0, 0, true
}
