package loadmodel

import (
	"maps"
	"slices"

	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/balance/load"
	"github.com/ballast-lb/ballast/topics/event"
)

// adoptedLimits are the brokers' capacities in another process's history, by broker id. An estimate shows only
// utilization, so without them a process that has heard no broker yet would take unequal brokers for equal ones.
type adoptedLimits map[string]Vector

func limitsOf(h *load.History) adoptedLimits {
	limits := adoptedLimits{}
	for id, b := range h.Brokers {
		limits[id] = b.Limit
	}
	return limits
}

// apply converts copies of the estimates to the adopted limits, keeping each utilization. A broker that has joined
// since gets the median. It forgets the limits of brokers that publish their own, or have left.
func (limits adoptedLimits) apply(snap *balance.Snapshot) {
	if len(limits) == 0 {
		return
	}
	maps.DeleteFunc(limits, func(id string, _ Vector) bool { return len(snap.Brokers) > 0 && snap.BrokerIndex(id) < 0 })
	snap.Brokers, snap.Load = slices.Clone(snap.Brokers), slices.Clone(snap.Load)
	for i := range snap.Brokers {
		b := &snap.Brokers[i]
		if !b.Estimated || b.Load == nil {
			if _, ok := b.Resources(); ok {
				delete(limits, b.ID)
			}
			continue
		}
		d := *b.Load
		for r, u := range [Resources]*event.ResourceUsage{&d.CPU, &d.BandwidthIn, &d.BandwidthOut} {
			limit := limits[b.ID][r]
			if limit == 0 && u.Limit == percentOnly {
				limit = limits.median(r)
			}
			if limit > 0 && u.Limit > 0 {
				*u = event.ResourceUsage{Usage: u.Usage * limit / u.Limit, Limit: limit}
			}
		}
		b.Load = &d
		if at := snap.LoadIndex(b.ID); at >= 0 {
			snap.Load[at].Data = d
		}
	}
}

func (limits adoptedLimits) median(resource int) float64 {
	var all []float64
	for _, limit := range limits {
		all = append(all, limit[resource])
	}
	return median(all, 0)
}
