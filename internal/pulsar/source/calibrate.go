package source

import (
	"cmp"
	"slices"

	"github.com/ballast-lb/ballast/topics/event"
)

// percentOnly is the limit of an estimated resource whose size is unknown.
const percentOnly = 100

// limits are indexed by event.Resource.
type limits [5]float64

func resources(d *event.BrokerLoadData) [5]*event.ResourceUsage {
	return [...]*event.ResourceUsage{event.CPU: &d.CPU, event.Memory: &d.Memory, event.DirectMemory: &d.DirectMemory,
		event.BandwidthIn: &d.BandwidthIn, event.BandwidthOut: &d.BandwidthOut}
}

// calibrate rescales estimated load data to the units of the published data, keeping each utilization. Estimated limits
// come from configuration and are right only relative to each other: the NIC speed, for one, is per interface. It takes
// and returns the limits of every broker's last estimate.
func calibrate(all []Heard[event.BrokerLoadData], before map[string]limits) map[string]limits {
	configured := make(map[string]limits, len(all))
	for i := range all {
		l := before[all[i].Key]
		for r, u := range resources(&all[i].Value) {
			if all[i].Estimated {
				l[r] = u.Limit
			}
		}
		configured[all[i].Key] = l
	}
	for r := range len(limits{}) {
		calibrateResource(all, configured, r)
	}
	return configured
}

func calibrateResource(all []Heard[event.BrokerLoadData], configured map[string]limits, r int) {
	var published, estimated, factors []float64
	for i := range all {
		limit, size := resources(&all[i].Value)[r].Limit, configured[all[i].Key][r]
		switch {
		case all[i].Estimated && size > percentOnly:
			estimated = append(estimated, size)
		case !all[i].Estimated && limit > 0:
			if published = append(published, limit); size > percentOnly {
				factors = append(factors, limit/size)
			}
		}
	}
	usual := cmp.Or(median(published), median(estimated), percentOnly)
	factor := cmp.Or(median(factors), usual/cmp.Or(median(estimated), usual))
	for i := range all {
		if u := resources(&all[i].Value)[r]; all[i].Estimated && u.Limit > 0 {
			limit := usual
			if u.Limit > percentOnly {
				limit = u.Limit * factor
			}
			*u = event.ResourceUsage{Usage: u.Usage * (limit / u.Limit), Limit: limit}
		}
	}
}

// median sorts the values and returns the upper median, or 0.
func median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	return values[len(values)/2]
}
