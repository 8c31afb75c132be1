package replay

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/internal/sim/recording"
	"github.com/ballast-lb/ballast/internal/sim/simulate"
	"github.com/ballast-lb/ballast/topics/event"
)

// bundleCosts averages the CPU that the load model attributes to bundles beyond the price of their traffic. Left with
// the broker, that CPU would not follow a simulated move.
type bundleCosts map[string]*bundleCost

// bundleCost has sums over time: of percent of a core, and of bytes/s.
type bundleCost struct{ cpu, bytes float64 }

// add takes in a reconciled snapshot that stands for so many seconds, after an earlier number of them. It returns the
// attributed CPU by broker.
func (c bundleCosts) add(snap *balance.Snapshot, seconds, earlier float64) map[string]float64 {
	byBroker := map[string]float64{}
	for i := range snap.Bundles {
		b := &snap.Bundles[i]
		cpu, bytes, x := snap.History.Bundles[b.Name].CPU, load.Throughput(&b.Stats), c[b.Name]
		if x == nil && cpu != 0 {
			x = &bundleCost{bytes: bytes * earlier}
			c[b.Name] = x
		}
		if x != nil {
			x.cpu, x.bytes = x.cpu+cpu*seconds, x.bytes+bytes*seconds
			byBroker[b.Owner] += cpu
		}
	}
	return byBroker
}

// charge gives each demand its CPU, in proportion to its traffic.
func (c bundleCosts) charge(demands []simulate.Demand) {
	for i := 0; i < len(demands) && len(c) > 0; i++ {
		if t, x := &demands[i].Traffic, c[demands[i].Name]; x != nil && x.bytes > 0 {
			t.CPU = t.Throughput() * x.cpu / x.bytes
		}
	}
}

// unexplained reports whether some CPU does not follow from traffic, or may not. Only then does the load model need
// the bundles, which are most of its work.
func unexplained(h *loadstate.History) bool {
	if h == nil || len(h.Bundles) > 0 {
		return true
	}
	for _, b := range h.Brokers {
		if b.Residual != 0 || b.Background != 0 {
			return true
		}
	}
	return false
}

func bundlesOf(s *recording.Sample) []balance.Bundle {
	all := make([]balance.Bundle, len(s.Bundles))
	for i, b := range s.Bundles {
		t := trafficOf(b.Traffic)
		all[i] = balance.Bundle{Name: b.Name, Namespace: event.NamespaceOf(b.Name), Owner: b.Owner, State: event.Owned,
			Known: b.Measured, Stats: event.NamespaceBundleStats{MsgRateIn: t.MsgIn, MsgRateOut: t.MsgOut,
				MsgThroughputIn: t.BytesIn, MsgThroughputOut: t.BytesOut, Topics: int64(b.Topics),
				ProducerCount: b.Producers, ConsumerCount: b.Consumers}}
	}
	return all
}

// cpuNoise measures how much consecutive CPU readings of a broker differ while its traffic is steady.
type cpuNoise struct {
	last        map[string]cpuReading
	differences []float64 // relative
}

type cpuReading struct {
	cpu, bytes float64
	steady     bool // its traffic was that of the reading before
}

func (n *cpuNoise) add(b *recording.Broker) {
	const steady, enough = 0.05, 10_000
	last, now := n.last[b.ID], cpuReading{cpu: float64(b.CPU.Usage), bytes: b.Traffic.Bytes()}
	if now.cpu == last.cpu || len(n.differences) == enough {
		return
	}
	if now.steady = math.Abs(now.bytes-last.bytes) < steady*last.bytes; now.steady && last.steady {
		n.differences = append(n.differences, 2*math.Abs(now.cpu-last.cpu)/(now.cpu+last.cpu))
	}
	n.last[b.ID] = now
}

// deviation is the standard deviation of one reading as a fraction of it, or 0 if there are too few.
func (n *cpuNoise) deviation() float64 {
	const fewest, medianOfDifference = 5, 0.954 // of two standard normal values, without its sign
	if len(n.differences) < fewest {
		return 0
	}
	return slices.Sorted(slices.Values(n.differences))[len(n.differences)/2] / medianOfDifference
}
