package brokerwatch

import (
	"github.com/ballast-lb/ballast/balance"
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
