package status

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

// headroom returns the spare capacity of the tightest isolation pool if it were perfectly balanced. It is nil without
// utilization data or traffic.
func (l *Load) headroom() *Room {
	m := l.model
	if !m.Measured || math.IsInf(m.Limit, 0) || l.Balance == Unknown || l.Balance == Idle {
		return nil
	}
	members, traffic := map[int][]int{}, map[int]loadmodel.Traffic{}
	for i := range l.Brokers {
		pool := m.Pool(i)
		members[pool], traffic[pool] = append(members[pool], i), traffic[pool].Plus(m.Traffic(i))
	}
	room := &Room{Fail: len(l.Brokers), Grow: maxGrowth}
	for pool, brokers := range members {
		if pool < 0 || traffic[pool].Idle() {
			continue
		}
		total := traffic[pool].Plus(traffic[-1]) // any pool may have to absorb the draining brokers' traffic
		fits := make([]float64, len(brokers))
		for k, b := range brokers {
			fits[k] = timesThatFit(m, b, total)
		}
		slices.Sort(fits) // assume that the largest brokers fail
		sum, spare := 0.0, 0
		for _, fit := range fits {
			if sum >= 1 {
				spare++
			}
			sum += fit
		}
		room.Fail, room.Grow = min(room.Fail, spare), min(room.Grow, math.Round(100*sum)/100)
	}
	return room
}

const maxGrowth = 10_000

// timesThatFit returns the largest multiple of t that a broker can carry without being overloaded.
func timesThatFit(m *loadmodel.Model, broker int, t loadmodel.Traffic) float64 {
	low, high := 0.0, float64(maxGrowth)
	for range 40 {
		if middle := (low + high) / 2; m.UtilizationAt(broker, t.Times(middle)) <= m.Limit {
			low = middle
		} else {
			high = middle
		}
	}
	return low
}
