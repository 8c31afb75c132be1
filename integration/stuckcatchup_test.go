//go:build integration

package integration

import (
	"slices"
	"testing"
	"time"

	"github.com/ballast-lb/ballast/balance/plan"
	"github.com/ballast-lb/ballast/integration/harness"
	"github.com/ballast-lb/ballast/internal/control/engine"
)

// Eight topics with most of a broker's traffic are fenced until Ballast unloads them. Their backlog then exceeds the
// NIC that the broker reports, but the demand stays at 45%, so no bundle may move.
func TestCatchUpOfStuckTopics(t *testing.T) {
	full(t)
	const stuckTopics, theirShare = 8, 0.9
	r := startLossRig(t, stuckOptions(harness.Modular, 3))
	victim, rates := r.c.Brokers()[0], slices.Clone(r.load.Rates())
	var own []int
	for i, topic := range r.layout {
		if owner, err := r.c.Owner(t.Context(), topic.Bundle); err != nil {
			t.Fatal(err)
		} else if owner == victim.ID {
			own = append(own, i)
		}
	}
	total, stuck := rates[0]*float64(len(own)), []string(nil)
	for k, i := range own {
		if rates[i] = total * (1 - theirShare) / float64(len(own)-stuckTopics); k%2 == 0 {
			rates[i], stuck = total*theirShare/stuckTopics, append(stuck, r.layout[i].Name)
		}
	}
	r.load.SetRates(rates)
	time.Sleep(130 * time.Second) // until two statistics have shown that traffic

	begun := time.Now()
	saw := r.clients.during(t, t.Name(), func() {
		for _, topic := range stuck {
			victim.Stick(t, topic, harness.Fence)
		}
	})
	harness.Figure(t, "clients waited, s", seconds(saw.length()))
	time.Sleep(statisticsLag)
	var moved []string
	for _, record := range decisions(t, r.c, begun) {
		if d := record.Decision; record.Kind == engine.KindIntent && d.Topic == "" && d.Action != plan.Split {
			moved = append(moved, d.Why.Code)
		}
	}
	harness.Require(t, "bundles moved", moved, "none", len(moved) == 0)
	r.finish(t)
}
