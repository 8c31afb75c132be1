package hindsight_test

import (
	"testing"

	"github.com/ballast-lb/ballast/internal/model/loadmodel/loadtest"
)

func TestFlappingBrokerIsALastResort(t *testing.T) {
	for name, tc := range map[string]struct {
		bundles   [2]int // each is 4.6% of a broker
		unhealthy string
		want      int // moves to the flapping broker
	}{
		"both others are overloaded": {bundles: [2]int{20, 20}, want: 6},
		"no overload":                {bundles: [2]int{16, 16}},
		"another has headroom":       {bundles: [2]int{20, 6}},
		"it is unhealthy":            {bundles: [2]int{20, 20}, unhealthy: "500"},
	} {
		c := loadtest.New(8, 8, 8)
		for broker, n := range tc.bundles {
			for range n {
				c.Add("t/n", broker, 9.2, 2)
			}
		}
		snap, m, got := c.Snapshot(), manager(), 0
		flapping := &snap.Brokers[2]
		flapping.Losses, flapping.LostAt, flapping.Unhealthy = 2, snap.Now-minute, tc.unhealthy
		p, _ := m.Shed(snap, m.NewState(), nil, nil)
		for _, d := range p.Decisions {
			if d.Destination == flapping.ID {
				got++
			}
		}
		if got != tc.want {
			t.Errorf("%s: it receives %d bundles, want %d: %s", name, got, tc.want, p.Outcome)
		}
	}
}
