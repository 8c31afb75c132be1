package loadmodel

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadstate"
	"github.com/ballast-lb/ballast/topics/event"
)

// adoptedCapacities are the brokers' capacities in another process's history, by broker id. An estimate shows only
// utilization, so without them a process that has heard no broker yet would take unequal brokers for equal ones.
type adoptedCapacities map[string]Vector

func capacitiesOf(h *loadstate.History) adoptedCapacities {
	adopted := adoptedCapacities{}
	for id, b := range h.Brokers {
		adopted[id] = b.Limit
	}
	return adopted
}

// apply converts copies of the estimates to the adopted capacities, keeping each utilization. A broker that has joined
// since gets the median. It forgets the capacities of brokers that publish their own, or have left.
func (adopted adoptedCapacities) apply(snap *balance.Snapshot) {
	if len(adopted) == 0 {
		return
	}
	maps.DeleteFunc(adopted, func(id string, _ Vector) bool { return len(snap.Brokers) > 0 && snap.BrokerIndex(id) < 0 })
	snap.Brokers, snap.Load = slices.Clone(snap.Brokers), slices.Clone(snap.Load)
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		if !b.Estimated || b.Load == nil {
			if _, ok := b.Resources(); ok {
				delete(adopted, b.ID)
			}
			continue
		}
		d := *b.Load
		for r, u := range [Resources]*event.ResourceUsage{&d.CPU, &d.BandwidthIn, &d.BandwidthOut} {
			capacity := adopted[b.ID][r]
			if capacity == 0 && u.Limit == percentOnly {
				capacity = adopted.median(r)
			}
			if capacity > 0 && u.Limit > 0 {
				*u = event.ResourceUsage{Usage: u.Usage * capacity / u.Limit, Limit: capacity}
			}
		}
		b.Load = &d
		if at := snap.LoadIndex(b.ID); at >= 0 {
			snap.Load[at].Data = d
		}
	}
}

func (adopted adoptedCapacities) median(resource int) float64 {
	var all []float64
	for _, capacity := range adopted {
		all = append(all, capacity[resource])
	}
	return median(all, 0)
}
