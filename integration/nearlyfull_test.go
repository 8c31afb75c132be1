//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/integration/controlplane"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/integration/traffic"
)

// For a minute, three links are asked for 126%, 97% and 45%, so even a perfect spread leaves little room. One cluster
// goes through that without a balancer, and then under Ballast, which must not make more messages late.
func TestReliefInANearlyFullCluster(t *testing.T) {
	full(t)
	r := startLinkRig(t, linkCase{harness.Extensible, "true", "none"})
	r.base.c.SetDynamic(t, "loadBalancerSheddingEnabled", "false")
	without := r.nearlyFull(t, "without a balancer")

	r.base.c.SetDynamic(t, "loadBalancerSheddingEnabled", "true") // Pulsar's default, which Ballast takes over
	r.balancer, r.address = "Ballast", controlplane.FreeAddress(t)
	governRecorded(t, r.base.c, r.dir, r.address, loggingReadings...)
	r.begin("warm-up")
	r.watch(t, 70*time.Second)
	with := r.nearlyFull(t, "under Ballast")
	r.target(t, "late messages", float64(with), float64(without))
	r.finish(t)
}

// nearlyFull plays the surge until clients have caught up, and returns how many messages were delivered late.
func (r *linkRig) nearlyFull(t *testing.T, phase string) (late int) {
	levels, calm := []float64{1.26, 0.97, calmLevel}, r.base.rates(-1)
	rates := make([]float64, len(calm))
	for i, topic := range r.base.layout {
		rates[i] = calm[i] * levels[r.base.owner(topic)] / calmLevel
	}
	r.base.load.SetRates(rates)
	begun, moves, most := r.begin(phase), r.base.owners.Moves(), 0
	for time.Since(begun) < time.Minute {
		r.step(t)
		most = max(most, len(r.waiting))
	}
	r.base.load.SetRates(calm)
	r.catchUp(t, 5*time.Second)
	late = r.waits.Delivery.Over(traffic.Late)
	harness.Figure(t, phase, fmt.Sprintf("%d messages late, on up to %d topics; recovery after %ss; %d topics moved",
		late, most, seconds(r.recovery.Since(begun)), r.base.owners.Moves()-moves))
	return late
}
