package loadmodel

import (
	"math"

	"github.com/ballast-lb/ballast/internal/model/loadstate"
)

// A busier broker handles more messages with each wake-up, so its CPU grows with about the square root of its traffic.
// In the surge of internal/sim/replay/testdata/cpu, the exponent is 0.43 by regression and 0.64 between the extremes.

// stepShare is the fraction of its bundles' CPU that a broker may shed before it is measured again.
const stepShare = 0.4

// Estimate is the range of a broker's utilization, as fractions that can exceed 1.
type Estimate struct{ Low, Expected, High float64 }

// Estimate returns a broker's utilization with the given traffic: what was last measured, plus the predicted change.
// Network usage follows traffic exactly. A source's CPU can fall by less than its bundles cost, and a destination's can
// rise by half or twice as much.
func (s *Scale) Estimate(broker int, t Traffic) Estimate {
	change, bend := s.change(broker, t), s.bend(broker, t)
	return Estimate{s.beyond(broker, t, min(0, -change/2, bend)), s.beyond(broker, t, bend),
		s.beyond(broker, t, math.Abs(change))}
}

// UtilizationAt returns the expected value of Estimate.
func (s *Scale) UtilizationAt(broker int, t Traffic) float64 {
	return s.beyond(broker, t, s.bend(broker, t))
}

// beyond returns a broker's utilization if it used so much more CPU than the traffic costs.
func (s *Scale) beyond(broker int, t Traffic, cpu float64) float64 {
	fixed := s.Fixed[broker]
	fixed[CPU] += cpu
	x, _ := s.peak(broker, fixed, t)
	return max(x, s.memory[broker])
}

// ExpectedLoad is LoadAt on the curve that Estimate expects.
func (s *Scale) ExpectedLoad(broker int, t Traffic) float64 {
	x, _ := s.peak(broker, Vector{CPU: s.Background[broker] + s.bend(broker, t)}, t)
	return x
}

// change is how much more CPU the traffic costs than that which the broker was last measured with.
func (s *Scale) change(broker int, t Traffic) float64 { return s.Cost(t)[CPU] - s.cpu(broker).Base }

func (s *Scale) cpu(broker int) *loadstate.CPUHistory { return &s.brokers[broker].h.CPU }

// bend is how far a broker's CPU differs from the linear cost of its bundles. A source keeps a part of what it sheds.
// A destination pays less for bundles that were costed on a full broker. If traffic explains the broker's CPU, and it
// receives no bundles of a surge, there is no bend.
func (s *Scale) bend(broker int, t Traffic) float64 {
	if !s.Uncertain(broker) && t.CPU >= 0 {
		return 0
	}
	switch cost, base := s.Cost(t)[CPU], s.cpu(broker).Base; {
	case cost > 0 && cost < base:
		return math.Sqrt(base*cost) - cost
	case cost > base && !s.upper:
		return min(0, math.Sqrt(base*base+(cost-base)*s.Capacity[broker][CPU])-cost)
	}
	return 0
}

// WithinStep reports whether traffic can move before its brokers are measured again. source and destination are their
// traffic with all earlier moves. The bound applies only to CPU that traffic does not explain: the source sheds a part
// of it, and the destination stays below the overload threshold at its high estimate. A bundle that costs less than its
// traffic only has to fit at the expected one. So does the first on an ordinary or a larger destination.
func (s *Scale) WithinStep(from, to int, source, destination, moving Traffic) bool {
	if !s.Uncertain(from) && !s.Uncertain(to) {
		return true
	}
	if _, bottleneck := s.peak(from, s.Fixed[from], source); bottleneck != CPU {
		return true
	}
	noise := func(broker int) float64 { return noiseCPU * s.Capacity[broker][CPU] }
	shed, received, e := -s.change(from, source), s.change(to, destination), s.Estimate(to, destination.Plus(moving))
	switch c := s.cpu(from); {
	case c.AnchoredAt < c.At && s.Weight[CPU]*c.Used <= s.Threshold*s.Capacity[from][CPU]: // its last moves may be enough
		return false
	case !s.Uncertain(from): // only the destination is on the curve, so any move to it would look like a gain
		return e.Expected <= s.Threshold
	case moving.CPU >= 0 && shed > noise(from) && shed+s.Cost(moving)[CPU] > stepShare*c.Base:
		return false
	}
	first := received <= noise(to) && (!s.Uncertain(to) || s.Capacity[to][CPU] > s.Capacity[from][CPU])
	return e.High <= s.Threshold || e.Expected <= s.Threshold && (moving.CPU < 0 || first)
}

// Uncertain reports whether a broker's bundles cost more or less CPU than their traffic explains. The upper
// view has taken the worse case, so nothing is uncertain in it.
func (s *Scale) Uncertain(broker int) bool { return s.cpu(broker).Uncertain && !s.upper }

// Hovers reports whether a surge overloads a broker, or keeps it so close to the threshold that noise would. A surge
// shows as traffic that costs less CPU than its price.
func (s *Scale) Hovers(broker int, t Traffic) bool {
	return t.CPU < 0 && s.UtilizationAt(broker, t) > s.Threshold-noiseCPU
}

// Noise returns the standard error that readings cause in the load of an Uncertain broker, as a fraction.
func (s *Scale) Noise(broker int) float64 {
	return boolean(s.Uncertain(broker) && s.cpu(broker).At != 0) * s.Weight[CPU] * noiseCPU / 4
}

// Pending returns the time, in ms, until the model accounts for a broker's overload: until measurements cover its
// moves, or until its unexplained CPU is attributed. It is 0 if the model is waiting for neither.
func (s *Scale) Pending(broker int) int64 {
	until := int64(0)
	switch b := s.brokers[broker]; {
	case b.unconfirmed() && b.h.CPU.At != 0:
		until = b.h.MovedAt + ReportDelay/2
	case b.h.ResidualSince != 0:
		until = b.h.ResidualSince + residualHold(s.snap, &b.h, true)
	case b.unconfirmed():
		until = b.h.MovedAt + 2*UsageInterval(s.snap.Settings) + ReportDelay
	default:
		return 0
	}
	return max(until-s.snap.Now, 1)
}

// Stepping reports whether a broker whose CPU is uncertain has moves that no measurement covers yet.
func (s *Scale) Stepping(broker int) bool {
	return s.cpu(broker).Uncertain && s.brokers[broker].unconfirmed()
}

// Provisional returns the time, in ms, for which the cost of a broker's bundles rests on too few measurements to
// rebalance by, or 0.
func (s *Scale) Provisional(broker int) int64 {
	if s.Stepping(broker) {
		return s.Pending(broker)
	}
	if c := s.cpu(broker); c.Uncertain && c.At != 0 {
		return max(0, c.ProvisionalUntil-s.snap.Now)
	}
	return 0
}
