package replay

import (
	"cmp"
	"slices"
	"time"

	"github.com/ballast-lb/ballast/internal/sim/scoreboard"
)

const maxBusiest = 10

// BrokerUsage summarizes what one broker reported. Utilizations are fractions of its most used resource.
type BrokerUsage struct {
	Broker          string    `json:"broker"`
	MeanUtilization float64   `json:"meanUtilization"`
	PeakUtilization float64   `json:"peakUtilization"`
	PeakAt          time.Time `json:"peakAt"`
	Resource        string    `json:"resource"` // at the peak: cpu, bandwidthIn or bandwidthOut
	OverloadMinutes float64   `json:"overloadMinutes"`

	readings int
}

// usages are by broker.
type usages map[string]*BrokerUsage

func (all usages) add(r *report, broker string, utilization float64, resource int) {
	if all[broker] == nil {
		all[broker] = &BrokerUsage{Broker: broker}
	}
	u := all[broker]
	u.readings++
	u.MeanUtilization += (utilization - u.MeanUtilization) / float64(u.readings)
	if utilization > u.PeakUtilization {
		u.PeakUtilization, u.PeakAt, u.Resource = utilization, time.UnixMilli(r.at).UTC(), resourceNames[resource]
	}
	if utilization > scoreboard.Overloaded {
		u.OverloadMinutes += r.seconds / 60
	}
}

// busiest returns the brokers with the most overload, and then those with the highest peaks.
func (all usages) busiest() (top []BrokerUsage) {
	for _, u := range all {
		top = append(top, *u)
	}
	slices.SortFunc(top, func(a, b BrokerUsage) int {
		return cmp.Or(cmp.Compare(b.OverloadMinutes, a.OverloadMinutes), cmp.Compare(b.PeakUtilization, a.PeakUtilization),
			cmp.Compare(a.Broker, b.Broker))
	})
	return top[:min(len(top), maxBusiest)]
}
