package loadmodel

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// The resources that follow traffic, as indexes into a Vector.
const (
	CPU          = iota // percent of one core
	BandwidthIn         // kbit/s
	BandwidthOut        // kbit/s
	Resources
)

// Vector has one value per resource.
type Vector [Resources]float64

func (v Vector) plus(o Vector) Vector { return Vector{v[0] + o[0], v[1] + o[1], v[2] + o[2]} }

func vectorOf(w load.Weights) Vector { return Vector{w.CPU, w.BandwidthIn, w.BandwidthOut} }

// Scale converts traffic to load and utilization. It is immutable. Slices are indexed by broker.
type Scale struct {
	prices

	Capacity   []Vector  // always positive: an unknown or absurd one is replaced by the median
	Weight     Vector    // 0 for a resource that is switched off or that no broker reports
	Fixed      []Vector  // usage that no bundle accounts for; can be negative
	Background []float64 // the part of fixed CPU that is attributed to the host; balancing makes up for it
	Threshold  float64   // utilization above which a broker is overloaded; +Inf without settings
	Measured   bool      // some broker reports a resource that counts; if not, utilization means nothing

	State []loadstate.Consistency

	snap    *balance.Snapshot
	brokers []*broker // one without a usable report has no CPU history here
	weights load.Weights

	passing []float64 // the part of fixed CPU that readings show, but the averages of its reports do not yet
	memory  []float64 // weighted utilization of heap or direct memory, which no move changes
	upper   bool      // see Model.Upper
}

// NewScale calibrates the model from the brokers' reports and the snapshot's history.
func NewScale(snap *balance.Snapshot) *Scale {
	snap = Reconciled(snap)
	h, n := snap.History, len(snap.Brokers)
	s := &Scale{snap: snap, brokers: brokersOf(snap, h), weights: weightsOf(snap, h.Weights),
		Threshold: overloadThreshold(snap), Capacity: make([]Vector, n), Fixed: make([]Vector, n),
		Background: make([]float64, n), memory: make([]float64, n), passing: make([]float64, n),
		State: make([]loadstate.Consistency, n)}
	average := make([]report, n)
	for i, b := range s.brokers {
		if average[i] = b.latest; b.seen && b.latest.ok {
			average[i] = b.averaged(h.WriteQuorum)
		} else { // its averages and readings belong to a report that it no longer has
			b.h = loadstate.BrokerHistory{Delay: b.h.Delay, CatchUp: b.h.CatchUp, MovedAt: b.h.MovedAt,
				Throttled: b.h.Throttled, Capped: b.h.Capped}
		}
	}
	s.prices = fitPrices(average, h)
	s.readCapacities()
	for i, b := range s.brokers {
		s.Fixed[i], s.Background[i], s.State[i] = s.fixedUsage(b, average[i]).plus(b.h.Surplus), b.h.Background, b.h.State
		if b.h.CPU.AnchoredAt != 0 {
			s.passing[i] = max(0, b.h.CPU.Fixed-s.Fixed[i][CPU]+b.h.Surplus[CPU])
			s.Fixed[i][CPU] = b.h.CPU.Fixed
		}
		s.memory[i], _ = s.Memory(i)
	}
	return s
}

func overloadThreshold(snap *balance.Snapshot) float64 {
	if snap.Settings == nil {
		return math.Inf(1)
	}
	return float64(snap.Settings.LoadBalancerBrokerOverloadedThresholdPercentage) / 100
}

func weightsOf(snap *balance.Snapshot, own *load.Weights) load.Weights {
	switch {
	case own != nil:
		return *own
	case snap.Settings != nil:
		return load.WeightsOf(snap.Settings)
	}
	return load.Weights{CPU: 1, BandwidthIn: 1, BandwidthOut: 1}
}

func (s *Scale) readCapacities() {
	const absurd = 1000 // times the median
	for r, weight := range vectorOf(s.weights) {
		var reported []float64
		for _, b := range s.brokers {
			if x := b.latest.capacity[r]; x > 0 {
				reported = append(reported, x)
			}
		}
		if len(reported) > 0 && valid(weight) {
			s.Weight[r] = weight
		}
		usual := median(reported, 100)
		for i, b := range s.brokers {
			s.Capacity[i][r] = usual
			if x := b.latest.capacity[r]; x > usual/absurd && x < usual*absurd {
				s.Capacity[i][r] = x
			}
		}
	}
	s.applyLimits()
	if s.Measured = s.Weight != (Vector{}); !s.Measured {
		s.Weight[CPU] = 1e-3 // no resource counts: traffic is still balanced, but overloads nobody
	}
}

// Memory returns the weighted utilization of a broker's fuller kind of memory, as a fraction, and which kind that is.
// Like Pulsar, it counts the heap only on Extensible brokers, unless Ballast has weights of its own.
func (s *Scale) Memory(broker int) (float64, event.Resource) {
	b := &s.snap.Brokers[broker]
	all, _ := b.Resources()
	used := func(u event.ResourceUsage, weight float64) float64 {
		if x := weight * ratio(u.Usage, u.Limit); valid(x) {
			return x
		}
		return 0
	}
	heap, direct := used(all.Memory, s.weights.Memory), used(all.DirectMemory, s.weights.DirectMemory)
	ownWeights := s.snap.History != nil && s.snap.History.Weights != nil
	if heap > direct && (ownWeights || b.Local == nil && b.Report == nil) {
		return heap, event.Memory
	}
	return direct, event.DirectMemory
}

// Known reports whether a broker has a usable load report.
func (s *Scale) Known(broker int) bool { return s.brokers[broker].latest.ok }

// Saturated reports whether a broker has run out of a resource, so that its traffic may understate demand.
func (s *Scale) Saturated(broker int) bool { return s.brokers[broker].saturated(math.Inf(1)) }

// Throttles is like Saturated, but CPU readings count only if a report agrees. They cover so few seconds that a burst
// can fill them, whereas a surge that lasts shows in a traffic sample.
func (s *Scale) Throttles(broker int) bool {
	b := s.brokers[broker]
	return b.saturated(b.latest.usage[CPU])
}

// saturated reports whether a broker has run out of a resource, if it uses so much CPU at most.
func (b *broker) saturated(mostCPU float64) bool {
	usage := b.latest.usage
	usage[CPU] = min(b.usedCPU(), mostCPU)
	for r, capacity := range b.latest.capacity {
		if capacity > 0 && usage[r] >= saturation*capacity {
			return true
		}
	}
	return b.h.Capped || b.h.Delay.Relief == loadstate.ReliefDue
}

// LoadAt returns a broker's load with the given client traffic, as a fraction of its capacity.
func (s *Scale) LoadAt(broker int, t Traffic) float64 {
	x, _ := s.peak(broker, Vector{CPU: s.Background[broker]}, t)
	return x
}

// peak is the weighted maximum over the resources.
func (s *Scale) peak(broker int, base Vector, t Traffic) (highest float64, resource int) {
	for r, cost := range s.Cost(t) {
		if x := s.Weight[r] * (base[r] + cost) / s.Capacity[broker][r]; x > highest {
			highest, resource = x, r
		}
	}
	return highest, resource
}

// Level returns the load that each of the brokers would have if they divided the traffic perfectly. It is 0 without
// brokers or traffic.
func (s *Scale) Level(brokers []int, total Traffic) float64 {
	return s.level(brokers, total, func(b int) Vector { return Vector{CPU: s.Background[b]} })
}

// level finds by bisection the lowest weighted maximum at which all the traffic fits.
func (s *Scale) level(brokers []int, total Traffic, base func(broker int) Vector) float64 {
	if len(brokers) == 0 {
		return 0
	}
	if x, _ := s.peak(brokers[0], Vector{}, total); x == 0 {
		return 0
	}
	high, _ := s.peak(brokers[0], base(brokers[0]), total)
	low, cost := 0.0, s.Cost(total)
	if !slices.ContainsFunc(brokers, func(b int) bool { return base(b) != Vector{} }) {
		fits := 0.0 // proportional to the level, so there is nothing to search
		for _, b := range brokers {
			fits += s.fit(b, Vector{}, cost, 1)
		}
		return 1 / fits
	}
	for range 48 {
		middle, fits := (low+high)/2, 0.0
		for _, b := range brokers {
			fits += s.fit(b, base(b), cost, middle)
		}
		if fits >= 1 {
			high = middle
		} else {
			low = middle
		}
	}
	return high
}

// Room returns how many times the traffic fits on an otherwise empty broker within a utilization; +Inf for no traffic.
func (s *Scale) Room(broker int, t Traffic, utilization float64) float64 {
	return s.fit(broker, s.Fixed[broker], s.Cost(t), utilization)
}

// fit returns how many times a cost fits on a broker below a level; +Inf if it costs nothing.
func (s *Scale) fit(broker int, base, cost Vector, level float64) float64 {
	times := math.Inf(1)
	for r, weight := range s.Weight {
		if weight > 0 && cost[r] > 0 {
			times = min(times, (level*s.Capacity[broker][r]/weight-base[r])/cost[r])
		}
	}
	return max(times, 0)
}
