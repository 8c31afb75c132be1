package sizing

import (
	"math"
	"slices"

	"github.com/ballast-lb/ballast/internal/model/loadmodel"
)

// MaxGrowth bounds a factor of growth, which is infinite without traffic.
const MaxGrowth = 10_000

// Broker is a broker and the client traffic that it carries.
type Broker struct {
	loadmodel.Machine
	Traffic loadmodel.Traffic
	Pool    int // see loadmodel.Model.Pool
}

// Headroom is the spare capacity of the tightest isolation pool if it were perfectly balanced.
type Headroom struct {
	Grow    float64 // the multiple of its traffic at which it reaches the limit
	Fail    int     // brokers that it can lose, the largest first
	Missing int     // brokers like their largest that the pools lack; 0 also if more would not help
}

// HeadroomOf returns the headroom below a utilization limit, a fraction.
func HeadroomOf(brokers []Broker, limit float64) Headroom {
	const negligible = 0.1 // of a broker
	members, traffic := map[int][]int{}, map[int]loadmodel.Traffic{}
	for i, b := range brokers {
		members[b.Pool], traffic[b.Pool] = append(members[b.Pool], i), traffic[b.Pool].Plus(b.Traffic)
	}
	delete(members, -1)
	h := Headroom{Grow: MaxGrowth, Fail: len(brokers)}
	for pool, indexes := range members {
		own := traffic[pool]
		if len(members) > 1 && own.Idle() && brokers[indexes[0]].Room(own, negligible) >= 1 {
			continue
		}
		total := own.Plus(traffic[-1]) // any pool may have to absorb the draining brokers' traffic
		fits := make([]float64, len(indexes))
		for k, i := range indexes {
			fits[k] = brokers[i].Room(total, limit)
		}
		slices.Sort(fits)
		sum, spare := 0.0, 0
		for _, fit := range fits {
			if sum >= 1 {
				spare++
			}
			sum += fit
		}
		h.Fail, h.Grow = min(h.Fail, spare), min(h.Grow, sum)
		if sum > 0 && sum < 1 {
			h.Missing += int(math.Ceil(min((1-sum)/fits[len(fits)-1], maxBrokers) - 1e-9))
		}
	}
	return h
}
