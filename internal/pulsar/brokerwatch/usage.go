package brokerwatch

import (
	"github.com/ballast-lb/ballast/balance"
	"github.com/ballast-lb/ballast/internal/model/loadmodel"
	"github.com/ballast-lb/ballast/topics/event"
)

const (
	// nearOverload is the fraction of the overload threshold from which a broker that stops reporting may be overloaded.
	nearOverload = 0.9
)

// NearOverload returns the utilization from which a broker is near overload, as a fraction.
func NearOverload(snap *balance.Snapshot) float64 {
	return nearOverload * float64(snap.Settings.LoadBalancerBrokerOverloadedThresholdPercentage) / 100
}

// Utilization is that of the busiest resource that moves can relieve, as a fraction.
func Utilization(u event.SystemResourceUsage) (highest float64) {
	for _, r := range [...]event.ResourceUsage{u.CPU, u.BandwidthIn, u.BandwidthOut} {
		if x := r.Usage / r.Limit; r.Limit > 0 && x > highest {
			highest = x
		}
	}
	return highest
}

func isIdle(b *balance.Broker) bool {
	t, known := loadmodel.Reported(b)
	return known && t.Idle()
}

// estimate is what the load model takes a broker to carry.
type estimate struct {
	fullness float64 // utilization over the overload threshold, but at least that of its traffic
	traffic  loadmodel.Traffic

	overloaded bool           // as displays show it
	resource   event.Resource // the busiest
}

func estimatesOf(snap *balance.Snapshot) map[string]estimate {
	m, all := loadmodel.Of(snap), map[string]estimate{}
	for i := range snap.Brokers {
		if m.Known(i) && m.Measured {
			o := m.Observed(i)
			all[snap.Brokers[i].ID] = estimate{fullness: max(m.Utilization(i), m.Load(i)) / m.Threshold, traffic: m.Traffic(i),
				overloaded: o.Utilization > m.Threshold, resource: o.Resource}
		}
	}
	return all
}
